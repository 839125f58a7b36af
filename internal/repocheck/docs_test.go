package repocheck_test

import (
	"go/ast"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/modfile"

	"github.com/auroramesh/auroramesh/functions"
)

// read returns the content of a file.
func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestArchitectureListsAllFunctions(t *testing.T) {
	doc := read(t, "docs/design/architecture.md")
	for _, e := range functions.BuiltIn() {
		if name := e.Name; !strings.Contains(doc, "\n| `"+name+"` |") {
			t.Errorf("docs/design/architecture.md has no row for the function %s", name)
		}
	}
}

func TestDependenciesAreDocumented(t *testing.T) {
	mod, err := modfile.Parse("go.mod", []byte(read(t, "go.mod")), nil)
	if err != nil {
		t.Fatal(err)
	}
	doc := read(t, "docs/design/dependencies.md")
	for _, r := range mod.Require {
		if !r.Indirect && !strings.Contains(doc, "| `"+r.Mod.Path+"` |") {
			t.Errorf("docs/design/dependencies.md has no row for %s", r.Mod.Path)
		}
	}
	for line := range strings.Lines(doc) {
		name, isRow := strings.CutPrefix(line, "| `")
		name, _, _ = strings.Cut(name, "`")
		if isRow && !strings.Contains(read(t, "go.mod"), name+" v") {
			t.Errorf("docs/design/dependencies.md has a row for %s, which go.mod does not have", name)
		}
	}
}

// The table in docs/reference/metrics.md comes from a running demo, which may lack a metric that depends on a setting.
// A name in the code can also be the common prefix of several metrics.
func TestMetricsInCodeAreDocumented(t *testing.T) {
	doc := read(t, "docs/reference/metrics.md")
	metric := regexp.MustCompile(`^"aurora_[a-z_]+"$`)
	found := 0
	for _, f := range files(t) {
		if f.test {
			continue
		}
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			if l, ok := n.(*ast.BasicLit); ok && metric.MatchString(l.Value) {
				found++
				if name := strings.Trim(l.Value, `"`); !strings.Contains(doc, "\n| `"+name) {
					t.Errorf("docs/reference/metrics.md has no row for %s in %s", name, f.path)
				}
			}
			return true
		})
	}
	if found < 40 {
		t.Errorf("found only %d names of metrics", found)
	}
}

// threatTests returns the tests that docs/design/security.md names. The standard steps of .ci/run must run each one.
func threatTests(t *testing.T) (names []string) {
	t.Helper()
	for _, m := range regexp.MustCompile("`(Test\\w+)").FindAllStringSubmatch(read(t, "docs/design/security.md"), -1) {
		names = append(names, m[1])
	}
	return names
}

func TestEachThreatNamesTest(t *testing.T) {
	threats := 0
	for _, table := range strings.Split(read(t, "docs/design/security.md"), "\n| Threat |")[1:] {
		table, _, _ = strings.Cut(table, "\n\n")
		for _, row := range strings.Split(table, "\n")[2:] {
			threats++
			if !strings.Contains(row, "| `Test") {
				t.Errorf("docs/design/security.md names no test in the row %s", row)
			}
		}
	}
	if threats < 30 {
		t.Errorf("docs/design/security.md has only %d threats", threats)
	}
}

// docs/design/security.md names the tests that check its statements. TestThreatModelRefersToExistingTests finds renamed
// ones.
func TestThreatModelRefersToExistingTests(t *testing.T) {
	var tests strings.Builder
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, "_test.go") {
			tests.WriteString(read(t, path))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	named := regexp.MustCompile("`(Test[^` ]*)`").FindAllStringSubmatch(read(t, "docs/design/security.md"), -1)
	if len(named) < 30 {
		t.Errorf("docs/design/security.md names only %d tests", len(named))
	}
	for _, m := range named {
		parts := strings.Split(m[1], "/")
		if !strings.Contains(tests.String(), "func "+parts[len(parts)-1]+"(") {
			t.Errorf("docs/design/security.md names the unknown test %s", m[1])
		}
	}
}

func TestArchitectureDiagramShowsAllFunctions(t *testing.T) {
	_, section, _ := strings.Cut(read(t, "docs/design/architecture.md"), "\n## Functions\n")
	diagram := strings.Fields(strings.Split(section, "```")[1])
	for _, e := range functions.BuiltIn() {
		if name := e.Name; !slices.Contains(diagram, name) {
			t.Errorf("the diagram in docs/design/architecture.md lacks the function %s", name)
		}
	}
}

func TestTableOfCapabilitiesNamesExistingCode(t *testing.T) {
	folders := []string{ // of the columns
		"", "shared/federation", storeParts, "functions", "functions/gateway", "functions/gateway/console",
		"cmd/auroramesh/internal/command",
	}
	_, table, _ := strings.Cut(read(t, "docs/design/architecture.md"), "\n| Capability |")
	table, _, _ = strings.Cut(table, "\n\n")
	named := map[string]bool{}
	for _, row := range strings.Split(table, "\n")[2:] {
		for i, cell := range strings.Split(strings.Trim(row, "|"), "|") {
			for _, m := range regexp.MustCompile("`(.+?)`").FindAllStringSubmatch(cell, -1) {
				name := m[1]
				if !strings.Contains(name, "/") {
					name = folders[i] + "/" + name
				}
				named[name] = true
				if _, err := os.Stat(name); err != nil {
					t.Errorf("the table of capabilities in docs/design/architecture.md: %v", err)
				}
			}
		}
	}
	for _, part := range storeOrder {
		if part != "sqldb" && !named[storeParts+"/"+part] {
			t.Errorf("the table of capabilities in docs/design/architecture.md lacks the package %s", part)
		}
	}
}
