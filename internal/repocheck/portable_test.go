package repocheck_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
)

// A build for another system compiles all dependencies again, which takes minutes. This test only checks the types.
func TestCommandHasValidTypesOnOtherSystems(t *testing.T) {
	plaintest.Long(t)
	root, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	parse := func(fset *token.FileSet, name string, source []byte) (*ast.File, error) {
		f, err := parser.ParseFile(fset, name, source, parser.SkipObjectResolution)
		if err == nil && !strings.HasPrefix(name, root) { // only the declarations of dependencies matter
			for _, d := range f.Decls {
				if fn, ok := d.(*ast.FuncDecl); ok {
					fn.Body = nil
				}
			}
		}
		return f, err
	}
	for _, system := range [][]string{{"GOOS=windows", "GOARCH=amd64"}, {"GOOS=darwin", "GOARCH=arm64"}} {
		all, err := packages.Load(&packages.Config{
			Mode: packages.LoadAllSyntax &^ packages.NeedTypesInfo, Env: append(os.Environ(), system...), ParseFile: parse,
		}, "./cmd/auroramesh")
		if err != nil {
			t.Fatal(err)
		}
		checked := 0
		for p := range packages.Postorder(all) {
			if !strings.HasPrefix(p.PkgPath, module) {
				continue
			}
			checked++
			for _, e := range p.Errors {
				t.Errorf("%s: %v", system[0], e)
			}
		}
		if checked < 50 {
			t.Errorf("%s: checked only %d packages", system[0], checked)
		}
	}
}
