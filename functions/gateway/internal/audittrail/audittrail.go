// Package audittrail gives each change that an HTTP request asks for its own audit record. The console and the API call
// the same endpoints, so the endpoint and its request decide the words of the record.
package audittrail

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Trail contains the audit records of one request.
type Trail struct {
	request *access.ChangeRecord // with the words of the route

	mu      sync.Mutex
	changes []change
	owner   string // see [ConfirmOwner]
}

// change is a finished call of an endpoint that changes something.
type change struct {
	record *access.ChangeRecord
	err    error
}

type trailKey struct{}

// Start returns the context and the trail for a request with the given record.
func Start(ctx context.Context, e access.Entry) (context.Context, *Trail) {
	t := &Trail{request: access.NewChangeRecord(e)}
	return context.WithValue(access.WithChangeRecord(ctx, t.request), trailKey{}, t), t
}

// Ask is [function.Ask]. If the endpoint changes something, the function gets a record that describes this change.
func Ask[Req, Res any](ctx context.Context, bus *function.Bus, site federation.SiteID, e ask.Endpoint[Req, Res],
	req Req) (Res, error) {
	t, isAudited := ctx.Value(trailKey{}).(*Trail)
	describe, isChange := descriptions[endpoint{e.Function, e.Name}].(description[Req])
	if !isAudited || !isChange {
		return function.Ask(ctx, bus, site, e, req)
	}
	entry := t.request.Entry()
	entry.ID = NewID()
	if v, ok := any(req).(interface{ Validate() error }); !ok || v.Validate() == nil { // or any field may have any text
		entry.Activity = t.withOwner(describe(req), req)
	}
	record := access.NewChangeRecord(entry.Clean())
	res, err := function.Ask(access.WithChangeRecord(ctx, record), bus, site, e, req)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.changes = append(t.changes, change{record, err})
	return res, err
}

// Reject records an attempt that the gateway itself has rejected. It omits an ID that is no UUID, and so may be any
// text. It does nothing if the last change of the request has failed for the same objects.
func Reject(ctx context.Context, attempt access.Activity, reason error, ids ...string) {
	t, isAudited := ctx.Value(trailKey{}).(*Trail)
	if !isAudited {
		return
	}
	entry := t.request.Entry()
	ids = slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !uuids.IsValid(id) })
	entry.ID, entry.Activity = NewID(), attempt.Of(ids...)
	t.mu.Lock()
	defer t.mu.Unlock()
	n := len(t.changes) - 1
	if n < 0 || t.changes[n].err == nil || t.changes[n].record.Entry().ObjectIDs != entry.ObjectIDs {
		t.changes = append(t.changes, change{access.NewChangeRecord(entry.Clean()), reason})
	}
}

type addressKey struct{}

// WithAddress returns a context with the address of the client, for a function that writes its own record.
func WithAddress(ctx context.Context, address string) context.Context {
	return context.WithValue(ctx, addressKey{}, address)
}

// AddressOf returns the address from [WithAddress], or an empty text.
func AddressOf(ctx context.Context) string {
	address, _ := ctx.Value(addressKey{}).(string)
	return address
}

// HasChanges reports whether the request has asked a function for a change.
func (t *Trail) HasChanges() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.changes) > 0 || t.request.Stored()
}

// Missing returns the records that no function has stored, for a request that has ended with the given status. A
// rejected change has the status of its error, because a page can report it with the status 200.
func (t *Trail) Missing(status int) (entries []access.Entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	add := func(record *access.ChangeRecord, result int) {
		e := record.Entry() // with the same ID: if only the response of the function was lost, it is not stored again
		if record.Stored() {
			if result < http.StatusBadRequest {
				return
			}
			e.ID = NewID()
		}
		e.Result = result
		entries = append(entries, e)
	}
	hasFailure := false
	for _, c := range t.changes {
		switch {
		case c.err != nil:
			add(c.record, fault.Of(c.err).Code.HTTPStatus())
			hasFailure = true
		case status < http.StatusBadRequest:
			add(c.record, status)
		default: // the request has failed after this change
			add(c.record, http.StatusOK)
		}
	}
	if len(t.changes) == 0 || status >= http.StatusBadRequest && !hasFailure {
		add(t.request, status)
	}
	return entries
}

// NewID returns the ID for an entry. IDs grow with time, which keeps the writes to their index together.
func NewID() string { return uuid.NewV7().String() }
