package released_test

import (
	"cmp"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// standardMethods are the methods that the standard library calls, so that programs depend on them without naming them.
var standardMethods = []string{
	"Error", "Unwrap", "String", "IsZero", "MarshalJSON", "UnmarshalJSON", "MarshalText", "UnmarshalText",
}

// promise is the part of a module on which other programs may depend.
type promise struct {
	objects     map[types.Object]bool // declared at the top level of their packages
	whole       map[string]bool       // paths of the packages whose exported names are all promised
	freeMethods map[string]bool       // methods of promised types that may change, as PATH.TYPE.METHOD
	unknown     []string              // names that the module lacks
}

// promise returns the given packages and names, and all types that a program can reach from them. A type of another
// package is promised with its fields, its constants and its [standardMethods]. Its other methods may change.
func (m module) promise(names []string) promise {
	p := promise{objects: map[types.Object]bool{}, whole: map[string]bool{}, freeMethods: map[string]bool{}}
	var roots []types.Object
	for _, name := range names {
		folder, single, isSingle := strings.Cut(name, ".")
		pkg := m[modulePath+folder]
		switch {
		case pkg == nil, isSingle && pkg.Scope().Lookup(single) == nil:
			p.unknown = append(p.unknown, name)
		case isSingle:
			roots = append(roots, pkg.Scope().Lookup(single))
		default:
			p.whole[pkg.Path()] = true
			roots = append(roots, exportedOf(pkg)...)
		}
	}
	for _, o := range roots {
		p.add(o.Type())
		p.objects[o] = true
	}
	for _, pkg := range m {
		for _, o := range exportedOf(pkg) {
			_, isConstant := o.(*types.Const)
			if named, ok := types.Unalias(o.Type()).(*types.Named); ok && isConstant && p.objects[named.Obj()] {
				p.objects[o] = true
			}
		}
	}
	return p
}

// exportedOf returns the exported declarations of a package.
func exportedOf(p *types.Package) (exported []types.Object) {
	for _, name := range p.Scope().Names() {
		if o := p.Scope().Lookup(name); o.Exported() {
			exported = append(exported, o)
		}
	}
	return exported
}

// packages reduces the internal packages to their promised declarations and returns them. With public, it does so with
// the other packages too. It also returns a line for each name that two such packages have.
func (p promise) packages(public bool) (reduced module, ambiguous []string) {
	reduced = module{}
	for o := range p.objects {
		pkg := o.Pkg()
		if !public && !strings.HasPrefix(pkg.Path(), modulePath+"internal/") {
			continue
		}
		if reduced[pkg.Path()] == nil {
			*pkg = *types.NewPackage(pkg.Path(), pkg.Name()) // the types keep their pointer to pkg
			reduced[pkg.Path()] = pkg
		}
		if reduced[pkg.Path()] != pkg {
			ambiguous = append(ambiguous, "internal/"+pkg.Name()+": two packages with this name expose types; rename the new one")
		}
		pkg.Scope().Insert(o)
	}
	return reduced, ambiguous
}

// changedMember matches the type and its member in a message of apidiff, such as "(*List[T]).Len: removed". For a
// method that another type has by embedding, the message begins with the package of its own type.
var changedMember = regexp.MustCompile(`^(?:([\w./]+/\w+)\.)?(?:\(\*)?(\w+)(?:\[[^]]*\])?\)?\.(\w+)[:,]`)

// isFreeMember reports whether a message of apidiff about a package concerns a field or method that may change. apidiff
// also compares the types that only such methods use.
func (p promise) isFreeMember(path, message string) bool {
	m := changedMember.FindStringSubmatch(message)
	if m == nil {
		return false
	}
	path, typeName, member := cmp.Or(m[1], path), m[2], m[3]
	for o := range p.objects {
		if o.Pkg().Path() == path && o.Name() == typeName {
			return p.freeMethods[path+"."+typeName+"."+member]
		}
	}
	return true
}

func (p promise) addExported(o types.Object) {
	if field, ok := o.(*types.Var); o.Exported() || (ok && field.Embedded()) {
		p.add(o.Type())
	}
}

// add adds all types that a program can reach from a value of type t.
func (p promise) add(t types.Type) {
	switch t := t.(type) {
	case *types.Alias:
		if isOwn(t.Obj()) {
			p.objects[t.Obj()] = true
		}
		p.add(t.Rhs())
	case *types.Named:
		p.addNamed(t)
	case *types.Struct:
		for field := range t.Fields() {
			p.addExported(field)
		}
	case *types.Interface:
		for method := range t.Methods() {
			p.addExported(method)
		}
	case *types.Signature:
		p.add(t.Params())
		p.add(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			p.add(v.Type())
		}
	case *types.Map:
		p.add(t.Key())
		p.add(t.Elem())
	case interface{ Elem() types.Type }: // a pointer, slice, array or channel
		p.add(t.Elem())
	}
}

func (p promise) addNamed(t *types.Named) {
	for argument := range t.TypeArgs().Types() {
		p.add(argument)
	}
	name := t.Obj()
	if p.objects[name] || !isOwn(name) {
		return
	}
	p.objects[name] = true
	p.add(t.Origin().Underlying())
	for method := range t.Origin().Methods() {
		if p.whole[name.Pkg().Path()] || slices.Contains(standardMethods, method.Name()) {
			p.addExported(method)
		} else {
			p.freeMethods[name.Pkg().Path()+"."+name.Name()+"."+method.Name()] = true
		}
	}
}

// isOwn reports whether the module declares an object.
func isOwn(o types.Object) bool {
	return o.Pkg() != nil && strings.HasPrefix(o.Pkg().Path(), modulePath)
}

func TestOnlyNamesThatClientReachesAreCompared(t *testing.T) {
	t.Parallel()
	const client = `package client; import "MODULE/mesh"; type Client struct{}; type Raised struct{ mesh.Alert }
		func (*Client) Alerts() []mesh.Alert { return nil }`
	released := writeModule(t, map[string]string{
		"client/client.go": client + `; func (*Client) Close() {}`,
		"server/server.go": "package server; func Run() {}",
		"mesh/mesh.go": `package mesh
			type Alert struct { Title string; Severity Severity }
			type Severity string
			const High, Low Severity = "high", "low"
			const MaxTitle = 300
			type Gate struct{ Min Severity }
			func (Severity) String() string { return "" }
			func (*Alert) Passes(Gate) bool { return false }
			func (Alert) Merge() {}
			func (Gate) Admits() {}
			func Parse(string) {}
			func Decide() {}`,
	})
	current := writeModule(t, map[string]string{
		"client/client.go": client,
		"mesh/mesh.go": `package mesh
			type Alert struct { Severity Severity }
			type Severity string
			type Gate struct{}
			func (*Alert) Passes(Gate) bool { return false }
			const High Severity = "severe"`,
	})
	want := []string{
		"client.(*Client).Close: removed",
		"client.Raised.Title: removed",
		"mesh.Alert.Title: removed",
		`mesh.High: value changed from "high" to "severe"`,
		"mesh.Low: removed",
		"mesh.Parse: removed",
		"mesh.Severity.String: removed",
	}
	if got := nameBreaks(t, []string{"client", "mesh.Parse"}, released, current); !slices.Equal(got, want) {
		t.Errorf("got the breaks\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestInternalTypesAreComparedOnlyIfExposed(t *testing.T) {
	t.Parallel()
	const client = `; type Account = people.Account; func Links() map[string][]*people.Link { return nil }`
	released := writeModule(t, map[string]string{
		"client/client.go": `package client; import "MODULE/internal/people"` + client,
		"internal/people/people.go": `package people
			type Account struct { ID string "json:\"id\""; Name string; Role Role; secret Hash }
			type Link struct{ Path string }
			type Role string
			type Hash struct{ Salt string }
			func (Role) String() string { return "" }
			func Check() {}`,
	})
	current := writeModule(t, map[string]string{
		"client/client.go": `package client; import "MODULE/internal/admin/people"` + client,
		"internal/admin/people/people.go": `package people
			type Account struct { ID string "json:\"key\""; Role Role; Added bool }
			type Link struct{ Path int }
			type Role string`,
	})
	want := []string{
		`client.Account.ID: the JSON tag was "id", is "key"`,
		`internal/people.Account.ID: the JSON tag was "id", is "key"`,
		"internal/people.Account.Name: removed",
		"internal/people.Link.Path: changed from string to int",
		"internal/people.Role.String: removed",
	}
	if got := nameBreaks(t, []string{"client"}, released, current); !slices.Equal(got, want) {
		t.Errorf("got the breaks\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
