package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/traceparent"
	"github.com/auroramesh/auroramesh/internal/source/raisebatch"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	alertsPath = "/api/v1/alerts"
	alertPath  = "/api/v1/alerts/{id}"

	alertDeliveriesPath  = alertPath + "/deliveries"
	alertOccurrencesPath = alertPath + "/occurrences"
	alertAssetsPath      = alertPath + "/assets"
)

// raisedAlert is the response body for a raised alert: the stored alert, the outcome, and warnings about input that was
// ignored. The name of the type is also the name of the schema in the API description.
type raisedAlert struct {
	federation.Alert
	Outcome  federation.Outcome `json:"outcome"`
	Warnings []fault.Field      `json:"warnings,omitempty"`
}

type alertOutput struct {
	ETag string `header:"ETag"`
	Body federation.Alert
}

// etagOf returns the ETag of an alert, which is the time of its last change.
func etagOf(a federation.Alert) string { return strconv.Quote(a.UpdatedAt.Format(time.RFC3339Nano)) }

// readAt returns the time in an If-Match header, or nil if the header does not restrict the request.
func readAt(ifMatch string) (*time.Time, error) {
	if ifMatch == "" || ifMatch == "*" {
		return nil, nil //nolint:nilnil // no restriction is no error
	}
	at, err := time.Parse(time.RFC3339Nano, strings.Trim(strings.TrimPrefix(ifMatch, "W/"), `"`))
	if err != nil {
		return nil, badfield.Error("the request is not valid", "If-Match", ifMatch, "the ETag of the alert")
	}
	return &at, nil
}

type raiseOutput struct {
	Status   int
	Location string `header:"Location" doc:"Path of the alert"`
	Body     encoded[raisedAlert]
}

func (g *gateway) registerAlerts(api huma.API) {
	g.registerAlertList(api)

	op := operation(http.MethodPost, alertsPath, "raise-alert", tagAlerts, "Raise an alert",
		"Stores a record of a sensor. It creates an alert, which is shared with the peers if its severity and TLP "+
			"label pass the sharing gates. A record that belongs to an existing alert is counted there: the response has "+
			"the status 200 and contains that alert. outcome says what happened.")
	op.DefaultStatus = http.StatusCreated
	registerBody(api, op, func(ctx context.Context, in *body[federation.NewAlert]) (*raiseOutput, error) {
		return g.raise(ctx, in.Value)
	}, alertExamples())
	documented := registered(api, op.Method, op.Path)
	documented.Responses["201"].Description = "The alert was stored"
	duplicate := *documented.Responses["201"]
	duplicate.Description = "The record belongs to an existing alert, which is the body, or has arrived before"
	documented.Responses["200"] = &duplicate
	documented.Responses["204"] = &huma.Response{Description: "The record needs no action and belongs to no open alert"}

	op = operation(http.MethodGet, alertPath, "get-alert", tagAlerts, "Show an alert", "Returns one alert.",
		http.StatusNotFound)
	registerTyped(api, op, alertInPath, func(ctx context.Context, id ask.AlertID) (*alertOutput, error) {
		alert, err := callValid(ctx, g, ask.GetAlert, id)
		if err != nil {
			return nil, err
		}
		return &alertOutput{ETag: etagOf(alert), Body: alert}, nil
	})
	registered(api, op.Method, op.Path).Responses["200"].Headers["ETag"].Description =
		"Changes with the alert, but not with a record that only repeats what it says"

	op = operation(http.MethodGet, alertOccurrencesPath, "list-alert-occurrences", tagAlerts,
		"List the records of an alert",
		"Returns the last 100 records that belong to an alert, newest first. Of an alert from a peer, only the first one is "+
			"stored at this site.", http.StatusNotFound)
	registerTyped(api, op, alertInPath,
		func(ctx context.Context, id ask.AlertID) (*answer[ask.List[federation.Occurrence]], error) {
			return replyList(callValid(ctx, g, ask.Occurrences, id))
		})

	op = operation(http.MethodGet, alertAssetsPath, "list-alert-assets", tagAlerts, "List the assets of an alert",
		"Returns a page of the affected assets with the times of their first and last record. The alert itself lists at most "+
			strconv.Itoa(federation.MaxAssets)+".", http.StatusNotFound)
	op.Parameters = slices.Concat(alertInPath.params(), listParams())
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[ask.List[federation.AffectedAsset]], error) {
		q := ask.AssetsQuery{AlertID: ask.AlertID{ID: in.text("id")}, Page: in.listPage()}
		return replyList(callValid(ctx, g, ask.AlertAssets, q))
	})

	op = operation(http.MethodGet, alertDeliveriesPath, "list-alert-deliveries", tagAlerts,
		"Show the deliveries of an alert",
		"Returns the delivery state for each peer of an alert that was raised at this site. The list is empty for an alert "+
			"from a peer, because its origin delivers it.", http.StatusNotFound)
	forward(g, api, op, ask.AlertDeliveries, alertInPath)

	op = operation(http.MethodPatch, alertPath, "update-alert", tagAlerts, "Change an alert",
		"Changes the status of an alert, edits it, or retracts it. Absent fields keep their values. A change to an alert "+
			"that was raised at this site creates a new version, which is sent to every peer that has the alert; the "+
			"status at each peer stays independent. Of an alert from a peer, only the status can change, and only at "+
			"this site.", http.StatusNotFound, http.StatusConflict)
	op.Parameters = append(alertInPath.params(), &huma.Param{
		Name: "If-Match", In: "header",
		Description: "Apply the change only if the alert still has this ETag. Otherwise the " +
			"response has the status 409. A new record changes the ETag only if it adds information, such as an asset",
		Schema: &huma.Schema{Type: huma.TypeString, MinLength: new(1)},
	})
	registerBody(api, op, func(ctx context.Context, in *body[federation.AlertPatch]) (*answer[federation.Alert], error) {
		read, err := readAt(in.text("If-Match"))
		if err != nil {
			return nil, err
		}
		update := ask.AlertUpdate{ID: in.text("id"), Patch: in.Value, ReadAt: read}
		return reply(callValid(ctx, g, ask.UpdateAlert, update))
	}, map[string]*huma.Example{
		"triage": {Summary: "Start an investigation", Value: federation.AlertPatch{Status: federation.Investigating}},
		"duplicate": {Summary: "Close an alert as a duplicate", Value: federation.AlertPatch{
			Status: federation.Resolved, Duplicate: true, Reason: "the EDR reported the same beacon",
		}},
		"edit": {Summary: "Raise the severity", Value: federation.AlertPatch{
			Severity: federation.Critical, Description: new("The host answers to a second C2 address."),
		}},
		"retraction": {Summary: "Retract an alert that was raised by mistake", Value: federation.AlertPatch{
			Status: federation.FalsePositive, Retraction: "a test of the sensor",
		}},
	})
}

var alertInPath bindings[ask.AlertID] = func(a *ask.AlertID) []binding {
	return []binding{bind(&a.ID, inPath("id", "ID of the alert at this site", textOf(federation.MaxAlertID)))}
}

// raise sends a new alert to the function alertintake, in one batch with the alerts of concurrent requests. It returns
// the response for the client.
func (g *gateway) raise(ctx context.Context, n federation.NewAlert) (*raiseOutput, error) {
	request := newRaiseRequest(ctx, n)
	state, inRequest := ctx.Value(requestStateKey{}).(*requestState)
	if inRequest && state.principal.ID != "" {
		e := g.newAuditEntry(state.request, state.principal)
		request.Audit = &e
	}
	data, err := federation.Marshal(request)
	if err != nil {
		return nil, fmt.Errorf("encoding an alert: %w", err)
	}
	callCtx, cancel := withCallTimeout(ctx)
	defer cancel()
	result, err := g.newAlerts.do(callCtx, data)
	switch {
	case err != nil:
		return nil, err
	case raisebatch.IsTemporary(result.Problem):
		return nil, result.Problem
	case result.Problem != nil:
		countRecord(ctx, federation.Rejected, 1)
		return nil, result.Problem
	case inRequest:
		state.audited = request.Audit != nil
	}
	countRecord(ctx, result.Outcome, 1)
	if inRequest {
		state.records.kept.Activity.LastSensor = n.Source
	}
	if result.ID == "" {
		return &raiseOutput{Status: http.StatusNoContent}, nil
	}
	result.ID = visibleAlertID(ctx, result)
	if mayOnlyRaise(ctx) { // even a new alert can contain the records of other requests
		if result.Alert, err = federation.Marshal(n.Alert(result.ID, g.now())); err != nil {
			return nil, fmt.Errorf("encoding an alert: %w", err)
		}
	}
	if result.Alert == nil { // too large for a reply with several alerts
		alert, err := callEncoded(ctx, g, ask.GetAlert, ask.AlertID{ID: result.ID})
		if err != nil {
			return nil, err
		}
		result.Alert = alert.RawMessage
	}
	output := &raiseOutput{Status: http.StatusOK}
	if result.Created {
		output.Status = http.StatusCreated
	}
	if result.ID != "" {
		output.Location = alertsPath + "/" + url.PathEscape(result.ID)
	}
	output.Body.RawMessage, err = withOutcome(result.Alert, result.Outcome,
		iocWarnings(n.IOCs.Unreadable, result.Unreadable))
	return output, err
}

// newRaiseRequest returns the request that raises an alert for the principal of ctx.
func newRaiseRequest(ctx context.Context, n federation.NewAlert) ask.RaiseRequest {
	request := ask.RaiseRequest{Alert: n, Trace: traceparent.Parent(ctx)}
	if p, _ := access.PrincipalOf(ctx); !p.May(access.AlertsWrite) {
		request.Sender = p.ID
		if p.IsKeyless() {
			request.Sender = federation.KeylessSender
		}
	}
	return request
}

// mayOnlyRaise reports whether the principal of ctx must learn nothing about stored alerts.
func mayOnlyRaise(ctx context.Context) bool {
	p, _ := access.PrincipalOf(ctx)
	return !p.May(access.AlertsWrite) && !p.May(access.AlertsRead)
}

// visibleAlertID returns the ID of the alert of a record, or "" if the principal of ctx must not learn it.
func visibleAlertID(ctx context.Context, result ask.RaiseResult) string {
	if mayOnlyRaise(ctx) && !result.Created {
		return ""
	}
	return result.ID
}

// withOutcome adds the outcome and the warnings to an alert. It returns a [raisedAlert] as JSON.
func withOutcome(alert json.RawMessage, outcome federation.Outcome, warnings []fault.Field) (json.RawMessage, error) {
	data, err := json.Marshal(struct {
		Outcome  federation.Outcome `json:"outcome"`
		Warnings []fault.Field      `json:"warnings,omitempty"`
	}{outcome, warnings})
	if err != nil {
		return nil, fmt.Errorf("encoding the result of a new alert: %w", err)
	}
	return slices.Concat(bytes.TrimSuffix(alert, []byte("}")), []byte(","), data[1:]), nil
}

// raiseAll sends a batch of new alerts to the function alertintake and returns one result per alert. Each element of
// requests is an [ask.RaiseRequest] as JSON.
func (g *gateway) raiseAll(ctx context.Context, requests [][]byte) ([]ask.RaiseResult, error) {
	ctx, cancel := context.WithTimeout(ctx, CallTimeout)
	defer cancel()
	return raisebatch.Send(ctx, g.bus, requests)
}

// iocWarnings returns a warning for each IOC that cannot be parsed. After [maxFieldErrors] warnings, one more warning
// contains the number of the remaining IOCs.
func iocWarnings(unreadable ...[]string) []fault.Field {
	var fs fault.Fields
	more := 0
	for _, values := range unreadable {
		for _, v := range values {
			if len(fs) == maxFieldErrors {
				more++
				continue
			}
			fs.Add("iocs", v, federation.IOCAllowed(v))
		}
	}
	if more > 0 {
		fs.Add("iocs", "and "+strconv.Itoa(more)+" more", federation.IOCForm)
	}
	return fs
}

// alertExamples returns examples of new alerts with the three accepted forms of IOCs.
func alertExamples() map[string]*huma.Example {
	example := func(summary string, iocs any, more map[string]any) *huma.Example {
		value := map[string]any{
			"title": "Beacon to a known C2 host", "severity": "high", "source": "suricata", "iocs": iocs,
		}
		maps.Copy(value, more)
		return &huma.Example{Summary: summary, Value: value}
	}
	return map[string]*huma.Example{
		"strings": example("IOCs as a list of strings", []string{"203.0.113.7", "c2[.]evil[.]example"}, nil),
		"typed": example("All fields, with IOCs as a list of objects",
			[]map[string]string{{"type": "ip", "value": "203.0.113.7"}}, map[string]any{
				"description": "Regular connections of 60 s with little jitter.", "tlp": "amber", "asset_type": "workstation",
				"affected_assets": []string{"ws-017"}, "mitre_techniques": []string{"T1071.001"},
				"raw_log":     map[string]any{"event_type": "alert", "signature_id": 2027865},
				"observed_at": "2026-01-31T12:00:00Z",
			}),
		"by-type": example("IOCs as an object with a key for each type",
			map[string]any{"domain": []string{"c2.evil.example"}, "ip": "203.0.113.7"}, nil),
	}
}
