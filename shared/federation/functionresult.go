package federation

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Limits of the result of an own function. Texts are measured in characters.
const (
	MaxResultBytes  = 512 << 10
	MaxResultFields = 50
	MaxFieldValue   = 500
	MaxVerdicts     = MaxIOCs
	MaxResultLinks  = 20
	MaxResultReport = 65_536
	MaxResultAlerts = 500
	MaxResultCursor = 4096
)

// VerdictLevel is the judgement of an own function about a value.
type VerdictLevel string

// The levels of verdicts.
const (
	VerdictInfo       VerdictLevel = "info"
	VerdictSafe       VerdictLevel = "safe"
	VerdictSuspicious VerdictLevel = "suspicious"
	VerdictMalicious  VerdictLevel = "malicious"
)

// VerdictLevels returns all levels, worst last.
func VerdictLevels() []VerdictLevel {
	return []VerdictLevel{VerdictInfo, VerdictSafe, VerdictSuspicious, VerdictMalicious}
}

// Verdict is what an own function says about a value, such as an IOC.
type Verdict struct {
	Value string       `json:"value"`
	Level VerdictLevel `json:"level"`
	Text  string       `json:"text,omitempty"`
	// Function is set by the site in [Alert.Verdicts].
	Function string `json:"function,omitempty"`
}

// ResultLink is a link to a page about an alert, such as a ticket.
type ResultLink struct {
	Title string `json:"title,omitempty"`
	URL   string `json:"url"` // http or https
}

// ResultFields are named texts. In JSON, a value may also be a number or a boolean. A null value is no field.
type ResultFields map[string]string

// UnmarshalJSON implements json.Unmarshaler.
func (f *ResultFields) UnmarshalJSON(data []byte) error {
	var wrong fault.Fields
	var values map[string]json.RawMessage
	if err := json.Unmarshal(data, &values); err != nil {
		wrong.Add("fields", string(data), "an object with a text for each name")
	}
	*f = make(ResultFields, len(values))
	for _, name := range first(slices.Sorted(maps.Keys(values)), MaxResultFields+1) {
		switch value := values[name]; value[0] {
		case 'n':
		case '{', '[':
			wrong.Add("fields."+name, string(value), "a text, a number or a boolean")
		case '"':
			var text string
			if err := json.Unmarshal(value, &text); err != nil {
				return err
			}
			(*f)[name] = text
		default:
			(*f)[name] = string(value)
		}
	}
	return wrong.Err(invalidResult)
}

// FunctionResult is the answer of an own function. All fields are optional.
type FunctionResult struct {
	Fields   ResultFields `json:"fields,omitempty"`
	Verdicts []Verdict    `json:"verdicts,omitempty"`
	Links    []ResultLink `json:"links,omitempty"`
	// Report is a longer text. In JSON it may be any value.
	Report RawLog `json:"report,omitempty"`
	// Note is added to the timeline of the alert. It stays at the site unless the function has [MayShare].
	Note string `json:"note,omitempty"`
	// Severity, Status and Owner need [MayTriage].
	Severity Severity    `json:"severity,omitempty"`
	Status   AlertStatus `json:"status,omitempty"`
	Owner    string      `json:"owner,omitempty"`
	// Alerts need [MayRaise]. If their event has a label, they stay at the site unless the function has [MayShare].
	Alerts []NewAlert `json:"alerts,omitempty"`
	// Cursor is stored together with the result of a schedule, and is part of its next event.
	Cursor string `json:"cursor,omitempty"`
}

// UnknownVersion is the version of a function whose replies name none.
const UnknownVersion = "unknown"

// StoredResult is the newest result of an own function for an alert, or for one IOC of it.
type StoredResult struct {
	Function string `json:"function"`
	// Version is that of the function. It is empty if version 0.6.0 or an older one has stored the result.
	Version  string       `json:"version,omitempty"`
	IOC      string       `json:"ioc,omitempty"`
	At       time.Time    `json:"at"`
	Fields   ResultFields `json:"fields,omitempty"`
	Verdicts []Verdict    `json:"verdicts,omitempty"`
	Links    []ResultLink `json:"links,omitempty"`
	Report   string       `json:"report,omitempty"`
	// Skipped has a sentence for each part of the result that was not applied.
	Skipped []string `json:"skipped,omitempty"`
}

// Triages reports whether the result sets a severity, status or owner.
func (r FunctionResult) Triages() bool { return r.Severity != "" || r.Status != "" || r.Owner != "" }

// Describes reports whether the result has a part that a [StoredResult] contains.
func (r FunctionResult) Describes() bool {
	return len(r.Fields)+len(r.Verdicts)+len(r.Links)+len(r.Report) > 0
}

// IsEmpty reports whether the result changes nothing.
func (r FunctionResult) IsEmpty() bool {
	return !r.Describes() && !r.Triages() && r.Note == "" && len(r.Alerts) == 0 && r.Cursor == ""
}

const (
	invalidResult = "the result is not valid"
	resultKeys    = "fields, verdicts, links, report, note, severity, status, owner, alerts and cursor"
)

// ParseResult reads and checks the answer of the function to an event. An empty answer is an empty result. New alerts
// get their source, and at least the label of the event. If they must stay at the site, they get at least amber+strict.
func (f OwnFunction) ParseResult(e FunctionEvent, answer []byte) (FunctionResult, error) {
	r, err := decodeResult(answer)
	if err != nil {
		return FunctionResult{}, err
	}
	least := f.labelOfAlerts(e)
	for i := range r.Alerts {
		a := &r.Alerts[i]
		if e.Type != EventSchedule {
			a.Source = FunctionPrefix + f.Name
		} else if a.Source == "" {
			a.Source = f.Name
		}
		if least != "" && (a.TLP == "" || a.TLP.Valid() && least.Stricter(a.TLP)) {
			a.TLP = least
		}
	}
	r.Note, r.Owner = strings.TrimSpace(r.Note), strings.TrimSpace(r.Owner)
	var wrong fault.Fields
	r.checkDescription(&wrong)
	r.checkChanges(&wrong)
	r.checkRights(&wrong, f, e)
	return r, wrong.Err(invalidResult)
}

// CheckResult returns an error for an answer that no function may give, whichever rights it has.
func CheckResult(answer []byte) error {
	f := OwnFunction{Name: "any", Allow: []FunctionRight{MayTriage, MayRaise, MayShare}}
	_, err := f.ParseResult(FunctionEvent{Type: EventDemand, Alert: &Alert{}}, answer)
	return err
}

// labelOfAlerts returns the widest label for the alerts that the function raises for an event, or an empty label if the
// event has none. Such an alert can quote its cause, but gates see only the source of the function. So it leaves the
// site only with [MayShare], and never for a case or the alert of a peer, whose receivers other sites decide too.
func (f OwnFunction) labelOfAlerts(e FunctionEvent) TLP {
	mayLeave := f.May(MayShare) && e.Case == nil && (e.Alert == nil || e.Alert.Origin == nil)
	if mayLeave || !e.TLP.Shareable() {
		return e.TLP
	}
	return TLPAmberStrict
}

func decodeResult(answer []byte) (r FunctionResult, err error) {
	if len(answer) > MaxResultBytes {
		return r, fault.New(fault.TooLarge, "the result has %d bytes, allowed are %d", len(answer), MaxResultBytes)
	}
	if answer = bytes.TrimSpace(answer); len(answer) == 0 {
		return r, nil
	}
	var wrong fault.Fields
	var parts map[string]json.RawMessage
	if json.Unmarshal(answer, &parts) != nil {
		wrong.Add("result", strings.ToValidUTF8(string(first(answer, 200)), "?"), "one JSON object, or nothing")
	}
	known := strings.Fields(strings.NewReplacer(",", "", " and", "").Replace(resultKeys))
	for _, key := range first(slices.Sorted(maps.Keys(parts)), 20) {
		if !slices.Contains(known, key) {
			wrong.Add("key", key, resultKeys+"; own names belong into fields")
		}
	}
	if err := wrong.Err(invalidResult); err != nil {
		return r, err
	}
	err = json.Unmarshal(answer, &r)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		wrong.Add(mismatch.Field, "a JSON "+mismatch.Value, "the type that the manual of own functions gives")
		return r, wrong.Err(invalidResult)
	}
	if err != nil && fault.Of(err).Code == fault.Internal {
		return r, fault.New(fault.Malformed, "%s: %v", invalidResult, err)
	}
	return r, err
}

var fieldName = regexp.MustCompile(`^[a-z][a-z0-9_]{0,39}$`)

// FieldNameForm describes a valid name of a field in error messages.
const FieldNameForm = "a small letter, followed by up to 39 small letters, digits and _"

// IsFieldName reports whether a text can be the name of a field in a result.
func IsFieldName(name string) bool { return fieldName.MatchString(name) }

func checkCount(wrong *fault.Fields, field string, n, most int) {
	if n > most {
		wrong.Add(field, "more than "+itoa(most)+" entries", "at most "+itoa(most)+" entries")
	}
}

func (r FunctionResult) checkDescription(wrong *fault.Fields) {
	checkCount(wrong, "fields", len(r.Fields), MaxResultFields)
	for _, name := range slices.Sorted(maps.Keys(r.Fields)) {
		if !IsFieldName(name) {
			wrong.Add("fields", name, "names that consist of "+FieldNameForm)
			continue
		}
		checkText(wrong, "fields."+name, r.Fields[name], 0, MaxFieldValue)
	}
	checkCount(wrong, "verdicts", len(r.Verdicts), MaxVerdicts)
	for i, v := range first(r.Verdicts, MaxVerdicts) {
		field := "verdicts[" + itoa(i) + "]"
		checkText(wrong, field+".value", v.Value, 1, MaxIOCValue)
		checkText(wrong, field+".text", v.Text, 0, MaxFieldValue)
		checkText(wrong, field+".function", v.Function, 0, 0)
		if !slices.Contains(VerdictLevels(), v.Level) {
			wrong.Add(field+".level", string(v.Level), "info, safe, suspicious or malicious")
		}
	}
	checkCount(wrong, "links", len(r.Links), MaxResultLinks)
	for i, l := range first(r.Links, MaxResultLinks) {
		field := "links[" + itoa(i) + "]"
		checkText(wrong, field+".title", l.Title, 0, MaxTitle)
		checkText(wrong, field+".url", l.URL, 0, 2*MaxIOCValue)
		if u, err := url.Parse(l.URL); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
			wrong.Add(field+".url", l.URL, "a URL that begins with http:// or https://")
		}
	}
	checkText(wrong, "report", string(r.Report), 0, MaxResultReport)
}

func (r FunctionResult) checkChanges(wrong *fault.Fields) {
	checkText(wrong, "note", r.Note, 0, MaxNote)
	checkText(wrong, "owner", r.Owner, 0, 100)
	checkText(wrong, "cursor", r.Cursor, 0, MaxResultCursor)
	if r.Severity != "" && !r.Severity.Valid() {
		wrong.Add("severity", string(r.Severity), SeverityForm)
	}
	if r.Status != "" && !r.Status.Valid() {
		wrong.Add("status", string(r.Status), AlertStatusForm)
	}
	checkCount(wrong, "alerts", len(r.Alerts), MaxResultAlerts)
	for i, a := range first(r.Alerts, MaxResultAlerts) {
		if err := a.Validate(); err != nil {
			wrong.Add("alerts["+itoa(i)+"]", a.Title, "a valid alert ("+err.Error()+")")
			break
		}
	}
}

func (r FunctionResult) checkRights(wrong *fault.Fields, f OwnFunction, e FunctionEvent) {
	if r.Triages() && !f.May(MayTriage) {
		wrong.Add("severity, status, owner", strings.Join(strings.Fields(string(r.Severity)+" "+string(r.Status)+" "+r.Owner),
			", "), "only for a function that was added with --allow triage")
	}
	if len(r.Alerts) > 0 && !f.May(MayRaise) {
		wrong.Add("alerts", r.Alerts[0].Title, "only for a function that was added with --allow raise")
	}
	if r.Cursor != "" && e.Type != EventSchedule {
		wrong.Add("cursor", r.Cursor, "only in the result for a schedule")
	}
	if e.Alert == nil && (r.Triages() || r.Note != "" || r.Describes() && e.Type != EventDemand) {
		wrong.Add("type of the event", string(e.Type),
			"an event with an alert; without one, the result may only have alerts and a cursor")
	}
}
