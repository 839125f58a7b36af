package released_test

import (
	"go/types"
	"slices"
	"strings"
	"testing"
)

// addExposedTypes adds the internal packages whose types other programs can reach, for example through an alias or a
// result. It reduces each of them to these types, so that their fields and methods are compared and the rest may change.
// It returns a line for each name that two such packages have.
func (m module) addExposedTypes() (ambiguous []string) {
	reached := reachedTypes{}
	for _, p := range m {
		for _, name := range p.Scope().Names() {
			reached.addExported(p.Scope().Lookup(name))
		}
	}
	for name := range reached {
		p := name.Pkg()
		if !strings.HasPrefix(p.Path(), modulePath+"internal/") {
			continue
		}
		if m[p.Path()] == nil {
			*p = *types.NewPackage(p.Path(), p.Name()) // the types keep their pointer to p
			m[p.Path()] = p
		}
		if m[p.Path()] != p {
			ambiguous = append(ambiguous, "internal/"+p.Name()+": two packages with this name expose types; rename the new one")
		}
		p.Scope().Insert(name)
	}
	return ambiguous
}

// reachedTypes is a set of named types of the module.
type reachedTypes map[*types.TypeName]bool

func (r reachedTypes) addExported(o types.Object) {
	if field, ok := o.(*types.Var); o.Exported() || ok && field.Embedded() {
		r.add(o.Type())
	}
}

// add adds all types that a program can reach from a value of type t.
func (r reachedTypes) add(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		r.addNamed(t)
	case *types.Struct:
		for field := range t.Fields() {
			r.addExported(field)
		}
	case *types.Interface:
		for method := range t.Methods() {
			r.addExported(method)
		}
	case *types.Signature:
		r.add(t.Params())
		r.add(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			r.add(v.Type())
		}
	case *types.Map:
		r.add(t.Key())
		r.add(t.Elem())
	case interface{ Elem() types.Type }: // a pointer, slice, array or channel
		r.add(t.Elem())
	}
}

func (r reachedTypes) addNamed(t *types.Named) {
	for argument := range t.TypeArgs().Types() {
		r.add(argument)
	}
	name := t.Obj()
	if r[name] || name.Pkg() == nil || !strings.HasPrefix(name.Pkg().Path(), modulePath) {
		return
	}
	r[name] = true
	r.add(t.Origin().Underlying())
	for method := range t.Origin().Methods() {
		r.addExported(method)
	}
}

func TestInternalTypesAreComparedOnlyIfExposed(t *testing.T) {
	t.Parallel()
	const client = `; type Account = people.Account; func Links() map[string][]*people.Link { return nil }`
	released := loadFiles(t, map[string]string{
		"client/client.go": `package client; import "MODULE/internal/people"` + client,
		"internal/people/people.go": `package people
			type Account struct { ID string "json:\"id\""; Name string; secret Hash }
			type Link struct{ Path string }
			type Role string
			type Hash struct{ Salt string }
			func (Account) Role() Role { return "" }
			func (Role) IsAdmin() bool { return false }
			func Check() {}`,
	})
	current := loadFiles(t, map[string]string{
		"client/client.go": `package client; import "MODULE/internal/rules/people"` + client,
		"internal/rules/people/people.go": `package people
			type Account struct { ID string "json:\"key\""; Added bool }
			type Link struct{ Path int }
			type Role string
			func (Account) Role() Role { return "" }`,
	})
	want := []string{
		`client.Account.ID: the JSON tag was "id", is "key"`,
		`internal/people.Account.ID: the JSON tag was "id", is "key"`,
		"internal/people.Account.Name: removed",
		"internal/people.Link.Path: changed from string to int",
		"internal/people.Role.IsAdmin: removed",
	}
	if got := nameBreaks(released, current); !slices.Equal(got, want) {
		t.Errorf("got the breaks\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
