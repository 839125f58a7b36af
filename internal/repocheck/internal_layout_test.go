package repocheck_test

import (
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// inFolders reports whether a package is one of the folders, or below one.
func inFolders(pkg string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(f string) bool { return strings.HasPrefix(pkg+"/", f+"/") })
}

func TestEachGroupOfInternalIsDocumented(t *testing.T) {
	groups, err := os.ReadDir("internal")
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range groups {
		dir := path.Join("internal", g.Name())
		hasComment := slices.ContainsFunc(files(t), func(f file) bool { return f.dir() == dir && f.syntax.Doc != nil })
		if !hasComment || !strings.Contains(read(t, "docs/design/architecture.md"), "\n| `"+dir+"` |") {
			t.Errorf("move %s to a concept, or give it a package comment and a row in docs/design/architecture.md", dir)
		}
	}
}
