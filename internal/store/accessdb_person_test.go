package store_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPeople(t *testing.T) {
	dbtest.Run(t, replicasAcceptLinkAndCodeOnce, attemptsAreLimitedPerNameAndNetwork, restoreUndoesNoChangeOfPerson,
		keysAreColleaguesOnlyWithoutPeople, holdSuspendsOnlyOlderCredentials)
}

// aLink adds an analyst and returns the hash of their link.
func aLink(t *testing.T, s *store.Store, name string) string {
	t.Helper()
	link := dbtest.Must(s.AddPerson(t.Context(), access.NewAccount{Name: name, Role: access.RoleAnalyst}, dbtest.T0))(t)
	_, token, _ := strings.Cut(link.Path, "=")
	return access.Hash(token)
}

func aSession(hash string) accessdb.NewSession {
	return accessdb.NewSession{Hash: hash, At: dbtest.T0, Until: dbtest.After(time.Hour)}
}

// successes makes n calls at once, and counts those that do not fail with the code.
func successes(t *testing.T, n int, code fault.Code, f func(i int) error) int {
	t.Helper()
	rejected := dbtest.AtOnce(t, n, func(i int) (bool, error) {
		if err := f(i); !fault.Is(err, code) {
			return false, err
		}
		return true, nil
	})
	return len(slices.DeleteFunc(rejected, func(is bool) bool { return is }))
}

func replicasAcceptLinkAndCodeOnce(t *testing.T, f dbtest.Fixture) {
	all := f.Replicas(t, 3)
	link, c := aLink(t, all[0], "ana"), people.Credentials{PasswordHash: "hash", Factor: "factor", Step: 7}
	dbtest.Equal(t, "uses of the link", successes(t, 3, fault.NotFound, func(i int) error {
		return all[i].UseLink(t.Context(), link, c, aSession(rand.Text()))
	}), 1)
	c.Step++
	dbtest.Equal(t, "uses of the code", successes(t, 3, fault.NotFound, func(i int) error {
		return all[i].OpenPersonSession(t.Context(), "ANA", "10.0.0.1", c, aSession(rand.Text()))
	}), 1)
}

func attemptsAreLimitedPerNameAndNetwork(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for _, at := range []time.Time{dbtest.T0, dbtest.After(15 * time.Minute)} {
		dbtest.Equal(t, "attempts with a name", successes(t, 12, fault.TooMany, func(i int) error {
			return s.CountAttempt(t.Context(), []string{"ana", "ANA"}[i%2], "10.0.0."+strconv.Itoa(i), at)
		}), 10)
	}
	dbtest.Equal(t, "attempts of a network", successes(t, 52, fault.TooMany, func(i int) error {
		return s.CountAttempt(t.Context(), strconv.Itoa(i), "2001:db8::"+strconv.Itoa(i), dbtest.T0)
	}), 50)
}

func restoreUndoesNoChangeOfPerson(t *testing.T, f dbtest.Fixture) {
	s, ctx := f.Migrated(t), t.Context()
	use := func(link, session string) {
		c := people.Credentials{PasswordHash: "secret hash", Factor: "secret factor"}
		dbtest.Equal(t, "using a link", s.UseLink(ctx, link, c, aSession(session)), nil)
	}
	execute := func(statement string) {
		for _, table := range []string{"people", "person_sessions", "restrictions"} {
			dbtest.Must(dbtest.DB(s).Writer.ExecContext(ctx, strings.ReplaceAll(statement, "NAME", table)))(t)
		}
	}
	for _, name := range []string{"changed", "lowered", "removed", "reset", "signed out", "unchanged"} {
		use(aLink(t, s, name), name)
	}
	link := aLink(t, s, "invited")
	execute("CREATE TABLE old_NAME AS SELECT * FROM NAME")
	use(link, "invited")
	dbtest.Equal(t, "changing a password", s.ChangeCredentials(ctx, "changed", "10.0.0.1",
		people.Credentials{PasswordHash: "secret hash", Step: 1}, people.Credentials{PasswordHash: "new secret"}, aSession("new")), nil)
	dbtest.Must(s.SetRole(ctx, "lowered", access.RoleViewer, true, dbtest.T0))(t)
	dbtest.Must(s.RemovePerson(ctx, "removed", true, dbtest.T0))(t)
	dbtest.Must(s.ResetPerson(ctx, "reset", dbtest.T0))(t)
	dbtest.Equal(t, "signing out", s.CloseSession(ctx, "signed out"), nil)
	changes := dbtest.Must(s.Uncopied(ctx, 100))(t)
	execute("DELETE FROM NAME")
	execute("INSERT INTO NAME SELECT * FROM old_NAME")

	for _, r := range changes {
		dbtest.Equal(t, "has a secret", strings.Contains(string(r.Body), "secret"), false)
		dbtest.Must(s.ImportRestriction(ctx, "site-a", r, dbtest.T0))(t)
	}
	var got []string
	for _, a := range dbtest.Must(s.Accounts(ctx))(t).Items {
		_, _, err := s.PersonSession(ctx, a.Name)
		got = append(got, fmt.Sprintf("%s: %s, %s, session %t", a.Name, a.Role, a.State(dbtest.T0), err == nil))
	}
	dbtest.Equal(t, "people", got, []string{
		"changed: analyst, needs a new link, session false",
		"invited: analyst, needs a new link, session false", "lowered: viewer, password and code, session false",
		"reset: analyst, needs a new link, session false", "signed out: analyst, password and code, session false",
		"unchanged: analyst, password and code, session true",
	})
}

func keysAreColleaguesOnlyWithoutPeople(t *testing.T, f dbtest.Fixture) {
	s, ctx := f.Migrated(t), t.Context()
	aKey(t, s, "first key", dbtest.T0, nil)
	for _, name := range []string{"ana", "ben"} {
		dbtest.Equal(t, "using a key", s.UseKey(ctx, aKey(t, s, name, dbtest.T0, nil), dbtest.T0), nil)
	}
	dbtest.Equal(t, "personal keys", dbtest.Must(s.Colleagues(ctx, dbtest.T0))(t).Names, []string{"ana", "ben"})
	aLink(t, s, "Ana")
	for name, r := range map[string]access.Role{"Cy": access.RoleAnalyst, "reader": access.RoleViewer} {
		p := access.Principal{ID: name, Name: name, Scopes: r.Scopes()}
		dbtest.Equal(t, "signing in", s.OpenIssuerSession(ctx, name, p, dbtest.T0, dbtest.T0), nil)
	}
	dbtest.Must(s.DeleteSessions(ctx, dbtest.Days(1)))(t)
	dbtest.Equal(t, "names", dbtest.Must(s.Colleagues(ctx, dbtest.Days(1)))(t).Names, []string{"Ana", "Cy"})
}

func holdSuspendsOnlyOlderCredentials(t *testing.T, f dbtest.Fixture) {
	s, ctx := f.Migrated(t), t.Context()
	// issue creates one credential of each kind. Its result lists those that work.
	issue := func(name string) func() string {
		c, end := people.Credentials{PasswordHash: "hash"}, dbtest.After(time.Hour)
		link, key := aLink(t, s, name+" invited"), aKey(t, s, name, dbtest.T0, nil)
		dbtest.Equal(t, "sessions", errors.Join(s.UseLink(ctx, aLink(t, s, name), c, aSession(name)),
			s.OpenSession(ctx, name+" key", key.ID, dbtest.T0, end),
			s.OpenIssuerSession(ctx, name+" issuer", access.Principal{ID: name}, dbtest.T0, end)), nil)
		return func() string {
			errs := map[string]error{
				"password": s.OpenPersonSession(ctx, name, "", c, aSession(rand.Text())), "key": s.CheckKeySuspension(ctx, key),
			}
			_, errs["link"] = s.AccountOfLink(ctx, link, dbtest.T0)
			_, _, errs["session"] = s.PersonSession(ctx, name)
			_, _, errs["key-session"] = s.Session(ctx, name+" key")
			_, _, errs["issuer-session"] = s.IssuerSession(ctx, name+" issuer")
			maps.DeleteFunc(errs, func(_ string, err error) bool { return err != nil })
			return strings.Join(slices.Sorted(maps.Keys(errs)), " ")
		}
	}
	const all = "issuer-session key key-session link password session"
	older := issue("older")
	dbtest.Must(s.SetHold(ctx, federation.HoldUnconfirmed, true, dbtest.T0))(t)
	dbtest.Equal(t, "without JetStream", older(), all)

	dbtest.Must(s.SetHold(ctx, federation.HoldRestored, true, dbtest.T0))(t)
	newer := issue("newer")
	dbtest.Equal(t, "after a restore", []string{older(), newer()}, []string{"", all})
	dbtest.Equal(t, "sensor", s.CheckKeySuspension(ctx, access.Key{Scopes: []access.Scope{access.AlertsRaise}}), nil)

	dbtest.Must(s.CheckToken(ctx, 7, dbtest.After(time.Minute)))(t)
	dbtest.Must(s.SetHold(ctx, federation.HoldRestored, false, dbtest.T0))(t)
	dbtest.Equal(t, "after the proof of a loss", []string{older(), newer()}, []string{"", all})

	dbtest.Equal(t, "resuming", s.ResumeSharing(ctx, dbtest.After(time.Minute)), nil)
	dbtest.Equal(t, "after the resumption", []string{older(), newer()}, []string{"key link password", all})

	dbtest.Must(s.SetHold(ctx, federation.HoldLost, true, dbtest.After(-time.Hour)))(t)
	dbtest.Equal(t, "in another hold, with a clock that is behind", newer(), "")
}
