package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/internal/source/raisebatch"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	ingestPath     = "/api/v1/ingest"
	alertBatchPath = alertsPath + "/batch"
)

// Limits of a request with sensor records.
const (
	// MaxIngest is the maximum size of the body in bytes. It applies to the compressed and to the decompressed body.
	MaxIngest = 64 << 20
	// MaxIngestRecords is the maximum number of records.
	MaxIngestRecords = 20_000
)

const (
	// maxDetails is the maximum total size in bytes of the reasons and warnings in a response.
	maxDetails = 2 << 20
	// ingestTimeout is the maximum time for a request with sensor records, from reading its body to the response.
	ingestTimeout = 5 * time.Minute
)

var errNoRecords = fault.New(fault.Malformed, "the body has no records")

// hasRecords reports whether the requests for a path contain sensor records, for which the limits above apply.
func hasRecords(path string) bool {
	return path == ingestPath || path == alertBatchPath || isHECPath(path)
}

// rawInput is the input of an operation whose handler reads the body itself.
type rawInput struct {
	params
	http huma.Context
	// convert returns the sensor records in a body. If it is nil, the body consists of the records.
	convert func(body io.Reader) io.Reader
}

// Resolve implements huma.Resolver.
func (in *rawInput) Resolve(ctx huma.Context) []error {
	in.http = ctx
	return in.params.Resolve(ctx)
}

func (g *gateway) registerIngest(api huma.API) {
	op := operation(http.MethodPost, ingestPath, "ingest", tagAlerts, "Send records of sensors",
		"Accepts what auroramesh ingest accepts: one record, a list, or one record per line, in each format of the manual, "+
			"also compressed with gzip. The response has one result per record. A webhook can send its records here directly. "+
			"The status is 200 also for an empty list, and 422 if all records are rejected.",
		http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType)
	op.Parameters = ingestParams()
	huma.Register(api, op, func(ctx context.Context, in *rawInput) (*answer[ask.IngestReport], error) {
		o, err := g.ingestOptions(in)
		if err != nil {
			return nil, err
		}
		report, err := g.ingest(ctx, in, o)
		if err == nil && report.Rejected > 0 && report.Rejected == len(report.Items) {
			err = rejection(report) // senders of webhooks look only at the status
		}
		return reply(report, err)
	})
	documentRecords(api, op, &huma.Schema{Description: "Records in JSON, CSV, CEF, LEEF or another format of the manual"},
		map[string]*huma.Example{"suricata": {Summary: "An alert of Suricata", Value: map[string]any{
			"event_type": "alert", "timestamp": "2026-01-31T12:00:00Z", "src_ip": "10.1.2.3", "dest_ip": "203.0.113.7",
			"alert": map[string]any{"signature": "ET MALWARE Beacon", "severity": 1, "signature_id": 2027865},
		}}})

	op = operation(http.MethodPost, alertBatchPath, "raise-alerts", tagAlerts, "Raise several alerts",
		"Does the same as raising each alert with a request of its own, but faster. Accepts a list of alerts, or one alert "+
			"per line, also compressed with gzip. The response has one result per alert, even if all are rejected.",
		http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnsupportedMediaType)
	huma.Register(api, op, func(ctx context.Context, in *rawInput) (*answer[ask.IngestReport], error) {
		return reply(g.ingest(ctx, in, sensor.Options{Format: sensor.Native}))
	})
	newAlert := api.OpenAPI().Components.Schemas.SchemaFromRef("#/components/schemas/NewAlert")
	if newAlert == nil {
		panic("the schema NewAlert is not registered") // every test finds this
	}
	documentRecords(api, op, &huma.Schema{Type: huma.TypeArray, Items: &huma.Schema{Ref: "#/components/schemas/NewAlert"}},
		map[string]*huma.Example{"two": {Summary: "Two alerts", Value: []map[string]any{
			{"title": "Beacon to a known C2 host", "severity": "high", "source": "siem", "iocs": []string{"203.0.113.7"}},
			{"title": "Disk is full", "severity": "low", "source": "monitoring", "affected_assets": []string{"srv-2"}},
		}}})
}

// ingestParams returns the parameters that [gateway.ingestOptions] reads.
func ingestParams() []*huma.Param {
	return []*huma.Param{
		{
			Name: "format", In: "query", Description: "Format of the records. By default, it is detected for each record",
			Schema: &huma.Schema{Type: huma.TypeString, MinLength: new(1), MaxLength: new(64), Default: string(sensor.Auto)},
		},
		{
			Name: "home_net", In: "query",
			Description: "Public networks of the site, separated by commas. Their addresses are " +
				"assets and not IOCs", Schema: &huma.Schema{Type: huma.TypeString, MinLength: new(1)},
		},
		{
			Name: "home_domain", In: "query",
			Description: "Domains of the site, separated by commas. Their hosts are assets, and their URLs and email " +
				"addresses are no IOCs", Schema: &huma.Schema{Type: huma.TypeString, MinLength: new(1)},
		},
		inQuery("timezone", "Time zone of times without one, such as Europe/Berlin. The default is UTC", textOf(64)),
	}
}

// documentRecords adds the body with sensor records to the OpenAPI document.
func documentRecords(api huma.API, op huma.Operation, schema *huma.Schema, examples map[string]*huma.Example) {
	registered(api, op.Method, op.Path).RequestBody = &huma.RequestBody{
		Required: true,
		Description: "At most " + strconv.Itoa(MaxIngest) + " bytes after decompression, and " +
			strconv.Itoa(MaxIngestRecords) +
			" records. The Content-Type does not matter.",
		Content: map[string]*huma.MediaType{"application/json": {Schema: schema, Examples: examples}},
	}
}

// ingestOptions returns the options for reading the sensor records of a request.
func (g *gateway) ingestOptions(in *rawInput) (sensor.Options, error) {
	o := sensor.Options{Format: sensor.Format(in.text("format"))}
	o.Mappings, _ = g.mappings.Read() // /health reports the invalid ones
	var wrong fault.Fields
	if err := o.CheckFormat(); err != nil {
		wrong.Add("format", string(o.Format), sensor.FormatNames(o.Mappings...))
	}
	for network := range strings.SplitSeq(in.text("home_net"), ",") {
		if network == "" {
			continue
		}
		p, err := netip.ParsePrefix(strings.TrimSpace(network))
		if err != nil {
			wrong.Add("home_net", network, "networks such as 203.0.113.0/24, separated by commas")
			continue
		}
		o.Home = append(o.Home, p.Masked())
	}
	for domain := range strings.SplitSeq(g.Home+","+in.text("home_domain"), ",") {
		if domain != "" && !o.AddHome(domain) {
			wrong.Add("home_domain", domain, "domains such as example.com, separated by commas")
		}
	}
	if name := in.text("timezone"); name != "" {
		var err error
		if o.Zone, err = time.LoadLocation(name); err != nil {
			wrong.Add("timezone", name, "a time zone such as Europe/Berlin")
		}
	}
	return o, wrong.Err("the request is not valid")
}

// ingest stores the sensor records of a request. It first reads the whole body, so that nothing is stored if the body
// exceeds a limit.
func (g *gateway) ingest(ctx context.Context, in *rawInput, o sensor.Options) (ask.IngestReport, error) {
	if encoding := in.http.Header("Content-Encoding"); encoding != "" && !isGzip(encoding) && encoding != "identity" {
		var wrong fault.Fields
		wrong.Add("Content-Encoding", encoding, "gzip, or an uncompressed body")
		return ask.IngestReport{}, &fault.Error{Code: fault.Unsupported, Message: "unsupported body format", Fields: wrong}
	}
	state, ok := ctx.Value(requestStateKey{}).(*requestState)
	if !ok {
		return ask.IngestReport{}, errors.New("the request has no state")
	}
	deadline := time.Now().Add(ingestTimeout)
	control := http.NewResponseController(state)
	if err := errors.Join(control.SetReadDeadline(deadline), control.SetWriteDeadline(deadline)); err != nil {
		return ask.IngestReport{}, fmt.Errorf("setting the deadline of a request: %w", err)
	}
	memory := reservation{pool: g.bodies}
	defer memory.release()
	records, err := loadRecords(ctx, in, o, &memory)
	if err != nil {
		return ask.IngestReport{}, err
	}
	decoding := reservation{pool: g.decoding}
	defer decoding.release()
	if err := decoding.add(ctx, memoryToConvert(records)); err != nil {
		return ask.IngestReport{}, err
	}
	state.callDeadline = time.Now().Add(CallTimeout)
	return g.raiseRecords(ctx, records)
}

// loadRecords reads a body into memory and checks its limits. If it returns an error, no record may be stored.
func loadRecords(ctx context.Context, in *rawInput, o sensor.Options, memory *reservation) (*sensor.Loaded, error) {
	r := in.http
	errTooLarge := fault.New(fault.TooLarge,
		"the body exceeds the limit of %d bytes: send the records in several requests", MaxIngest)
	// Many clients read no response until they have sent the whole body. The result is a read error, if any.
	discardRest := func() error {
		memory.release()
		_, err := io.Copy(io.Discard, r.BodyReader())
		return err
	}
	if size, err := strconv.ParseInt(r.Header("Content-Length"), 10, 64); err == nil && size > MaxIngest {
		if r.Header("Expect") == "" { // otherwise the client has sent nothing yet
			_ = discardRest() // it fails at the limit
		}
		return nil, errTooLarge
	}
	reserve := func(bytes int) error { return memory.add(ctx, bytes) }
	if err := reserve(readerMemory); err != nil {
		_ = discardRest() // the first error counts
		return nil, err
	}
	o.MaxBytes = MaxIngest
	body := r.BodyReader()
	if in.convert != nil {
		body = in.convert(body)
	}
	records, err := sensor.Load(ctx, body, o, MaxIngestRecords, reserve)
	if err == nil && records.Records <= MaxIngestRecords {
		return records, nil
	}
	var over *http.MaxBytesError
	switch rest := discardRest(); {
	case errors.As(rest, &over), errors.As(err, &over), fault.Is(err, fault.TooLarge):
		return nil, errTooLarge
	case err == nil:
		return nil, fault.New(fault.TooLarge, "the body exceeds the limit of %d records: send them in several requests",
			MaxIngestRecords)
	case fault.Is(err, fault.Unavailable), fault.Is(err, fault.Unsupported), errors.Is(err, errNoEvents):
		return nil, err
	}
	return nil, fault.New(fault.Malformed, "the body is incomplete or damaged")
}

// raiseRecords converts the records and stores their alerts batch by batch. It sends one batch at a time, so that
// several records of the same finding are stored in their order.
func (g *gateway) raiseRecords(ctx context.Context, records *sensor.Loaded) (ask.IngestReport, error) {
	l := resultList{results: make([]ask.IngestResult, 0, records.Records+1)}
	defer l.count(ctx) // also after an error, because the earlier batches are stored
	var batch recordBatch
	flush := func() error {
		if len(batch.requests) == 0 {
			return nil
		}
		raised, err := g.raiseAll(ctx, batch.requests)
		for i, one := range raised {
			if raisebatch.IsTemporary(one.Problem) { // the record is not rejected: the sender must send it again
				err = one.Problem
				continue
			}
			l.setRaised(ctx, batch.indexes[i], one)
		}
		if f := fault.Of(err); f != nil && f.Code != fault.Internal {
			return fault.New(f.Code, "%s; %d of %d records are already stored: send all records again; "+
				"the site recognises stored records that have an ID or a time, and counts other stored records twice",
				f.Message, batch.indexes[0], records.Records)
		}
		batch = recordBatch{}
		return err
	}
	for rec, err := range records.Read(ctx) {
		switch {
		case fault.Is(err, fault.Invalid): // the rest of the body cannot be read
			rec.Refused = err
		case err != nil:
			return ask.IngestReport{}, err
		}
		if l.add(rec); rec.Alert == nil {
			continue
		}
		data, err := federation.Marshal(newRaiseRequest(ctx, *rec.Alert))
		if err != nil {
			return ask.IngestReport{}, fmt.Errorf("encoding an alert: %w", err)
		}
		if len(batch.requests) == ask.MaxRaiseBatch || batch.size+len(data) > ask.MaxRaiseBatchBytes {
			if err := flush(); err != nil {
				return ask.IngestReport{}, err
			}
		}
		batch.requests, batch.indexes = append(batch.requests, data), append(batch.indexes, len(l.results)-1)
		batch.size += len(data)
	}
	if records.IsEmptyPage {
		return ask.IngestReport{Items: []ask.IngestResult{}}, nil
	}
	if len(l.results) == 0 {
		return ask.IngestReport{}, errNoRecords
	}
	err := flush()
	return l.report(), err
}

// recordBatch contains the alerts of sensor records that are stored together.
type recordBatch struct {
	requests [][]byte // each is an [ask.RaiseRequest] as JSON
	indexes  []int    // of their results in the [resultList]
	size     int      // of all requests in bytes
}

// resultList contains one result per sensor record of a request.
type resultList struct {
	results []ask.IngestResult
	details int // the size of all reasons and warnings in bytes
	// kept has the last rejected records, the number of records with a warning, and the sensor.
	kept federation.SourceReport
}

// add adds the result of converting a record.
func (l *resultList) add(rec sensor.Record) {
	result := ask.IngestResult{Line: rec.Line, Outcome: federation.Rejected}
	switch {
	case rec.Refused != nil:
		result.Reason = l.reason(rec.Refused.Error())
		l.keep(rec.Line, rec.Refused, rec.Text)
	case rec.Skipped != "":
		result.Outcome, result.Reason = federation.Skipped, l.reason(rec.Skipped)
	case len(rec.Alert.IOCs.Unreadable) > 0 || rec.Unresolved != "" || rec.Warning != "":
		l.kept.Activity.Warnings++
		result.Warnings = iocWarnings(rec.Alert.IOCs.Unreadable)
		if rec.Warning != "" {
			result.Warnings = append(result.Warnings, fault.Field{Name: "record", Allowed: rec.Warning})
		}
		if rec.Unresolved != "" {
			result.Warnings = append(result.Warnings, fault.Field{
				Name: "marking", Value: rec.Unresolved,
				Allowed: "a label of TLP; an unknown marking counts as amber+strict, so the alert stays at this site",
			})
		}
		for _, w := range result.Warnings {
			l.details += len(w.String())
		}
		if l.details > maxDetails {
			result.Warnings = omittedWarnings
		}
	}
	if rec.Alert != nil && rec.Refused == nil {
		l.kept.Activity.LastSensor = rec.Alert.Source
	}
	l.results = append(l.results, result)
}

// keep notes a rejected record for the list of the sources.
func (l *resultList) keep(line int, reason error, text string) {
	l.kept.Keep(federation.RejectedRecord{Where: "line " + strconv.Itoa(line), Reason: reason.Error(), Text: text})
}

// detailsOmitted replaces reasons and warnings after [maxDetails].
const detailsOmitted = "send fewer records for details"

var omittedWarnings = []fault.Field{{Name: "iocs", Allowed: detailsOmitted}}

// reason returns the text for the reason of a result.
func (l *resultList) reason(text string) string {
	if l.details += len(text); l.details > maxDetails && len(text) > len(detailsOmitted) {
		return detailsOmitted
	}
	return text
}

// setRaised sets the result with index i after its alert was raised.
func (l *resultList) setRaised(ctx context.Context, i int, raised ask.RaiseResult) {
	result := &l.results[i]
	if raised.Problem != nil {
		result.Reason = l.reason(raised.Problem.Error())
		l.keep(result.Line, raised.Problem, "")
		return
	}
	result.Outcome, result.AlertID = raised.Outcome, visibleAlertID(ctx, raised)
	if raised.Outcome == federation.Skipped {
		result.Reason = "needs no action"
	}
}

// count counts the records for their sender. It omits those whose alert was not raised, which have no reason yet.
func (l *resultList) count(ctx context.Context) {
	if s, ok := ctx.Value(requestStateKey{}).(*requestState); ok {
		s.records.kept = l.kept
	}
	for _, result := range l.results {
		if result.Outcome != federation.Rejected || result.Reason != "" {
			countRecord(ctx, result.Outcome, result.Line)
		}
	}
}

// report returns the response with the results of all sensor records.
func (l *resultList) report() ask.IngestReport {
	var report ask.IngestReport
	for _, result := range l.results {
		report.Add(result)
	}
	return report
}

// rejection returns the error for a request in which all sensor records were rejected.
func rejection(report ask.IngestReport) error {
	var wrong fault.Fields
	for _, result := range report.Items[:min(len(report.Items), maxFieldErrors)] {
		wrong.Add("line "+strconv.Itoa(result.Line), "", result.Reason)
	}
	return wrong.Err(fmt.Sprintf("none of the %d records was accepted", len(report.Items)))
}

// ingestDocs documents the schemas of the responses.
func ingestDocs() map[string]schemaDocs {
	return map[string]schemaDocs{
		"IngestReport": {
			"new":         doc("Records that created an alert", atLeast(0)),
			"occurrences": doc("Records of existing alerts", atLeast(0)),
			"known":       doc("Records that had arrived before", atLeast(0)),
			"skipped":     doc("Records that are no alerts, or need no action", atLeast(0)),
			"rejected":    doc("Records that are not valid", atLeast(0)), "items": doc("One result per record, in their order"),
		},
		"IngestResult": {
			"line": doc("Line on which the record begins", atLeast(1)),
			"outcome": doc("What the site did with the record", oneOf([]federation.Outcome{
				federation.Created, federation.Occurred, federation.KnownAgain, federation.Skipped, federation.Rejected,
			})),
			"alert_id": doc("ID of the alert to which the record belongs"),
			"reason":   doc("Why the record was skipped or rejected"),
			"warnings": doc("Input that is not part of the alert, or an unknown marking; absent if there is none"),
		},
	}
}
