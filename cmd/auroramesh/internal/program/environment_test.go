package program

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestOnlyUnknownAurorameshVariablesCauseWarnings(t *testing.T) {
	var out strings.Builder
	WarnUnknownVariables(&out, []string{
		"HOME=/", "AURORAMESH_API_BASE=x", "AURORAMESH_API_KEY=x", "AURORAMESH_SERVICE_HOST=10.0.0.1", "AURORAMESH_URL=s3cret",
	})
	if want := "auroramesh: warning: unknown variable AURORAMESH_URL: use AURORAMESH_API_BASE, AURORAMESH_API_KEY or AURORAMESH_API_KEY_FILE\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

func TestAurorameshVariablesInRepositoryCauseNoWarnings(t *testing.T) {
	name := regexp.MustCompile(`\bAURORAMESH_[A-Z_]*[A-Z]\b`)
	root := os.DirFS("../../../..")
	err := fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != "." && strings.HasPrefix(d.Name(), "."), d.IsDir() && d.Name() == "testdata":
			return fs.SkipDir
		case d.IsDir(), strings.HasPrefix(path, "cmd/auroramesh/internal/program/environment"):
			return nil
		}
		data, err := fs.ReadFile(root, path)
		for _, v := range name.FindAllString(string(data), -1) {
			var out strings.Builder
			if WarnUnknownVariables(&out, []string{v + "="}); out.Len() > 0 {
				t.Errorf("%s contains %s: add it to variables in environment.go", path, v)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
