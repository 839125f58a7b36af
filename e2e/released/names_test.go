package released_test

import (
	"fmt"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
)

// modulePath begins the paths of all packages of the repository.
const modulePath = "github.com/auroramesh/auroramesh/"

// promisedNames are the Go names that the manual offers to other programs: whole packages, and single names. The types
// that they reach are promised too: see [module.promise].
var promisedNames = []string{
	"fn", "shared/apiclient",
	"shared/fault.Error", "shared/fault.Is", "shared/fault.Of", "shared/federation.ParseCursor",
	"shared/function.DeadLetterID", // a parameter of the client
}

// deliberateNameChanges lists the changes of promised names. The key is the name as the test prints it, such as
// "shared/ask.Page.Skip". Empty the list after a release.
var deliberateNameChanges = changes{}

// publishedPackages has the internal packages of the newest release whose types the client exposes, each with the package
// that has these types now. No program could import them, so they need no alias. Empty the list after a release.
var publishedPackages = map[string]string{
	"internal/admin": "shared/ask", "internal/people": "shared/access", "internal/role": "shared/access",
}

func TestPromisedNamesStayCompatible(t *testing.T) {
	t.Parallel()
	reportBreaks(t, nameBreaks(t, promisedNames, newest.source(t), root), deliberateNameChanges)
}

// nameBreaks compares the modules in two directories. It returns a line for each change that breaks a program that uses
// only the given names of the released module.
func nameBreaks(t *testing.T, names []string, releasedDir, currentDir string) (breaks []string) {
	t.Helper()
	released, current := loadModule(t, releasedDir, names), loadModule(t, currentDir, names)
	for path, was := range released {
		if now := current[path]; now != nil {
			moveTypesBack(was, now)
		}
	}
	moveInternalTypes(released)
	promised := released.promise(names)
	if len(promised.unknown) > 0 {
		t.Fatalf("the released version lacks %q", promised.unknown)
	}
	released, breaks = promised.packages(true)
	exposed, ambiguous := current.promise(names).packages(false)
	maps.Copy(current, exposed)
	breaks = append(breaks, ambiguous...)

	for path, was := range released {
		name, now := strings.TrimPrefix(path, modulePath), current[path]
		if now == nil {
			breaks = append(breaks, name+": removed")
			continue
		}
		for _, change := range apidiff.Changes(was, now).Changes {
			if !change.Compatible && !promised.isFreeMember(path, change.Message) {
				breaks = append(breaks, name+"."+change.Message)
			}
		}
		for _, change := range tagChanges(was, now) {
			breaks = append(breaks, name+"."+change)
		}
	}
	slices.Sort(breaks)
	return breaks
}

// moveTypesBack finds each released type that has become an alias, and gives the type behind the alias its released
// package and name. Programs compile with such an alias. But apidiff identifies the types of other packages by their
// names, so it would report each use of the type, and would not compare its fields and methods.
func moveTypesBack(released, current *types.Package) {
	for _, name := range released.Scope().Names() {
		was, wasType := released.Scope().Lookup(name).(*types.TypeName)
		now, isType := current.Scope().Lookup(name).(*types.TypeName)
		if !wasType || !isType || !was.Exported() || was.IsAlias() || !now.IsAlias() {
			continue
		}
		target, ok := types.Unalias(now.Type()).(*types.Named)
		if !ok {
			continue
		}
		// The second assignment replaces the alias, because apidiff does not resolve one with type parameters.
		moved := types.NewTypeName(now.Pos(), current, name, target.Origin())
		*target.Obj(), *now = *moved, *moved
	}
}

// moveInternalTypes gives the released types of [publishedPackages] their present package, so that they are compared.
func moveInternalTypes(released module) {
	for _, importer := range released {
		for _, from := range importer.Imports() {
			to := released[modulePath+publishedPackages[strings.TrimPrefix(from.Path(), modulePath)]]
			if to == nil {
				continue
			}
			for _, o := range exportedOf(from) {
				if name, isType := o.(*types.TypeName); isType {
					*name = *types.NewTypeName(name.Pos(), to, name.Name(), name.Type())
				}
			}
		}
	}
}

// tagChanges returns a line for each exported field whose JSON tag has changed. apidiff ignores tags.
func tagChanges(released, current *types.Package) (changes []string) {
	for _, name := range released.Scope().Names() {
		was, wasType := released.Scope().Lookup(name).(*types.TypeName)
		now, isType := current.Scope().Lookup(name).(*types.TypeName)
		if !wasType || !isType || !was.Exported() {
			continue
		}
		tags := jsonTags(now.Type())
		for field, old := range jsonTags(was.Type()) {
			if tag, exists := tags[field]; exists && tag != old {
				changes = append(changes, fmt.Sprintf("%s.%s: the JSON tag was %q, is %q", name, field, old, tag))
			}
		}
	}
	return changes
}

// jsonTags returns the JSON tags of the exported fields of a struct.
func jsonTags(t types.Type) map[string]string {
	found := map[string]string{}
	if s, ok := t.Underlying().(*types.Struct); ok {
		for i := range s.NumFields() {
			if f := s.Field(i); f.Exported() {
				found[f.Name()] = reflect.StructTag(s.Tag(i)).Get("json")
			}
		}
	}
	return found
}

// writeModule returns the directory of a module with the given files. In them, MODULE stands for its path.
func writeModule(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	files["go.mod"] = "module " + strings.TrimSuffix(modulePath, "/") + "\ngo 1.27\n"
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(strings.ReplaceAll(text, "MODULE/", modulePath)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestMovedNamesAreCompatibleAndStillCompared(t *testing.T) {
	t.Parallel()
	const user = `package user; import "MODULE/store"; func New(*store.Store, store.Mute) {}`
	released := writeModule(t, map[string]string{
		"user/user.go": user,
		"gone/gone.go": "package gone; const Name = 1",
		"store/store.go": `package store
			const Limit, Removed = 1, 2
			type Store struct{}
			type List[T any] []T
			type Mute struct { ID string "json:\"id\""; Reason string "json:\"reason\""; Hits int }
			func (*Store) Mutes() List[Mute] { return nil }
			func (*Store) DeleteMute(string) {}
			func (*Store) AddMute(Mute) {}`,
	})
	current := writeModule(t, map[string]string{
		"user/user.go": user,
		"store/store.go": `package store; import "MODULE/store/internal/mutedb"
			const Limit = mutedb.Limit
			type Store struct{ MuteTables }
			type MuteTables = mutedb.Tables
			type List[T any] = mutedb.List[T]
			type Mute = mutedb.Rule`,
		"store/internal/mutedb/mutedb.go": `package mutedb
			const Limit = 1
			type Tables struct{}
			type List[T any] []T
			type Rule struct { ID string "json:\"id\""; Reason string "json:\"why\""; Added bool }
			func (Tables) Mutes() List[Rule] { return nil }
			func (Tables) DeleteMute(int) {}`,
	})
	want := []string{
		"gone: removed",
		"store.(*Store).AddMute: removed",
		"store.(*Store).DeleteMute: changed from func(string) to func(int)",
		"store.Mute.Hits: removed",
		`store.Mute.Reason: the JSON tag was "reason", is "why"`,
		"store.Removed: removed",
	}
	if got := nameBreaks(t, []string{"user", "gone", "store"}, released, current); !slices.Equal(got, want) {
		t.Errorf("got the breaks\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
