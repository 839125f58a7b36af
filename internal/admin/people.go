package admin

import (
	"context"

	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
)

// Endpoints for people.
var (
	ListPeople = ask.Endpoint[ask.None, access.AccountList]{
		Function: "access", Name: "listpeople", Doc: "list the people of the site",
	}
	AddPerson = ask.Endpoint[PersonChange, access.AccountLink]{
		Function: "access", Name: "addperson", Doc: "add a person and return their link once",
	}
	SetRole = ask.Endpoint[PersonChange, access.Account]{
		Function: "access", Name: "setrole", Doc: "change the role of a person",
	}
	ResetPerson = ask.Endpoint[PersonChange, access.AccountLink]{
		Function: "access", Name: "resetperson", Doc: "replace the password and second factor of a person by a link",
	}
	RemovePerson = ask.Endpoint[PersonChange, access.Account]{
		Function: "access", Name: "removeperson", Doc: "remove a person and their sessions",
	}
	Colleagues = ask.Endpoint[ask.None, people.Colleagues]{
		Function: "access", Name: "colleagues", Doc: "list the names to which work can be assigned",
	}
	CheckLink = ask.Endpoint[ask.SessionProof, OpenLink]{
		Function: "access", Name: "checklink", Doc: "return the person of the unused link with this hash",
	}
	UseLink = ask.Endpoint[LinkUse, ask.Session]{
		Function: "access", Name: "uselink", Doc: "set the password and second factor of a person, and open a session",
	}
	UseOwnerLink = ask.Endpoint[ask.SessionProof, ask.Session]{
		Function: "access", Name: "useownerlink", Doc: "open a session with the unused link of an owner",
	}
	SignIn = ask.Endpoint[Attempt, ask.Session]{
		Function: "access", Name: "signin", Doc: "check a password and a code, and open a session",
	}
	OpenLastingSession = ask.Endpoint[ask.KeyProof, ask.Session]{
		Function: "access", Name: "openlastingsession", Doc: "open a session that lasts as long as a key that only reads",
	}
	GetOwnAccount = ask.Endpoint[ask.SessionProof, OwnAccount]{
		Function: "access", Name: "ownaccount", Doc: "return the person of the session with this hash",
	}
	ChangeCredentials = ask.Endpoint[CredentialChange, ask.Session]{
		Function: "access", Name: "changecredentials",
		Doc: "change the password or second factor of a person who proves the present ones, and replace their sessions",
	}
)

// PersonChange names a person and, for [AddPerson] and [SetRole], their role.
type PersonChange struct {
	Name    string      `json:"name"`
	Role    access.Role `json:"role,omitempty"`
	Session string      `json:"session,omitempty"` // see [SessionOf]
}

// OpenLink describes a link that can be used.
type OpenLink struct {
	Name        string `json:"name"`
	NeedsFactor bool   `json:"needs_factor"`
}

// LinkUse contains what a person has chosen. Without a code, they get no second factor.
type LinkUse struct {
	Hash     string `json:"hash"` // of the secret in the link
	Password string `json:"password"`
	Factor   string `json:"factor"`
	Code     string `json:"code"`
}

// Attempt is an attempt to sign in.
type Attempt struct {
	Name     string `json:"name"`
	Password string `json:"password"`
	Code     string `json:"code"`
	Address  string `json:"address"` // of the client
}

// OwnAccount is the account of the person who has signed in.
type OwnAccount struct {
	access.Account
	NeedsFactor bool `json:"needs_factor"`
}

// CredentialChange is a change that the person of a session makes to their own account. Nil fields stay as they are.
type CredentialChange struct {
	Session  string  `json:"session"` // see [SessionOf]
	Proof    Attempt `json:"proof"`   // the present password and code, without a name
	Password *string `json:"password,omitempty"`
	Factor   *string `json:"factor,omitempty"` // empty: none
	Code     string  `json:"code,omitempty"`   // of the new factor
}

type sessionKey struct{}

// WithSession returns a context with the hash of the session of an HTTP request.
func WithSession(ctx context.Context, hash string) context.Context {
	return context.WithValue(ctx, sessionKey{}, hash)
}

// SessionOf returns the hash of the session of an HTTP request, or an empty text. With it, a function checks whether a
// person has just signed in.
func SessionOf(ctx context.Context) string {
	hash, _ := ctx.Value(sessionKey{}).(string)
	return hash
}
