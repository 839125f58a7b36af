package function

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const (
	// HeaderAudit has the audit record of the HTTP request that caused a message, as JSON. The function that makes the
	// change stores the record in the same transaction.
	HeaderAudit = "Aurora-Audit"
	// HeaderAudited is set in a response if the function has stored the record in [HeaderAudit].
	HeaderAudited = "Aurora-Audited"
)

// sendChangeRecord adds the audit record of the HTTP request that ctx serves to the headers of a message for a function
// of this site. Call the returned function with the headers of the response.
func sendChangeRecord(ctx context.Context, h nats.Header) (received func(nats.Header), err error) {
	record := access.ChangeRecordOf(ctx)
	if record == nil || record.Stored() {
		return func(nats.Header) {}, nil
	}
	data, err := json.Marshal(record.Entry())
	if err != nil {
		return nil, fmt.Errorf("encoding an audit record: %w", err)
	}
	h.Set(HeaderAudit, string(data))
	return func(response nats.Header) {
		if response.Get(HeaderAudited) != "" {
			record.SetStored()
		}
	}, nil
}

// receiveChangeRecord returns ctx with the audit record in the headers of a request, if there is one. The response must
// be sent through the returned request, which tells the sender whether the record was stored.
func receiveChangeRecord(ctx context.Context, h nats.Header,
	req micro.Request) (context.Context, micro.Request, error) {
	data := h.Get(HeaderAudit)
	if data == "" {
		return ctx, req, nil
	}
	var e access.Entry
	if err := json.Unmarshal([]byte(data), &e); err != nil {
		return ctx, req, fault.New(fault.Malformed, "the header %s has no valid audit record", HeaderAudit)
	}
	record := access.NewChangeRecord(e)
	return access.WithChangeRecord(ctx, record), auditedRequest{req, record}, nil
}

// auditedRequest adds [HeaderAudited] to the response if the record is stored.
type auditedRequest struct {
	micro.Request
	record *access.ChangeRecord
}

// Respond implements [micro.Request].
func (a auditedRequest) Respond(data []byte, opts ...micro.RespondOpt) error {
	return a.Request.Respond(data, a.withHeader(opts)...)
}

// Error implements [micro.Request].
func (a auditedRequest) Error(code, description string, data []byte, opts ...micro.RespondOpt) error {
	return a.Request.Error(code, description, data, a.withHeader(opts)...)
}

func (a auditedRequest) withHeader(opts []micro.RespondOpt) []micro.RespondOpt {
	if !a.record.Stored() {
		return opts
	}
	return append(opts, micro.WithHeaders(micro.Headers{HeaderAudited: {"yes"}}))
}
