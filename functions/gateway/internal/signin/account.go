package signin

import (
	"net/http"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const accountPath = "/account"

func (h *Handlers) registerAccount(handle func(string, func(http.ResponseWriter, *http.Request))) {
	handle("GET "+accountPath, func(w http.ResponseWriter, r *http.Request) {
		h.Console.Account(w, r, r.URL.Query().Get("change"), nil)
	})
	for _, form := range []string{"password", "factor", "no-factor"} {
		handle("POST "+accountPath+"/"+form, func(w http.ResponseWriter, r *http.Request) {
			if !h.readSignInForm(w, r) {
				return
			}
			s, err := h.changeAccount(r, form)
			if err != nil {
				h.Console.Account(w, r, form, err)
				return
			}
			h.Gateway.ForgetSessions(s.Principal)
			h.setSession(w, r, s)
			http.Redirect(w, r, accountPath+"?done="+form, http.StatusSeeOther)
		})
	}
}

// changeAccount makes the change of a form, and returns the session that replaces all others of the person.
func (h *Handlers) changeAccount(r *http.Request, form string) (ask.Session, error) {
	c := admin.CredentialChange{Session: admin.SessionOf(r.Context()), Proof: admin.Attempt{
		Password: r.PostForm.Get("current"), Code: r.PostForm.Get("current_code"), Address: h.Gateway.Address(r),
	}}
	switch form {
	case "password":
		if err := checkRepeated(r.PostForm); err != nil {
			return ask.Session{}, err
		}
		c.Password = new(r.PostForm.Get("password"))
	case "factor":
		if c.Factor, c.Code = new(r.PostForm.Get("factor")), r.PostForm.Get("code"); !people.IsFactor(*c.Factor) {
			return ask.Session{}, fault.New(fault.Invalid, "the form has no key for the app: scan the new QR code")
		}
	default:
		c.Factor = new("")
	}
	return checkPassword(r, h, admin.ChangeCredentials, c)
}
