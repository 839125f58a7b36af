package notify

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestErrorAboutFileThatWasNeverValidOmitsItsValues(t *testing.T) {
	path := filepath.Join(t.TempDir(), "notify.yaml")
	content := "targets: {chat: {kind: slack, url: 'htps://chat.example/s3cret', alerts: }}"
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := newWatchedFile(path, slog.New(slog.DiscardHandler)).read()
	if err == nil || !strings.Contains(err.Error(), "targets.chat.url") || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("got %v", err)
	}
}
