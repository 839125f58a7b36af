package released_test

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// module contains the declarations of packages by their paths. It is a [types.Importer].
type module map[string]*types.Package

// Import implements [types.Importer].
func (m module) Import(path string) (*types.Package, error) {
	if p := m[path]; p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("the package %s is missing", path)
}

// loadModule returns the packages of the module in dir that contain the given names, and those that they import. It
// leaves out internal packages, and packages that the module lacks.
//
// It reads the declarations of the module from its source, and those of its dependencies from the build cache.
// [packages.Load] would either compile the module or read the source of all dependencies.
func loadModule(t *testing.T, dir string, names []string) module {
	t.Helper()
	files := token.NewFileSet()
	load := func(mode packages.LoadMode, patterns ...string) []*packages.Package {
		loaded, err := packages.Load(&packages.Config{Mode: packages.NeedName | mode, Dir: dir, Fset: files}, patterns...)
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range loaded {
			if len(p.Errors) > 0 {
				t.Fatalf("loading %s from %s: %v", p.PkgPath, dir, p.Errors)
			}
		}
		return loaded
	}
	var folders []string
	for _, name := range names {
		folder, _, _ := strings.Cut(name, ".")
		if _, err := os.Stat(filepath.Join(dir, folder)); !errors.Is(err, os.ErrNotExist) {
			folders = append(folders, "./"+folder)
		}
	}
	var own []*packages.Package // each one follows those that it imports
	for p := range packages.Postorder(load(packages.NeedFiles|packages.NeedImports|packages.NeedDeps, folders...)) {
		if strings.HasPrefix(p.PkgPath, modulePath) {
			own = append(own, p)
		}
	}
	dependencies := []string{"unsafe"} // without a pattern, Load would read the package in dir
	for _, p := range own {
		for path, imported := range p.Imports {
			if !slices.Contains(own, imported) {
				dependencies = append(dependencies, path)
			}
		}
	}
	all, importable := module{}, module{}
	for _, p := range load(packages.NeedTypes, dependencies...) {
		all[p.PkgPath] = p.Types
	}
	for _, p := range own {
		var syntax []*ast.File
		for _, name := range p.GoFiles {
			file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			syntax = append(syntax, file)
		}
		// Other modules cannot spell the path of an internal package, so it may move to another folder.
		path, internal := p.PkgPath, strings.Contains(p.PkgPath+"/", "/internal/")
		if internal {
			path = modulePath + "internal/" + p.Name
		}
		checked, err := (&types.Config{Importer: all, IgnoreFuncBodies: true}).Check(path, files, syntax, nil)
		if err != nil {
			t.Fatal(err)
		}
		all[p.PkgPath] = checked
		if !internal {
			importable[p.PkgPath] = checked
		}
	}
	return importable
}
