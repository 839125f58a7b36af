package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (k *Console) showCertificates(w http.ResponseWriter, r *http.Request, done result) {
	ctx, cancel := context.WithTimeout(r.Context(), callTimeout)
	defer cancel()
	all, err := admin.Certificates(ctx, k.Bus)
	if fault.Is(err, fault.Unavailable) && !slices.Contains(k.Functions, admin.RosterCertificates.Function) {
		all.ReadOnly, err = "this site works alone, because FEDERATION_ENABLED is false", nil
	}
	showSettings(k, w, r, settingsPage{"certificates", "Sites", done, []formField{
		{Name: "site_id", Label: "ID of the site", Value: r.PostForm.Get("site_id"), Max: 63,
			Hint: "Such as paris. It cannot be changed later."},
		{Name: "hosts", Label: "Host names of its console", Value: r.PostForm.Get("hosts"), Max: 1000, Optional: true,
			Hint: "Optional, for its certificate. Separate them by spaces."},
	}}, all, err)
}

func siteChange(r *http.Request) admin.SiteChange {
	return admin.SiteChange{Session: admin.SessionOf(r.Context()), NewInvitation: admin.NewInvitation{
		Site:  federation.SiteID(cmp.Or(r.PathValue("name"), strings.TrimSpace(r.PostForm.Get("site_id")))),
		Hosts: strings.Fields(r.PostForm.Get("hosts")),
	}}
}

func (k *Console) inviteSite(r *http.Request) result {
	c := siteChange(r)
	i, err := callFor(r.Context(), k, trialTimeout, admin.InviteSite, c)
	return result{
		Text: "Run this at " + string(c.Site) + " within 24 hours, and then start the site. With the package, put sudo " +
			"before it. Keep it secret; it is not shown again.",
		Secret: i.Command, Warning: i.Warning, err: err,
	}
}

func (k *Console) revokeSite(r *http.Request) result {
	c := siteChange(r)
	revoked, err := callFor(r.Context(), k, trialTimeout, admin.RevokeSite, c)
	return result{Text: string(c.Site) + " is revoked.", Warning: revoked.Warning, err: err}
}
