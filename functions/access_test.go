package functions_test

import (
	"log/slog"
	"sync"
	"testing"
	"time"

	accessfn "github.com/auroramesh/auroramesh/functions/access"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

const sessionLifetime = 12 * time.Hour

// accessSite is a site that runs access, with a clock that the test sets.
type accessSite struct {
	*testing.T
	bus   *function.Bus
	store *store.Store
	mu    sync.Mutex
	time  time.Time
}

func startAccess(t *testing.T) *accessSite {
	t.Helper()
	t.Parallel()
	server := natstest.Start(t, own)
	s := &accessSite{T: t, bus: natstest.Bus(t, server, own, "test"), store: storetest.Open(t), time: noon}
	natstest.Run(t, natstest.Bus(t, server, own, "access"),
		accessfn.New(accessfn.Config{SessionLifetime: sessionLifetime}, s.store, slog.New(slog.DiscardHandler), s.now))
	return s
}

func (s *accessSite) now() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.time
}

func (s *accessSite) advance(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.time = s.time.Add(d)
}

func (s *accessSite) client() *function.Bus { return s.bus }

// must sends a request that has to succeed, and returns the response.
func must[Req, Res any](s *accessSite, e ask.Endpoint[Req, Res], req Req) Res {
	s.Helper()
	res, err := request(s, e, req)
	if err != nil {
		s.Fatalf("%s: %v", e.Name, err)
	}
	return res
}

// unauthorized reports an error unless the site rejects the credentials in the request.
func unauthorized[Req, Res any](s *accessSite, what string, e ask.Endpoint[Req, Res], req Req) {
	s.Helper()
	if _, err := request(s, e, req); !fault.Is(err, fault.Unauthorized) {
		s.Errorf("%s: got the error %v, want %s", what, err, fault.Unauthorized)
	}
}

func (s *accessSite) createKey(n access.NewKey) (access.MadeKey, ask.KeyProof) {
	s.Helper()
	made := must(s, ask.CreateKey, ask.KeyRequest{NewKey: n, By: "test"})
	return made, ask.KeyProof{ID: made.ID, Hash: access.Hash(made.Secret)}
}

func TestKeyIsValidUntilItExpiresOrIsRevoked(t *testing.T) {
	s := startAccess(t)
	expires := noon.Add(time.Hour)
	made, expiring := s.createKey(access.NewKey{Name: "sensor", Scopes: []access.Scope{access.AlertsWrite},
		ExpiresAt: &expires})
	_, permanent := s.createKey(access.NewKey{Name: "permanent", Scopes: []access.Scope{access.Admin}})

	got := must(s, ask.CheckKey, expiring)
	p := got.Principal
	if p.ID != made.ID || p.Name != "sensor" || !p.May(access.AlertsWrite) || p.May(access.AlertsRead) ||
		got.Until == nil || !got.Until.Equal(expires) {
		t.Errorf("the key authenticates %+v", got)
	}
	keys := must(s, ask.ListKeys, ask.Page{})
	if keys.Total != 2 || keys.Items[0].LastUsedAt == nil && keys.Items[1].LastUsedAt == nil {
		t.Errorf("keys after the first use: %+v", keys)
	}
	s.advance(time.Hour)
	unauthorized(s, "expired key", ask.CheckKey, expiring)
	must(s, ask.CheckKey, permanent)
	must(s, ask.RevokeKey, ask.KeyID{ID: permanent.ID})
	unauthorized(s, "revoked key", ask.CheckKey, permanent)
}

func TestErrorForWrongSecretDoesNotRevealWhetherTheKeyExists(t *testing.T) {
	s := startAccess(t)
	made, proof := s.createKey(access.NewKey{Name: "sensor", Scopes: []access.Scope{access.AlertsWrite}})
	must(s, ask.RevokeKey, ask.KeyID{ID: made.ID})
	_, wrongSecret := request(s, ask.CheckKey, ask.KeyProof{ID: made.ID, Hash: access.Hash("guess")})
	_, unknownKey := request(s, ask.CheckKey, ask.KeyProof{ID: "none", Hash: proof.Hash})
	if !fault.Is(wrongSecret, fault.Unauthorized) || !fault.Is(unknownKey, fault.Unauthorized) ||
		wrongSecret.Error() != unknownKey.Error() {
		t.Errorf("wrong secret: %v; unknown key: %v", wrongSecret, unknownKey)
	}
	unauthorized(s, "invalid hash", ask.CheckKey, ask.KeyProof{ID: made.ID, Hash: "no hash"})
}

func TestDatabaseStoresOnlyHashesOfSecrets(t *testing.T) {
	s := startAccess(t)
	made, proof := s.createKey(access.NewKey{Name: "sensor", Scopes: []access.Scope{access.Admin}})
	_, hash, err := s.store.Key(t.Context(), made.ID)
	if err != nil || hash != proof.Hash || hash == made.Secret {
		t.Errorf("the store has %q: %v", hash, err)
	}
	session := must(s, ask.OpenSession, proof)
	if _, _, err := s.store.Session(t.Context(), session.Secret); !fault.Is(err, fault.NotFound) {
		t.Errorf("reading a session by its secret: got the error %v, want %s", err, fault.NotFound)
	}
}

func TestSessionEndsOnExpirySignOutOrKeyRevocation(t *testing.T) {
	s := startAccess(t)
	made, proof := s.createKey(access.NewKey{Name: "r.haas", Scopes: []access.Scope{access.AlertsRead}})
	open := func() ask.SessionProof {
		t.Helper()
		session := must(s, ask.OpenSession, proof)
		if session.Principal.Kind != access.KindSession || session.Principal.ID != made.ID {
			t.Errorf("the session belongs to %v", session.Principal)
		}
		return ask.SessionProof{Hash: access.Hash(session.Secret)}
	}
	closed, first := open(), open()
	must(s, ask.CloseSession, closed)
	unauthorized(s, "closed session", ask.CheckSession, closed)
	s.advance(sessionLifetime - time.Second)
	second := open()
	must(s, ask.CheckSession, first)
	s.advance(time.Second)
	unauthorized(s, "expired session", ask.CheckSession, first)
	must(s, ask.CheckSession, second)
	must(s, ask.RevokeKey, ask.KeyID{ID: made.ID})
	unauthorized(s, "session of a revoked key", ask.CheckSession, second)
	unauthorized(s, "new session with a revoked key", ask.OpenSession, proof)
}

func TestSessionOfOIDCUserEndsOnExpiryOrSignOut(t *testing.T) {
	s := startAccess(t)
	user := access.Principal{Kind: access.KindToken, ID: "u-17", Name: "r.haas",
		Scopes: []access.Scope{access.AlertsRead, "root"}}
	open := func() ask.SessionProof {
		t.Helper()
		session := must(s, ask.OpenIssuerSession, ask.IssuerSession{Principal: user})
		if want := s.now().Add(sessionLifetime); !session.Until.Equal(want) {
			t.Errorf("the session ends at %s, want %s", session.Until, want)
		}
		return ask.SessionProof{Hash: access.Hash(session.Secret)}
	}
	closed, first := open(), open()
	got := must(s, ask.CheckSession, first).Principal
	if got.Kind != access.KindSession || got.ID != "u-17" || got.Name != "r.haas" || !got.May(access.AlertsRead) ||
		len(got.Scopes) != 1 {
		t.Errorf("the session belongs to %+v", got)
	}
	must(s, ask.CloseSession, closed)
	unauthorized(s, "closed session", ask.CheckSession, closed)
	s.advance(sessionLifetime)
	unauthorized(s, "expired session", ask.CheckSession, first)
	unauthorized(s, "session without a principal", ask.OpenIssuerSession, ask.IssuerSession{})
}

func TestSessionEndsNoLaterThanItsKey(t *testing.T) {
	s := startAccess(t)
	expires := noon.Add(time.Minute)
	_, proof := s.createKey(access.NewKey{Name: "visitor", Scopes: []access.Scope{access.SitesRead}, ExpiresAt: &expires})
	if session := must(s, ask.OpenSession, proof); !session.Until.Equal(expires) {
		t.Errorf("the session ends at %s, want %s", session.Until, expires)
	}
}

func TestAuditLogStoresRepeatedEntriesOnce(t *testing.T) {
	s := startAccess(t)
	entries := ask.AuditEntries{Entries: []access.Entry{{ID: "a", At: noon, Who: "k"}, {ID: "b", At: noon, Who: "k"}}}
	for range 2 { // the gateway repeats a request whose response was lost
		if head := must(s, ask.AppendAudit, entries); head.Seq != 2 {
			t.Fatalf("the head is %v", head)
		}
	}
	page := must(s, ask.ListAudit, ask.AuditFilter{Limit: 1})
	if len(page.Items) != 1 || page.Items[0].ID != "b" || page.Head != page.Items[0].Head() {
		t.Errorf("the newest record is %+v", page)
	}
	if v := must(s, ask.VerifyAudit, ask.AuditCheck{Noted: &page.Head}); v.Broken != nil || v.Records != 2 {
		t.Errorf("the verification returned %+v", v)
	}
}
