package gateway

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
)

// recordExport adds the request that ctx serves to the audit log, unless it asks only for the headers.
func (g *gateway) recordExport(ctx context.Context, a access.Activity) error {
	s, ok := ctx.Value(requestStateKey{}).(*requestState)
	if !ok || s.request.Method == http.MethodHead {
		return nil
	}
	e := g.newAuditEntry(s.request, s.principal)
	e.Result, e.Activity = http.StatusOK, a
	if err := g.appendAudit(s.request, e); err != nil {
		return auditFailure(http.StatusServiceUnavailable, err)
	}
	return nil
}

// maxExportedIDs is the number of alerts that the record of an export names.
const maxExportedIDs = 500

// exported describes the alerts that an export has read so far.
type exported struct {
	ids                []string
	alerts, restricted int
	isPartial          bool
}

func (e exported) add(part ask.ExportPage) exported {
	for _, a := range part.Items {
		if e.alerts++; e.alerts <= maxExportedIDs {
			e.ids = append(e.ids, a.ID)
		}
		if !a.TLP.OrDefault().Shareable() {
			e.restricted++
		}
	}
	e.isPartial = !part.Next.IsZero()
	return e
}

// recordAlerts records an export of alerts. It only logs a failure, because a site with a full disk must still export.
func (g *gateway) recordAlerts(ctx context.Context, f exportFormat, request ask.ExportRequest, e exported) {
	a := activity.ExportAlerts.With("format", f.name).With("by_query", activity.Flag(request.Query != "")).
		With("alerts", strconv.Itoa(e.alerts)).With("restricted", strconv.Itoa(e.restricted)).
		With("partial", activity.Flag(e.isPartial))
	if err := g.recordExport(ctx, a.Of(e.ids...)); err != nil {
		g.logUnrecorded(ctx, a, err)
	}
}

// logUnrecorded logs an export that takes place without its audit record.
func (g *gateway) logUnrecorded(ctx context.Context, a access.Activity, err error) {
	p, _ := access.PrincipalOf(ctx)
	g.log.ErrorContext(ctx, "failed to write the audit record of an export", "principal", string(p.Kind)+" "+p.ID,
		"object", a.Object, "object_ids", a.ObjectIDs, "error", err)
}

// auditedHourly records an export once per hour, client and path. It does so after the response, so that a firewall
// gets its block list even if the audit log cannot be written.
func (g *gateway) auditedHourly(a access.Activity, next http.Handler) http.Handler {
	record := func(r *http.Request) {
		s, ok := r.Context().Value(requestStateKey{}).(*requestState)
		if !ok || s.status != http.StatusOK || r.Method == http.MethodHead {
			return
		}
		e := g.newAuditEntry(r, s.principal)
		e.Result, e.Activity = s.status, a.Of(e.ObjectIDs)
		same := fmt.Appendln(nil, e.At.Truncate(time.Hour).Unix(), e.Kind, e.Who, e.Name, e.From, e.Target)
		e.ID = uuids.OfName(uuid.Nil(), same).String() // the log stores each ID once
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), auditTimeout)
		defer cancel()
		if _, err := g.audit.do(ctx, e); err != nil {
			g.logUnrecorded(ctx, e.Activity, err)
		}
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer record(r) // also if the download is aborted
		next.ServeHTTP(w, r)
	})
}
