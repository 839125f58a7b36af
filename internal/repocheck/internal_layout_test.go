package repocheck_test

import (
	"go/ast"
	"go/token"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// inFolders reports whether a package is one of the folders, or below one.
func inFolders(pkg string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(f string) bool { return strings.HasPrefix(pkg+"/", f+"/") })
}

// maxShared is the number of packages in shared that other programs may be able to import.
const maxShared = 16

// pureHelpers are the packages of concepts that shared may import, directly or through each other.
var pureHelpers = []string{
	"internal/alert/match", "internal/alert/query", "internal/mesh/pace", "internal/sharing/audience",
	"internal/sitelog/loggap", "internal/sitelog/logrules",
}

// pureImports are the packages of this module that a pure helper may import, in addition to the others.
var pureImports = []string{"internal/kit", "shared/access", "shared/fault", "shared/federation"}

// brokenLayerRule returns the rule that forbids the package from to import the package to, or "" if there is none.
func brokenLayerRule(from, to string) string {
	to, isOwn := strings.CutPrefix(to, module)
	isPure, importsPure := slices.Contains(pureHelpers, from), slices.Contains(pureHelpers, to)
	switch {
	case !isOwn:
		if isPure && inFolders(to, "os", "net/http", "database", "log", "sync", "github.com") {
			return "a pure helper has no state, and does no I/O"
		}
	case isPure && !importsPure && !inFolders(to, pureImports...):
		return "a pure helper imports only pureHelpers and pureImports"
	case inFolders(from, "internal/kit") && !inFolders(to, "internal/kit", "shared/fault"):
		return "internal/kit imports only shared/fault"
	case inFolders(from, "shared") && !importsPure && !inFolders(to, "shared", "internal/kit"):
		return "of internal, shared imports only internal/kit and pureHelpers"
	}
	return ""
}

func TestSharedImportsOnlyHelpersWithoutState(t *testing.T) {
	for _, f := range files(t) {
		for _, imported := range f.imports {
			if rule := brokenLayerRule(f.dir(), imported); !f.test && rule != "" {
				t.Errorf("%s imports %s, but %s", f.path, imported, rule)
			}
		}
	}
	for from, to := range map[string]string{
		"internal/kit/backoff": module + "shared/federation", "internal/alert/match": module + "internal/store",
		"shared/function": module + "internal/mesh/roster", "internal/alert/query": "net/http",
	} {
		if brokenLayerRule(from, to) == "" {
			t.Errorf("no rule forbids %s to import %s", from, to)
		}
	}
}

// sharedVariables returns the variables of a file that are made for several goroutines to change.
func sharedVariables(f file) (names []string) {
	for _, decl := range f.syntax.Decls {
		variables, ok := decl.(*ast.GenDecl)
		if !ok || variables.Tok != token.VAR {
			continue
		}
		for _, spec := range variables.Specs {
			variable, _ := spec.(*ast.ValueSpec)
			for n := range ast.Preorder(spec) {
				if pkg, ok := n.(*ast.Ident); ok && (pkg.Name == "sync" || pkg.Name == "atomic") {
					names = append(names, variable.Names[0].Name)
				}
			}
		}
	}
	return names
}

func TestKitKeepsNoStateOfTheProcess(t *testing.T) {
	hasFoundState := false
	for _, f := range files(t) {
		names := sharedVariables(f)
		hasFoundState = hasFoundState || len(names) > 0
		if len(names) > 0 && inFolders(f.dir(), "internal/kit") && !f.test {
			t.Errorf("%s has the variables %v, but shared imports only helpers without state", f.path, names)
		}
	}
	if !hasFoundState {
		t.Error("the test has found no variable with state, not even in shared/function/starved")
	}
}

func TestSharedHasFewPackages(t *testing.T) {
	importable := map[string]bool{}
	for _, f := range files(t) {
		if inFolders(f.dir(), "shared") && !strings.Contains(f.path, "/internal/") {
			importable[f.dir()] = true
		}
	}
	if len(importable) > maxShared {
		t.Errorf("shared has %d packages, more than %d: move one to its concept in internal", len(importable), maxShared)
	}
}

// The client needs the library nkeys, which only checks the form of a public key.
func TestClientCompilesWithoutNATS(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "./shared/apiclient").Output()
	if err != nil || !strings.Contains(string(out), module+"shared/ask") {
		t.Fatalf("listing the packages of the client: %v\n%s", err, out)
	}
	for pkg := range strings.FieldsSeq(string(out)) {
		if inFolders(pkg, "github.com") && !strings.HasPrefix(pkg, module) && pkg != "github.com/nats-io/nkeys" {
			t.Errorf("the API client compiles %s", pkg)
		}
	}
}

func TestCoreFunctionsAreShort(t *testing.T) {
	const maxLines = 300
	for _, name := range []string{"heartbeat", "healthsink", "staleness", "topologyquery", "alertsink"} {
		lines := 0
		for _, f := range files(t) {
			if f.dir() == "functions/"+name && !f.test {
				lines += strings.Count(f.text, "\n")
			}
		}
		if lines == 0 || lines > maxLines {
			t.Errorf("functions/%s has %d lines, want 1 to %d: move a topic to a package of its own", name, lines, maxLines)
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
		hasComment := slices.ContainsFunc(files(t), func(f file) bool { return f.dir() == dir && f.syntax.Doc != nil })
		if !hasComment || !strings.Contains(read(t, "docs/design/architecture.md"), "\n| `"+dir+"` |") {
			t.Errorf("move %s to a concept, or give it a package comment and a row in docs/design/architecture.md", dir)
		}
	}
}
