package target_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/shared/fault"
)

func TestFileBeyondLimitsIsRejected(t *testing.T) {
	list := "&list [a" + strings.Repeat(",a", 9000) + "]"
	for want, text := range map[string]string{
		"too large: use at most 262144 bytes": strings.Repeat("# comment\n", 30_000),
		"too many names and values":           "targets: {a: {to: " + list + "}, b: {to: *list}, c: {to: *list}}",
		"only the first 20 errors":            "targets: {a: {to: [" + strings.Repeat("[],", 100) + "]}}",
	} {
		path := filepath.Join(t.TempDir(), "notify.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := target.Read(path); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %.300v, want %q", err, want)
		}
	}
}
