package gateway

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"net/http"
	"path"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway/internal/audittrail"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

// maxAuditBatch is the maximum number of audit records that are written together.
const maxAuditBatch = 200

// audited ensures that the audit record of a request is written before the client gets a success response. Each
// function that the handler calls receives the record, and the function that changes the database writes it in the same
// transaction. If no function has written the record, the gateway writes it. If that fails, the client gets an error.
// An error response of the handler is sent in any case, because it confirms no change.
func (g *gateway) audited(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var p access.Principal // empty while somebody signs in
		if s, ok := r.Context().Value(requestStateKey{}).(*requestState); ok {
			p = s.principal
		}
		e := g.newAuditEntry(r, p)
		e.Result = cmp.Or(routeRules[r.Pattern].status, http.StatusOK)
		ctx, trail := audittrail.Start(r.Context(), e)
		r = r.WithContext(ctx)
		before := w.Header().Clone()
		response := &bufferedResponse{header: w.Header()}
		defer func() {
			if p := recover(); p != nil { // the handler may have changed something before it panicked
				if err := g.recordAudit(r, trail, http.StatusInternalServerError, ""); err != nil {
					g.log.ErrorContext(r.Context(), "failed to write the audit record of a panicked request", "error", err)
				}
				panic(p)
			}
		}()
		next.ServeHTTP(response, r)
		status := response.statusOrOK()
		if err := g.recordAudit(r, trail, status, w.Header().Get("Location")); err != nil {
			g.log.ErrorContext(r.Context(), "failed to write the audit record",
				"route", r.Pattern, "status", status, "error", err)
			if status < http.StatusBadRequest {
				clear(w.Header())
				maps.Copy(w.Header(), before)
				writeProblem(w, r, auditFailure(status, err))
				return
			}
		}
		w.WriteHeader(status)
		_, _ = w.Write(response.body.Bytes()) // the client may be gone
	})
}

// auditFailure returns the error that replaces a response whose audit record cannot be written.
func auditFailure(status int, err error) *fault.Error {
	completed := ""
	if status < http.StatusMultipleChoices {
		completed = "the request was completed, but "
	}
	return fault.New(fault.Unavailable, "%sthe audit log cannot be written: %s", completed, fault.Of(err).Message)
}

// bufferedResponse holds a response until its audit record is written.
type bufferedResponse struct {
	header http.Header
	status int
	body   bytes.Buffer
}

func (b *bufferedResponse) Header() http.Header { return b.header }

func (b *bufferedResponse) WriteHeader(status int) {
	if b.status == 0 && status >= 200 {
		b.status = status
	}
}

func (b *bufferedResponse) Write(data []byte) (int, error) { return b.body.Write(data) }

func (b *bufferedResponse) statusOrOK() int {
	if b.status == 0 {
		return http.StatusOK
	}
	return b.status
}

// recordAudit writes those audit records of a request that no function has stored together with its change. The
// location is that of a new resource. It skips requests without a principal, because anyone could fill the audit log
// with them; these requests are only counted and logged.
func (g *gateway) recordAudit(r *http.Request, trail *audittrail.Trail, status int, location string) error {
	s, ok := r.Context().Value(requestStateKey{}).(*requestState)
	if !ok || s.principal.ID == "" || s.audited {
		return nil
	}
	entries := trail.Missing(status)
	for i := range entries {
		e := &entries[i]
		e.Kind, e.Who, e.Name = s.principal.Kind, s.principal.ID, s.principal.Name // a sign-in has set it meanwhile
		if location != "" && status == http.StatusCreated {
			e.Target, e.ObjectIDs = location, path.Base(location)
		}
		if routeRules[r.Pattern].page && status < http.StatusBadRequest && !trail.HasChanges() {
			e.Activity = e.With("changed", "nothing") // the form has asked a question, or had nothing to do
		}
	}
	return g.appendAudit(r, entries...)
}

// appendAudit writes audit records for a request.
func (g *gateway) appendAudit(r *http.Request, entries ...access.Entry) error {
	deadline := time.Now().Add(auditTimeout)
	if s, ok := r.Context().Value(requestStateKey{}).(*requestState); ok && s.callDeadline.After(deadline) {
		deadline = s.callDeadline
	}
	ctx, cancel := context.WithDeadline(context.WithoutCancel(r.Context()), deadline) // even if the client has gone
	defer cancel()
	for _, e := range entries {
		if _, err := g.audit.do(ctx, e); err != nil {
			return err
		}
	}
	return nil
}

// auditSize returns an upper limit for the bytes that the activity of an entry adds to its JSON.
func auditSize(e access.Entry) int { return len(`\u0000`) * (len(e.ObjectIDs) + len(e.Details)) }

// newAuditEntry returns the audit record of a request. Its result is not set yet.
func (g *gateway) newAuditEntry(r *http.Request, p access.Principal) access.Entry {
	return access.Entry{
		ID: audittrail.NewID(), At: g.now(), Kind: p.Kind, Who: p.ID, Name: p.Name, From: connOf(r).address,
		Action: r.Pattern, Target: r.URL.EscapedPath(), RequestID: function.RequestID(r.Context()),
		Activity: routeActivities[r.Pattern].Of(objectInPath(r)),
	}
}

// writeAudit writes a batch of audit records. It retries once, which is safe because a record with the same ID is
// stored only once. Both attempts together take at most [CallTimeout].
func (g *gateway) writeAudit(ctx context.Context, entries []access.Entry) ([]struct{}, error) {
	try := func() error {
		ctx, cancel := context.WithTimeout(ctx, CallTimeout/2)
		defer cancel()
		_, err := call(ctx, g, ask.AppendAudit, ask.AuditEntries{Entries: entries})
		return err
	}
	err := try()
	if err != nil && !fault.Of(err).Code.Permanent() {
		err = try()
	}
	return make([]struct{}, len(entries)), err
}
