package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

const problemType = "application/problem+json"

// Problem is the response to a failed request, as defined by RFC 9457.
type Problem struct {
	Type      string        `json:"type" format:"uri-reference" doc:"Link to details" example:"/docs#problem-invalid"`
	Title     string        `json:"title" doc:"Short text for the code" example:"Invalid request"`
	Status    int           `json:"status" doc:"HTTP status" example:"422"`
	Detail    string        `json:"detail" doc:"What went wrong with this request" example:"the alert is not valid"`
	Instance  string        `json:"instance" format:"uri-reference" doc:"Path of the request" example:"/api/v1/alerts"`
	Code      fault.Code    `json:"code" doc:"Kind of problem, for programs" example:"invalid"`
	RequestID string        `json:"request_id" doc:"ID of the request in the log of the site"`
	Errors    []fault.Field `json:"errors" doc:"One entry for each invalid field or parameter"`
}

// Error implements error.
func (p *Problem) Error() string { return p.Detail }

// GetStatus implements huma.StatusError.
func (p *Problem) GetStatus() int { return p.Status }

// ContentType implements huma.ContentTypeFilter.
func (p *Problem) ContentType(string) string { return problemType }

// huma creates all errors with these two package variables. The functions depend on the request only, so several
// gateways in one process can share them.
func init() {
	huma.DefaultArrayNullable = false
	huma.NewError = func(status int, msg string, errs ...error) huma.StatusError {
		return problemOf(faultOf(status, msg, errs), "", "")
	}
	huma.NewErrorWithContext = func(ctx huma.Context, status int, msg string, errs ...error) huma.StatusError {
		f := faultOf(status, msg, errs)
		if f.Code == fault.Internal {
			setCause(ctx.Context(), fmt.Errorf("%s: %w", msg, errors.Join(errs...)))
		}
		for name, value := range headersFor(f) {
			ctx.SetHeader(name, value)
		}
		u := ctx.URL()
		return problemOf(f, u.EscapedPath(), function.RequestID(ctx.Context()))
	}
}

// faultOf converts an error of huma. An error that a handler returned is the only element of errs.
func faultOf(status int, msg string, errs []error) *fault.Error {
	for _, err := range errs {
		if f, ok := errors.AsType[*fault.Error](err); ok {
			return f
		}
		if errors.Is(err, context.DeadlineExceeded) {
			return fault.Of(err)
		}
		if errors.Is(err, context.Canceled) {
			return fault.New(fault.Timeout, "the client closed the connection before the response")
		}
	}
	if status >= http.StatusInternalServerError {
		return fault.Of(errors.New(msg))
	}
	f := fault.New(codeOf(status), "%s", msg)
	for _, err := range errs {
		var d huma.ErrorDetailer
		if !errors.As(err, &d) {
			continue
		}
		detail := d.ErrorDetail()
		value := ""
		if detail.Value != nil {
			value = fmt.Sprint(detail.Value)
		}
		_, name, ok := strings.Cut(detail.Location, ".")
		if !ok {
			name = detail.Location
		}
		f.Fields = append(f.Fields, fieldOf(name, value, detail.Message))
	}
	return f
}

// codeOf returns the code of a problem with this HTTP status.
func codeOf(status int) fault.Code {
	for _, c := range fault.Codes() {
		if c.HTTPStatus() == status {
			return c
		}
	}
	return fault.Invalid
}

func fieldOf(name, value, allowed string) fault.Field {
	var fs fault.Fields
	fs.Add(name, value, allowed)
	return fs[0]
}

func problemOf(f *fault.Error, instance, requestID string) *Problem {
	p := &Problem{
		Type: "/docs#problem-" + string(f.Code), Title: f.Code.Title(), Status: f.Code.HTTPStatus(), Detail: f.Message,
		Instance: instance, Code: f.Code, RequestID: requestID, Errors: f.Fields,
	}
	if p.Errors == nil {
		p.Errors = []fault.Field{}
	}
	return p
}

// headersFor returns the additional headers of a problem.
func headersFor(f *fault.Error) map[string]string {
	if f.Code == fault.Unavailable {
		return map[string]string{"Retry-After": "1"}
	}
	return nil
}

// writeProblem writes a problem for a request that huma does not handle. Clients of HEC get their own format.
func writeProblem(w http.ResponseWriter, r *http.Request, f *fault.Error) {
	if isHECPath(r.URL.Path) {
		writeHECError(w, r, f)
		return
	}
	u := url.URL{Path: r.URL.Path, RawPath: r.URL.RawPath}
	body, err := json.Marshal(problemOf(f, u.EscapedPath(), function.RequestID(r.Context())))
	if err != nil { // cannot fail: it contains only strings and numbers
		panic(err)
	}
	for name, value := range headersFor(f) {
		w.Header().Set(name, value)
	}
	w.Header().Set("Content-Type", problemType)
	w.WriteHeader(f.Code.HTTPStatus())
	_, _ = w.Write(append(body, '\n')) // the client may be gone
}
