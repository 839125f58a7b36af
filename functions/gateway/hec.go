package gateway

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// The paths of the HTTP Event Collector (HEC) of Splunk. Each also exists with the suffix hecVersion.
const (
	hecPath       = "/services/collector"
	hecEventPath  = hecPath + "/event"
	hecRawPath    = hecPath + "/raw"
	hecHealthPath = hecPath + "/health"
	hecVersion    = "/1.0"
	// dockerPath is the path to which the log driver of Docker sends. The other common clients use other paths.
	dockerPath = hecEventPath + hecVersion
)

// The codes in a response of HEC.
const (
	hecSuccess              = 0
	hecTokenRequired        = 2
	hecInvalidAuthorization = 3
	hecInvalidToken         = 4
	hecNoData               = 5
	hecInvalidData          = 6
	hecInternalError        = 8
	hecBusy                 = 9
	hecHealthy              = 17
	hecUnhealthy            = 18
	hecHealthInvalidToken   = 21
)

// hecResponse is the body of each response of the HEC routes. Clients know text and code, and ignore the other fields.
// It never has an ackId, so clients do not ask for acknowledgements: success means that the alerts are stored.
type hecResponse struct {
	Text      string `json:"text"`
	Code      int    `json:"code"`
	Rejected  int    `json:"rejected,omitempty"`
	Detail    string `json:"detail,omitempty"`
	RequestID string `json:"request_id,omitempty"`
}

func isHECPath(path string) bool { return path == hecPath || strings.HasPrefix(path, hecPath+"/") }

func (g *gateway) registerHEC(mux *routes, api huma.API) {
	for _, version := range []string{"", hecVersion} {
		for _, path := range []string{hecPath, hecEventPath, hecRawPath} {
			mux.HandleFunc("POST "+path+version, func(w http.ResponseWriter, r *http.Request) {
				g.collect(w, r, path == hecRawPath)
			})
		}
		mux.HandleFunc("GET "+hecHealthPath+version, g.hecHealth)
	}
	// Docker starts a container only if this request, which has no key, gets the status 200.
	mux.HandleFunc("OPTIONS "+dockerPath, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Allow", "OPTIONS, POST")
	})
	documentHEC(api)
}

// collect stores the records of a HEC request. It ignores unknown parameters such as index and channel, because
// clients would drop their records after an error.
//
// A request with some rejected records succeeds, because Docker would send the stored ones again and again. For Docker,
// even a request with only rejected records succeeds: it retries after every error, so a batch of ordinary log lines
// would block the alerts behind it. [senders] logs and counts the rejected records.
func (g *gateway) collect(w http.ResponseWriter, r *http.Request, isRaw bool) {
	in := &rawInput{params: params{values: map[string]string{}}, http: humago.NewContext(nil, r, w)}
	query := r.URL.Query()
	for _, p := range ingestParams() {
		in.values[p.Name] = query.Get(p.Name)
	}
	isDocker := r.URL.Path == dockerPath
	if !isRaw {
		in.convert = func(body io.Reader) io.Reader { return newEventLines(body, isDocker) }
	}
	var report ask.IngestReport
	o, err := g.ingestOptions(in)
	if err == nil {
		report, err = g.ingest(r.Context(), in, o)
	}
	if err != nil {
		f := fault.Of(err)
		if f.Code == fault.Internal && r.Context().Err() == nil {
			setCause(r.Context(), err)
		}
		writeHECError(w, r, f)
		return
	}
	status := http.StatusOK
	response := hecResponse{Text: "Success", Code: hecSuccess, Rejected: report.Rejected, Detail: firstRejection(report)}
	if report.Rejected > 0 && report.Rejected == len(report.Items) && !isDocker {
		status, response.Text, response.Code = http.StatusBadRequest, "Invalid data format", hecInvalidData
	}
	writeHEC(w, r, status, response)
}

// firstRejection returns the line and the reason of the first rejected record, or an empty text.
func firstRejection(report ask.IngestReport) string {
	const maxReason = 1000 // Fluent Bit may read only 4 KiB of a response
	for _, result := range report.Items {
		if result.Outcome == federation.Rejected {
			return "line " + strconv.Itoa(result.Line) + ": " + result.Reason[:min(len(result.Reason), maxReason)]
		}
	}
	return ""
}

// hecHealth reports whether the gateway can accept records. It needs no key. If the request has one, it is checked, so
// that a client such as Vector reports a wrong key when it starts.
func (g *gateway) hecHealth(w http.ResponseWriter, r *http.Request) {
	p, err := g.authenticate(r) // the result is cached
	f := fault.Of(err)
	if f == nil {
		f = checkWebhookScopes(r, p)
	}
	if f == nil && !p.May(access.AlertsRaise) {
		f = fault.New(fault.Forbidden, "%s lacks the scope %s", p.Name, access.AlertsRaise)
	}
	switch {
	case !g.bus.Conn().IsConnected(), f != nil && f.Code != fault.Unauthorized && f.Code != fault.Forbidden:
		writeHEC(w, r, http.StatusServiceUnavailable, hecResponse{Text: "HEC is unhealthy", Code: hecUnhealthy})
	case f != nil && !errors.Is(err, errNoSenderKey):
		writeHEC(w, r, http.StatusBadRequest,
			hecResponse{Text: "Invalid token", Code: hecHealthInvalidToken, Detail: f.Message})
	default:
		writeHEC(w, r, http.StatusOK, hecResponse{Text: "HEC is healthy", Code: hecHealthy})
	}
}

// writeHECError writes an error in the format of HEC. Vector, Fluent Bit and the OpenTelemetry Collector drop their
// records after most statuses from 400 to 499, so each temporary error has the status 503, also the rate limit.
func writeHECError(w http.ResponseWriter, r *http.Request, f *fault.Error) {
	status, text, code := f.Code.HTTPStatus(), "Invalid data format", hecInvalidData
	switch {
	case f == errNoSenderKey:
		text, code = "Token is required", hecTokenRequired
	case f == errSenderScheme, f == errSeveralKeys:
		text, code = "Invalid authorization", hecInvalidAuthorization
	case f.Code == fault.Unauthorized, f.Code == fault.Forbidden:
		status, text, code = http.StatusForbidden, "Invalid token", hecInvalidToken
	case f == errNoRecords:
		text, code = "No data", hecNoData
	case f.Code == fault.Invalid:
		status = http.StatusBadRequest
	case f.Code == fault.NotFound, f.Code == fault.NotAllowed:
		text, code = f.Code.Title(), status
	case f.Code == fault.TooMany, f.Code == fault.Unavailable, f.Code == fault.Timeout:
		status, text, code = http.StatusServiceUnavailable, "Server is busy", hecBusy
	case f.Code == fault.Internal:
		text, code = "Internal server error", hecInternalError
	}
	writeHEC(w, r, status, hecResponse{Text: text, Code: code, Detail: f.Error()})
}

func writeHEC(w http.ResponseWriter, r *http.Request, status int, response hecResponse) {
	if response.Detail != "" {
		response.RequestID = function.RequestID(r.Context())
	}
	if status == http.StatusServiceUnavailable && w.Header().Get("Retry-After") == "" {
		w.Header().Set("Retry-After", "1")
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(response) // the client may be gone
}

// documentHEC adds the HEC routes to the OpenAPI document. Huma does not handle them, because their errors are no
// problems as defined by RFC 9457.
func documentHEC(api huma.API) {
	schema := &huma.Schema{Type: huma.TypeObject, Required: []string{"text", "code"}, Properties: map[string]*huma.Schema{
		"text":       {Type: huma.TypeString, Description: "Short text for the code"},
		"code":       {Type: huma.TypeInteger, Description: "Status code of HEC"},
		"rejected":   {Type: huma.TypeInteger, Description: "Number of rejected records, if there are any"},
		"detail":     {Type: huma.TypeString, Description: "What went wrong, or why the first record was rejected"},
		"request_id": {Type: huma.TypeString, Description: "ID of the request in the log of the site"},
	}}
	add := func(op huma.Operation, responses map[int]string) {
		op.Responses = map[string]*huma.Response{}
		for status, description := range responses {
			op.Responses[strconv.Itoa(status)] = &huma.Response{
				Description: description, Content: map[string]*huma.MediaType{"application/json": {Schema: schema}},
			}
		}
		api.OpenAPI().AddOperation(&op)
	}
	responses := map[int]string{
		http.StatusOK:                    "Code 0: the alerts are stored. rejected counts the invalid records",
		http.StatusBadRequest:            "Code 5: no records. Code 6: the body is damaged, or all records are rejected",
		http.StatusUnauthorized:          "Code 2: no key. Code 3: an unknown scheme, or several credentials",
		http.StatusForbidden:             "Code 4: the key is not valid, or has the wrong scopes",
		http.StatusRequestEntityTooLarge: "Code 6: the body exceeds a limit, and nothing is stored",
		http.StatusUnsupportedMediaType:  "Code 6: the compression is not gzip",
		http.StatusInternalServerError:   "Code 8: internal error. If it concerns one record, that is rejected instead",
		http.StatusServiceUnavailable:    "Code 9: the site is busy, or the key exceeds its rate. Send the request again",
	}
	const ignored = " Further parameters, such as index and channel, are ignored."
	alert := map[string]any{"title": "Beacon to a known C2 host", "severity": "high", "source": "siem"}

	op := operation(http.MethodPost, hecEventPath, "collect-events", tagAlerts, "Send events as to Splunk",
		"Accepts JSON objects that follow each other, as the HTTP Event Collector (HEC) of Splunk does. The field event of "+
			"each object contains a record. "+hecPath+" does the same, and so do both paths with the suffix /1.0. At "+
			dockerPath+", which Docker uses, the status is 200 even if all records are rejected."+ignored)
	op.Parameters = ingestParams()
	add(op, responses)
	documentRecords(api, op, &huma.Schema{Description: "Events of HEC"},
		map[string]*huma.Example{"event": {Summary: "One event", Value: map[string]any{"event": alert}}})

	op = operation(http.MethodPost, hecRawPath, "collect-raw", tagAlerts, "Send raw records as to Splunk",
		"Accepts the same body as "+ingestPath+", and responds as the HTTP Event Collector (HEC) of Splunk does. The "+
			"path also exists with the suffix /1.0."+ignored)
	op.Parameters = ingestParams()
	add(op, responses)
	documentRecords(api, op, &huma.Schema{Description: "Records in a format of the manual"},
		map[string]*huma.Example{"record": {Summary: "One record", Value: alert}})

	add(operation(http.MethodGet, hecHealthPath, "get-collector-health", tagState, "Check the health as at Splunk",
		"Is the health check for clients of the HTTP Event Collector (HEC) of Splunk. It needs no key, but checks a key "+
			"that the request has. The path also exists with the suffix /1.0."), map[int]string{
		http.StatusOK:                 "Code 17: the gateway is connected to NATS",
		http.StatusBadRequest:         "Code 21: the key cannot send records",
		http.StatusServiceUnavailable: "Code 18: the gateway is not connected to NATS, or cannot check the key",
	})
}
