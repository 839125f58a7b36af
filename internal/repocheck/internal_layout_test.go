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

// brokenLayerRule returns the rule that forbids the package from to import the package to, or "" if there is none.
func brokenLayerRule(from, to string) string {
	isTestHelper := strings.HasSuffix(from, "test") && inFolders(to, "internal/testkit")
	switch {
	case inFolders(from, "internal/kit") && !inFolders(to, "internal/kit", "shared/fault"):
		return "internal/kit imports only shared/fault"
	case inFolders(from, "internal/rules") && !inFolders(to, "internal/rules", "internal/kit", "shared/fault",
		"shared/federation", "shared/access", "shared/period"):
		return "internal/rules imports only internal/kit, and fault, federation, access and period in shared"
	case inFolders(from, "shared") && from != "shared/apiclient" && !isTestHelper &&
		inFolders(to, "internal") && !inFolders(to, "internal/kit", "internal/rules"):
		return "of internal, shared imports only kit and rules"
	}
	return ""
}

func TestInternalGroupsAndSharedFormLayers(t *testing.T) {
	for _, f := range files(t) {
		for _, imported := range f.imports {
			to, isOwn := strings.CutPrefix(imported, module)
			if rule := brokenLayerRule(f.dir(), to); isOwn && !f.test && rule != "" {
				t.Errorf("%s imports %s, but %s", f.path, to, rule)
			}
		}
	}
	for from, to := range map[string]string{
		"internal/kit/backoff": "shared/federation", "internal/rules/match": "shared/store",
		"shared/function": "internal/mesh/roster", "shared/store": "internal/testkit/migrated",
	} {
		if brokenLayerRule(from, to) == "" {
			t.Errorf("no rule forbids %s to import %s", from, to)
		}
	}
}

func TestEachGroupOfInternalIsDocumented(t *testing.T) {
	groups, err := os.ReadDir("internal")
	if err != nil {
		t.Fatal(err)
	}
	for _, g := range groups {
		dir := path.Join("internal", g.Name())
		if _, err := os.Stat(dir + "/doc.go"); err != nil || !strings.Contains(read(t, "docs/design/architecture.md"), "\n| `"+dir+"` |") {
			t.Errorf("move %s into a group, or give it a doc.go and a row in docs/design/architecture.md", dir)
		}
	}
}
