package access

import (
	"cmp"
	"context"
	"strings"
	"unicode"
)

// MaxPerson is the maximum length of the name of a person, in characters.
const MaxPerson = 100

// Person is the person who made a change, as the timelines of alerts show it.
type Person struct {
	Name string `json:"person"` // empty if unknown
	// Verified is set if the person signed in or used an API key. Otherwise the name is only what the person typed.
	Verified bool `json:"verified"`
}

// nobody is the name of the principal of a site without authentication, if the client sent no name.
const nobody = "anyone who reaches this site"

// LocalNamed returns the principal for a request to a site without authentication. The parameter name is the name that
// the client sent, or empty.
func LocalNamed(name string) Principal {
	p := Local()
	name = strings.TrimSpace(strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return -1
		}
		return r
	}, strings.ToValidUTF8(name, "")))
	if r := []rune(name); len(r) > MaxPerson {
		name = string(r[:MaxPerson])
	}
	if name != "" {
		p.Name = name
	}
	return p
}

// Owner returns the principal of somebody who can read the directory of the site. name may be empty.
func Owner(name string) Principal {
	p := LocalNamed(cmp.Or(strings.TrimSpace(name), "owner"))
	p.ID = "owner"
	return p
}

// Person returns the person behind a principal.
func (p Principal) Person() Person { return personOf(p.Kind, p.Name) }

// PersonOf returns the person whose request ctx serves, from the audit record of the request.
func PersonOf(ctx context.Context) Person {
	e := ChangeRecordOf(ctx).Entry()
	return personOf(e.Kind, e.Name)
}

func personOf(kind Kind, name string) Person {
	if name == nobody {
		name = ""
	}
	return Person{Name: name, Verified: name != "" && kind != KindLocal}
}
