package access

import (
	"context"
	"slices"
)

// Kind is the authentication method of a principal.
type Kind string

// The kinds of principals.
const (
	// KindLocal is a client without a key, or a command that can read the directory of the site.
	KindLocal Kind = "local"
	// KindKey is the holder of an API key.
	KindKey Kind = "key"
	// KindSession is a user of the console who signed in with an API key or at the OIDC issuer.
	KindSession Kind = "session"
	// KindToken is the subject of an access token of the OIDC issuer.
	KindToken Kind = "token"
	// KindCommand is a user who ran a command directly on the database.
	KindCommand Kind = "command"
	// KindPeer is a person at another site, who searched the alerts of this site.
	KindPeer Kind = "peer"
	// KindFunction is an own function, whose result the site has stored.
	KindFunction Kind = "function"
)

// Kinds returns every kind.
func Kinds() []Kind {
	return []Kind{KindLocal, KindKey, KindSession, KindToken, KindCommand, KindPeer, KindFunction}
}

// Principal is the authenticated sender of a request, with its scopes.
type Principal struct {
	Kind Kind `json:"kind"`
	// ID is the ID of the key or the subject of the token. A session has the ID of the credential with which the user
	// signed in.
	ID     string  `json:"id"`
	Name   string  `json:"name"`
	Scopes []Scope `json:"scopes"`
}

// keylessID is the ID of the principal of all requests without a credential.
const keylessID = "local"

// IsKeyless reports whether p has sent no credential of this site.
func (p Principal) IsKeyless() bool { return p.Kind == KindLocal && p.ID == keylessID }

// Local returns the principal for all requests to a site without authentication.
func Local() Principal {
	return Principal{Kind: KindLocal, ID: keylessID, Name: nobody, Scopes: Scopes()}
}

// May reports whether p has the scope s or a scope that includes it.
func (p Principal) May(s Scope) bool {
	return slices.ContainsFunc(p.Scopes, func(has Scope) bool { return has.includes(s) })
}

type principalKey struct{}

// WithPrincipal returns a context that carries the principal of a request.
func WithPrincipal(ctx context.Context, p Principal) context.Context {
	return context.WithValue(ctx, principalKey{}, p)
}

// PrincipalOf returns the principal of a context. If the context has none, ok is false and p has no scopes.
func PrincipalOf(ctx context.Context) (p Principal, ok bool) {
	p, ok = ctx.Value(principalKey{}).(Principal)
	return p, ok
}
