package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestKeyOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		keysAreStoredAndRevoked,
		sessionsEndWithTheirKey,
		issuerSessionsAreClosedAndExpire,
	)
}

func aKey(t *testing.T, s *store.Store, name string, at time.Time, expires *time.Time) access.Key {
	t.Helper()
	made := dbtest.Must(access.Make(access.NewKey{Name: name, Scopes: []access.Scope{access.Admin, access.AlertsRead},
		ExpiresAt: expires}, "ops", at))(t)
	if err := s.CreateKey(t.Context(), made.Key, access.Hash(made.Secret)); err != nil {
		t.Fatal(err)
	}
	return made.Key
}

func keysAreStoredAndRevoked(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	expires := dbtest.After(time.Hour)
	first, second := aKey(t, s, dbtest.Awkward, dbtest.T0, nil), aKey(t, s, "sensor", dbtest.After(time.Second), &expires)
	page := dbtest.Must(s.Keys(t.Context(), federation.Page{Limit: 1}))(t)
	dbtest.Equal(t, "first page", page, federation.List[access.Key]{
		Items: []access.Key{second}, Total: 2, Limit: 1, Next: second.ID,
	})
	dbtest.Equal(t, "second page", dbtest.Must(s.Keys(t.Context(), federation.Page{Limit: 1, After: page.Next}))(t),
		federation.List[access.Key]{Items: []access.Key{first}, Total: 2, Limit: 1})

	for _, at := range []time.Time{dbtest.After(time.Minute), dbtest.After(90 * time.Second), dbtest.After(time.Second)} {
		k, _, err := s.Key(t.Context(), first.ID)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.UseKey(t.Context(), k, at); err != nil {
			t.Fatal(err)
		}
	}
	k, hash, err := s.Key(t.Context(), first.ID)
	if err != nil || len(hash) != 64 {
		t.Fatalf("hash %q, %v", hash, err)
	}
	used, gone := dbtest.After(time.Minute), dbtest.After(2*time.Minute)
	first.LastUsedAt = &used
	dbtest.Equal(t, "used", k, first)

	first.RevokedAt = &gone
	dbtest.Equal(t, "revoked", dbtest.Must(s.RevokeKey(t.Context(), first.ID, gone))(t), first)
	dbtest.Equal(t, "revoked again", dbtest.Must(s.RevokeKey(t.Context(), first.ID, dbtest.After(time.Hour)))(t), first)
	_, err = s.RevokeKey(t.Context(), "none", dbtest.T0)
	dbtest.IsFault(t, err, fault.NotFound, `"none"`)
	_, _, err = s.Key(t.Context(), "none")
	dbtest.IsFault(t, err, fault.NotFound, `"none"`)
}

func sessionsEndWithTheirKey(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	k, other := aKey(t, s, "a", dbtest.T0, nil), aKey(t, s, "b", dbtest.T0, nil)
	until := dbtest.After(time.Hour)
	for hash, of := range map[string]access.Key{"one": k, "two": k, "three": other, "four": other} {
		if err := s.OpenSession(t.Context(), hash, of.ID, dbtest.T0, until); err != nil {
			t.Fatal(err)
		}
	}
	got, end, err := s.Session(t.Context(), "one")
	if err != nil || !end.Equal(until) {
		t.Errorf("until %v: %v", end, err)
	}
	dbtest.Equal(t, "the key of a session", got, k)

	dbtest.Must(s.RevokeKey(t.Context(), k.ID, dbtest.T0))(t)
	if err := s.CloseSession(t.Context(), "three"); err != nil {
		t.Fatal(err)
	}
	for _, hash := range []string{"one", "two", "three"} {
		_, _, err := s.Session(t.Context(), hash)
		dbtest.IsFault(t, err, fault.NotFound, "the session does not exist")
	}
	dbtest.Equal(t, "ended before", dbtest.Must(s.DeleteSessions(t.Context(), until))(t), int64(0))
	dbtest.Equal(t, "ended", dbtest.Must(s.DeleteSessions(t.Context(), until.Add(time.Microsecond)))(t), int64(1))
}

func issuerSessionsAreClosedAndExpire(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	who := access.Principal{
		Kind: access.KindSession, ID: "u-17", Name: "R. Haas", Scopes: []access.Scope{access.AlertsRead, access.SitesRead},
	}
	until := dbtest.After(time.Hour)
	for _, hash := range []string{"one", "two"} {
		if err := s.OpenIssuerSession(t.Context(), hash, who, dbtest.T0, until); err != nil {
			t.Fatal(err)
		}
	}
	got, end, err := s.IssuerSession(t.Context(), "one")
	if err != nil || !end.Equal(until) {
		t.Errorf("until %v: %v", end, err)
	}
	dbtest.Equal(t, "user of the session", got, who)
	if err := s.CloseSession(t.Context(), "one"); err != nil {
		t.Fatal(err)
	}
	_, _, err = s.IssuerSession(t.Context(), "one")
	dbtest.IsFault(t, err, fault.NotFound, "the session does not exist")
	dbtest.Equal(t, "ended before", dbtest.Must(s.DeleteSessions(t.Context(), until))(t), int64(0))
	dbtest.Equal(t, "ended", dbtest.Must(s.DeleteSessions(t.Context(), until.Add(time.Microsecond)))(t), int64(1))
}
