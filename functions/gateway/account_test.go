package gateway_test

import (
	"testing"
	"time"

	"github.com/pquerna/otp/totp"

	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/access"
)

const mePath = "/api/v1/access/me"

func TestPersonChangesPasswordWithinLimitOfAttempts(t *testing.T) {
	s := startPeopleSite(t)
	const next = "five loud sparrows"
	session, other := s.person(t, "reader", access.RoleViewer), s.signIn(t, "reader", password, "").session(t)
	change := func(current, next, repeated string) response {
		return s.post(t, session, "/account/password", "current", current, "password", next, "repeated", repeated)
	}
	change("wrong", next, next).is(t, 422, "current password is wrong")
	change(password, "short", "short").is(t, 422, "12 to 256")
	change(password, next, "another").is(t, 422, "same password")
	s.get(t, other, mePath).is(t, 200)
	session = change(password, next, next).session(t)
	s.get(t, other, mePath).is(t, 401)
	s.signIn(t, "reader", password, "").is(t, 401)
	s.signIn(t, "reader", next, "").session(t)
	for range 10 {
		change("wrong", password, password).is(t, 422)
	}
	change(next, password, password).is(t, 429, "failed attempts")
	session = s.post(t, "", "/sign-in", "key", s.key(t, access.Admin)).session(t)
	change(next, password, password).is(t, 404, "no password to change")
}

func TestPersonChangesSecondFactorWithPresentOne(t *testing.T) {
	for _, isRequired := range []bool{false, true} {
		s := startPeopleSite(t, func(c *settings.Settings) { c.SecondFactor = isRequired })
		code := func(factor string) string {
			s.advance(30 * time.Second)
			code, err := totp.GenerateCode(factor, s.now())
			if err != nil {
				t.Fatal(err)
			}
			return code
		}
		old, next := people.NewFactor(), people.NewFactor()
		used := code(old)
		session := s.use(t, s.link(t, "analyst", access.RoleAnalyst), "factor", old, "code", used).session(t)
		change := func(form, code string, fields ...string) response {
			return s.post(t, session, "/account/"+form, append(fields, "current", password, "current_code", code)...)
		}
		change("factor", used, "factor", next, "code", code(next)).is(t, 422, "only once", next)
		change("factor", "", "factor", next, "code", code(next)).is(t, 422, "is wrong")
		change("factor", code(old), "factor", next, "code", "1").is(t, 422, "6 digits")
		change("factor", code(old)).is(t, 422, "no key")
		session = change("factor", code(old), "factor", next, "code", code(next)).session(t)
		session = change("password", code(next), "password", password, "repeated", password).session(t)
		s.signIn(t, "analyst", password, code(old)).is(t, 401)
		s.signIn(t, "analyst", password, code(next)).session(t)
		if removal := change("no-factor", code(next)); isRequired {
			removal.is(t, 409, "requires a second factor")
		} else {
			s.signIn(t, "analyst", password, "").session(t)
		}
	}
}

func TestOnlyKeyThatReadsStaysSignedInUntilItIsRevoked(t *testing.T) {
	s := startPeopleSite(t)
	for _, scope := range []access.Scope{access.Admin, access.AlertsWrite, access.AlertsRaise, access.SharingWrite} {
		s.post(t, "", "/sign-in", "key", s.key(t, access.SitesRead, scope), "stay", "on").is(t, 401, "can only read")
	}
	key := s.key(t, access.RoleViewer.Scopes()...)
	wall, usual := s.post(t, "", "/sign-in", "key", key, "stay", "on").session(t), s.post(t, "", "/sign-in", "key", key).session(t)
	s.advance(500 * 24 * time.Hour)
	if _, err := s.store.DeleteSessions(t.Context(), s.now()); err != nil {
		t.Fatal(err)
	}
	s.get(t, usual, mePath).is(t, 401)
	if c := cookieOf(t, s.get(t, wall, "/wall?part=live").is(t, 200)); c.MaxAge < 365*24*3600 || !c.HttpOnly {
		t.Errorf("the renewed cookie is %v", c)
	}
	id, _ := access.IDOf(key)
	s.do(t, "DELETE", "/api/v1/access/keys/"+id, "", "X-API-Key", s.key(t, access.Admin)).is(t, 200)
	s.get(t, wall, mePath).is(t, 401)
}
