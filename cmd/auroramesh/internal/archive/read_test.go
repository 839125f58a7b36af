package archive

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
)

func TestDamageAtStartOfBackupDiffersFromForeignFile(t *testing.T) {
	compress := func(content []byte) []byte {
		var file bytes.Buffer
		w, err := gzip.NewWriterLevel(&file, gzip.NoCompression)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := w.Write(content); errors.Join(err, w.Close()) != nil {
			t.Fatal("compressing failed")
		}
		return file.Bytes()
	}
	var entries bytes.Buffer
	if err := tar.NewWriter(&entries).WriteHeader(&tar.Header{Name: manifestName}); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		content []byte
		want    string
	}{
		"changed":     {bytes.Replace(compress(entries.Bytes()), []byte("backup"), []byte("bAckup"), 1), "incomplete or damaged"},
		"short other": {compress([]byte("text")), "is not a file that"},
		"long other":  {compress(bytes.Repeat([]byte("text"), 1<<20)), "is not a file that"},
	} {
		file := filepath.Join(t.TempDir(), "site.tar.gz")
		if err := os.WriteFile(file, c.content, 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Read(t.Context(), file, output.NewProgress(io.Discard, "checking"))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
