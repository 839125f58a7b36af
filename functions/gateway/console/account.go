package console

import (
	"net/http"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// accountForm is a change that a person can make to their own account.
type accountForm struct{ Heading, Button, Done string }

var accountForms = map[string]accountForm{
	"password":  {"Change your password", "Change the password", "Your password is changed."},
	"factor":    {"Set up an authenticator app", "Use this app", "Your second factor is set up."},
	"no-factor": {"Remove your second factor", "Remove the second factor", "Your second factor is removed."},
}

// accountPage shows the account of the reader, or one of its forms.
type accountPage struct {
	admin.OwnAccount // empty if the reader has not signed in with a password
	accountForm
	Form           string
	Factor         string
	QR             qrCode
	Fields         []formField // the new password twice, and the code of the new app
	Result, Failed string
}

// Account shows the account of the reader, or its form "password", "factor" or "no-factor". rejected is the error of
// this form, or nil.
func (k *Console) Account(w http.ResponseWriter, r *http.Request, form string, rejected error) {
	const title = "Your account"
	p := accountPage{
		accountForm: accountForms[form], Form: form, Factor: offeredFactor(r),
		Result: accountForms[r.URL.Query().Get("done")].Done, Fields: []formField{
			{Name: "password", Label: "New password", Hint: "At least 12 characters."},
			{Name: "repeated", Label: "New password again"},
			{Name: "code", Value: r.PostForm.Get("code")},
		},
	}
	var err error
	if hash := admin.SessionOf(r.Context()); hash != "" {
		p.OwnAccount, err = call(r.Context(), k, admin.GetOwnAccount, ask.SessionProof{Hash: hash})
	}
	if err == nil && form == "factor" {
		p.QR, err = newQRCode(people.FactorURL(string(k.Site.ID), p.Name, p.Factor))
	}
	if err != nil && !fault.Is(err, fault.NotFound) {
		k.showError(w, r, "account", title, err)
		return
	}
	status := http.StatusOK
	if rejected != nil {
		status, p.Failed = fault.Of(rejected).Code.HTTPStatus(), k.explain(r, p.Fields, rejected)
	}
	k.showStatic(w, r, status, "account", title, p)
}
