package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// auditPage is a page of the audit log.
type auditPage struct {
	ask.AuditFilter
	ask.AuditPage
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
