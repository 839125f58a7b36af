package signin

import (
	"net/http"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// useOwnerLink signs in with a link of `auroramesh console` or `auroramesh serve`.
func (h *Handlers) useOwnerLink(w http.ResponseWriter, r *http.Request) {
	if !h.readSignInForm(w, r) {
		return
	}
	s, err := call(r.Context(), h, admin.UseOwnerLink, ask.SessionProof{Hash: people.OwnerLinkHash(r.Form.Get("token"))})
	_, isSignedIn := access.PrincipalOf(r.Context())
	switch f := fault.Of(err); {
	case f == nil:
		h.setSession(w, r, s)
	case f.Code == fault.Unauthorized && isSignedIn: // the person has opened the link a second time
	default:
		if f.Code == fault.Internal {
			h.Gateway.SetCause(r.Context(), err)
		}
		h.showSignIn(w, r, f.Code.HTTPStatus(), "", "Signing in failed: "+f.Message+".")
		return
	}
	h.Console.Continue(w, r, "/")
}
