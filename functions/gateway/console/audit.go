package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// auditPage is a page of the audit log.
type auditPage struct {
	ask.AuditFilter
	ask.AuditPage
}

// shownObjects is the number of objects that a record shows before it is unfolded.
const shownObjects = 3

// auditObject is an object of an audit record, with the path of its page if it has one.
type auditObject struct{ ID, Href string }

// auditObjects contains the objects of a record.
type auditObjects struct{ Shown, Folded []auditObject }

// Objects returns the objects of a record. Those that the reader has searched for come first.
func (p auditPage) Objects(r access.Record) auditObjects {
	if r.ObjectIDs == "" {
		return auditObjects{}
	}
	pages, hasPages := map[string]string{
		activity.Alert: "/alerts/", activity.ExportAlerts.Object: "/alerts/", activity.Case: "/cases/",
	}[r.Object]
	var found, others []auditObject
	for _, id := range activity.IDs(r.Activity) {
		o := auditObject{ID: id}
		if hasPages {
			o.Href = pages + url.PathEscape(id)
		}
		if strings.Contains(id, strings.ToLower(p.Text)) {
			found = append(found, o)
		} else {
			others = append(others, o)
		}
	}
	all := slices.Concat(found, others)
	n := min(len(all), shownObjects)
	return auditObjects{all[:n], all[n:]}
}

func (k *Console) showAudit(w http.ResponseWriter, r *http.Request) {
	q, page := r.URL.Query(), settingsPage{name: "audit", title: "Audit log"}
	p := auditPage{AuditFilter: ask.AuditFilter{Text: strings.TrimSpace(q.Get("q")), Failed: q.Get("failed") == "true"}}
	var err error
	if p.Before, err = strconv.ParseInt(cmp.Or(q.Get("before"), "0"), 10, 64); err != nil {
		err = fault.New(fault.Invalid, "invalid before %q: use the number of a record", q.Get("before"))
	} else {
		p.AuditPage, err = call(r.Context(), k, ask.ListAudit, p.AuditFilter)
	}
	if q.Has("verify") {
		page.result = k.verifyAudit(r.Context())
	}
	showSettings(k, w, r, page, p, err)
}

func (k *Console) verifyAudit(ctx context.Context) result {
	v, err := callFor(ctx, k, trialTimeout, ask.VerifyAudit, ask.AuditCheck{})
	switch {
	case fault.Is(err, fault.Timeout):
		return result{Failed: "The check takes too long for this page. Run `auroramesh audit verify` at the site."}
	case v.Broken != nil:
		return result{Failed: fmt.Sprintf("The audit log is broken at record %d: %s.", v.Broken.Seq, v.Broken.Reason)}
	case v.Records == 0:
		return result{Text: "The audit log is empty.", err: err}
	}
	return result{
		Text: "The audit log is valid: " + plural(int(v.Records), "record") + ". Keep this command elsewhere. It " +
			"proves later that they are unchanged.",
		Secret: fmt.Sprintf("auroramesh audit verify --noted %d:%s", v.Head.Seq, v.Head.Hash),
	}
}
