package repocheck_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"
)

const module = "github.com/auroramesh/auroramesh/"

// TestMain runs the tests in the root of the repository, so that all paths begin there.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// file is a Go file of the repository.
type file struct {
	path    string // relative to the root, with slashes
	test    bool
	text    string
	syntax  *ast.File
	imports []string
}

func (f file) dir() string { return path.Dir(f.path) }

// files returns all Go files, including tests. The tests share them, so they must not change them.
func files(t *testing.T) []file {
	t.Helper()
	all, err := parseFiles()
	if err != nil {
		t.Fatal(err)
	}
	if len(all) < 50 {
		t.Fatalf("found only %d files", len(all))
	}
	return all
}

var parseFiles = sync.OnceValues(func() (all []file, err error) {
	root := os.DirFS(".")
	err = fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir():
			base := d.Name()
			hidden := name != "." && (strings.HasPrefix(base, ".") || strings.HasPrefix(base, "_"))
			if hidden || base == "testdata" || base == "vendor" {
				return fs.SkipDir
			}
			return nil
		case !strings.HasSuffix(name, ".go"):
			return nil
		}
		data, err := fs.ReadFile(root, name)
		if err != nil {
			return err
		}
		f := file{path: name, test: strings.HasSuffix(name, "_test.go"), text: string(data)}
		mode := parser.ParseComments | parser.SkipObjectResolution
		if f.syntax, err = parser.ParseFile(token.NewFileSet(), name, data, mode); err != nil {
			return err
		}
		for _, spec := range f.syntax.Imports {
			imported, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				return err
			}
			f.imports = append(f.imports, imported)
		}
		all = append(all, f)
		return nil
	})
	return all, err
})

const (
	maxLineLength = 120 // characters
	// longString is the length from which a string or a struct tag may make its line too long. A message that is not
	// split can be found with grep.
	longString = 60
)

func TestLinesAreNotTooLong(t *testing.T) {
	for _, f := range files(t) {
		if f.test {
			continue
		}
		lineOf := func(p token.Pos) int { return strings.Count(f.text[:p-f.syntax.FileStart], "\n") }
		hasLongString := map[int]bool{}
		ast.Inspect(f.syntax, func(n ast.Node) bool {
			if l, ok := n.(*ast.BasicLit); ok && len(l.Value) >= longString {
				for i := lineOf(l.Pos()); i <= lineOf(l.End()); i++ {
					hasLongString[i] = true
				}
			}
			return true
		})
		for i, line := range strings.Split(f.text, "\n") {
			if n := utf8.RuneCountInString(line); n > maxLineLength && !hasLongString[i] {
				t.Errorf("%s:%d has %d characters, more than %d", f.path, i+1, n, maxLineLength)
			}
		}
	}
}

// TestImportsFollowAllowedDirection checks all imports within the module. The allowed direction is
// cmd → app → functions → shared, and a function must not import another one.
func TestImportsFollowAllowedDirection(t *testing.T) {
	for _, f := range files(t) {
		for _, imported := range f.imports {
			inner, ok := strings.CutPrefix(imported, module)
			if !ok {
				continue
			}
			if reason := forbidden(f, inner); reason != "" {
				t.Errorf("%s imports %s: %s", f.path, inner, reason)
			}
		}
	}
}

// forbidden returns the reason why f must not import the package at inner, or "" if it may.
func forbidden(f file, inner string) string {
	within := func(p, area string) bool { return p == area || strings.HasPrefix(p, area+"/") }
	functionTest := f.test && within(f.dir(), "functions")
	switch {
	case within(f.dir(), "cmd"), f.test && within(f.dir(), "e2e"): // the end-to-end tests use everything
		return ""
	case within(inner, "cmd"):
		return "nothing imports the command; move shared code to app or shared"
	case within(inner, "app") && !within(f.dir(), "app") && !functionTest:
		return "only the command and tests of functions import the application"
	case within(f.dir(), "app"):
		return ""
	case inFolders(f.dir(), "shared", "internal") && f.dir() != "internal/repocheck" && within(inner, "functions"):
		return "functions are built on shared and internal, not the other way round"
	case within(f.dir(), "internal/store") && (within(inner, "shared/function") || within(inner, "shared/ask")):
		return "the database package does not depend on the function runtime; shared types are in shared/federation"
	case within(f.dir(), "infra") && within(inner, "functions") &&
		(!f.test || f.dir() != "infra/deploy"): // its test uses the list of functions
		return "the configuration of the servers does not depend on functions"
	case within(f.dir(), "functions/gateway") && !f.test && within(inner, "internal/store"):
		return "the gateway has no database connection; it asks the function that has one"
	case strings.HasPrefix(f.dir(), "functions/") && !f.test &&
		within(inner, "functions") && !within(inner, function(f.dir())) && !within(inner, "functions/internal"):
		return "a function never imports another; it sends a request (shared/ask) or publishes (shared/subject)"
	}
	return ""
}

// function returns the folder of the function to which a directory belongs.
func function(dir string) string {
	parts := strings.SplitN(dir, "/", 3)
	return path.Join(parts[0], parts[1])
}

// domainTables are packages outside the standard library that contain only tables and pure functions: the rules for
// domain names, which change too often for a copy.
var domainTables = []string{"golang.org/x/net/idna", "golang.org/x/net/publicsuffix"}

func TestFederationPackageDoesNoIO(t *testing.T) {
	io := []string{"os", "net", "net/http", "database/sql", "log", "log/slog", "os/exec", "io/fs"}
	seen := 0
	for _, f := range files(t) {
		if f.dir() != "shared/federation" || f.test {
			continue
		}
		seen++
		for _, imported := range f.imports {
			first, _, _ := strings.Cut(imported, "/")
			switch {
			case imported == module+"shared/fault", imported == module+"internal/kit/defang":
			case slices.Contains(domainTables, imported):
			case strings.Contains(first, "."):
				t.Errorf("%s imports %s: shared/federation may only import the standard library, shared/fault, internal/kit/defang and domainTables",
					f.path, imported)
			case slices.Contains(io, imported):
				t.Errorf("%s imports %s: shared/federation does no I/O", f.path, imported)
			}
		}
	}
	if seen == 0 {
		t.Error("found no files in shared/federation")
	}
}

// TestForbiddenImportsAreDetected checks each rule with an example, because TestImportsFollowAllowedDirection passes
// without any rule.
func TestForbiddenImportsAreDetected(t *testing.T) {
	for _, c := range []struct {
		file, imports string
		forbidden     bool
	}{
		{"internal/store/a.go", "functions", true},
		{"internal/store/a_test.go", "functions/gateway", true},
		{"internal/store/a.go", "app/site", true},
		{"internal/store/a.go", "shared/federation", false},
		{"internal/store/a.go", "shared/ask", true},
		{"internal/store/a_test.go", "shared/function", true},
		{"functions/alertsink/a.go", "functions/alertquery", true},
		{"functions/alertsink/a.go", "functions", true},
		{"functions/alertsink/a.go", "functions/alertsink/part", false},
		{"functions/alertsink/part/a.go", "functions/alertsink", false},
		{"functions/alertsink/part/a.go", "functions/alertsinker", true},
		{"functions/alertsink/a.go", "internal/store", false},
		{"functions/functions.go", "functions/alertsink", false},
		{"functions/gateway/a.go", "internal/store", true},
		{"functions/gateway/a_test.go", "internal/store", false},
		{"functions/gateway/a.go", "app/site", true},
		{"infra/nats/a.go", "functions", true},
		{"infra/nats/a_test.go", "functions", true},
		{"infra/deploy/a.go", "functions", true},
		{"infra/deploy/a_test.go", "functions", false},
		{"cmd/auroramesh/a.go", "functions", false},
		{"cmd/auroramesh/a.go", "app/site", false},
		{"app/site/a.go", "functions", false},
		{"app/site/a.go", "cmd/auroramesh/doctor", true},
		{"functions/gateway/a_test.go", "app/site", false},
	} {
		f := file{path: c.file, test: strings.HasSuffix(c.file, "_test.go")}
		if reason := forbidden(f, c.imports); (reason != "") != c.forbidden {
			t.Errorf("forbidden(%s, %s) = %q, want a reason: %t", c.file, c.imports, reason, c.forbidden)
		}
	}
}
