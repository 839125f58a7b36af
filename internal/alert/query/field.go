package query

import (
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/kit/period"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Field is the name before the colon of a term.
type Field string

// The fields.
const (
	Word      Field = "" // a text anywhere in the alert
	Severity  Field = "severity"
	Status    Field = "status"
	Source    Field = "source"
	Origin    Field = "origin"
	Owner     Field = "owner"
	TLP       Field = "tlp"
	Title     Field = "title"
	Rule      Field = "rule"  // a title, apart from the words that vary
	Storm     Field = "storm" // the ID of a storm at this site
	Value     Field = "value"
	IOC       Field = "ioc"
	Asset     Field = "asset"
	Technique Field = "technique"
	Received  Field = "received"
	Seen      Field = "seen"
	Updated   Field = "updated"
	State     Field = "is"
	ID        Field = "id"
	Verdict   Field = "verdict"
	Function  Field = "function"  // an own function that has handled the alert, as NAME or NAME@VERSION
	Wildcards Field = "wildcards" // whether * is a wildcard in the following terms
	Result    Field = "field"     // a field that an own function has added; it is written as field.NAME
)

// Values with a meaning of their own.
const (
	AnyStatus = "all"
	Me        = "me"
	Nobody    = "none"
	Watched   = "watched"
	Retracted = "retracted"
	Taken     = "taken" // somebody works on the alert
	// Unattended is an alert for which its origin can page: it is new there, and has no owner.
	Unattended = "unattended"
	// AtPeer follows the status with which a peer has closed an open alert of this site.
	AtPeer = "_at_peer"
	// EvenMuted precedes a status in [Term.Values] that also selects muted alerts.
	EvenMuted = "="
	on, off   = "on", "off"
)

// Spec describes a field.
type Spec struct {
	Field Field `json:"field"`
	// Examples are all values of a field with fixed values, and otherwise some typical ones.
	Examples  []string `json:"examples"`
	operators string   // the first characters of those that the field accepts
	isFixed   bool
}

var specs = []Spec{
	{Severity, textutil.Strings(federation.Severities()), "<>=", true},
	{Status, slices.Concat(textutil.Strings(federation.WorkStates()), textutil.Strings(federation.AlertStatuses()),
		[]string{AnyStatus}), "=", true},
	{Source, nil, "=", false},
	{Origin, []string{federation.OriginLocal, federation.OriginPeers}, "", false},
	{Owner, []string{Me, Nobody}, "", false},
	{TLP, textutil.Strings(federation.TLPs()), "", true},
	{Title, nil, "=", false},
	{Rule, nil, "", false},
	{Value, nil, "=", false},
	{IOC, nil, "=", false},
	{Asset, nil, "=", false},
	{Technique, nil, "=", false},
	{Received, ages, "<>", false},
	{Seen, ages, "<>", false},
	{Updated, ages, "<>", false},
	{State, []string{
		Watched, Retracted, Taken, Unattended, string(federation.Resolved) + AtPeer,
		string(federation.FalsePositive) + AtPeer,
	}, "", true},
	{ID, nil, "", false},
	{Verdict, textutil.Strings(federation.VerdictLevels()), "<>=", true},
	{Function, nil, "", false},
}

var ages = []string{">1h", ">24h", ">7d", ">30d"}

// Fields returns all fields that have a fixed name.
func Fields() []Spec { return slices.Clone(specs) }

func fieldNamed(name string) *Spec {
	if name == string(Wildcards) { // only stored queries need it, so it is not offered
		return &Spec{Wildcards, []string{on, off}, "", true}
	}
	if name == string(Storm) { // only the links of folded rows need it
		return &Spec{Field: Storm}
	}
	if i := slices.IndexFunc(specs, func(s Spec) bool { return string(s.Field) == name }); i >= 0 {
		return &specs[i]
	}
	return nil
}

// term checks the words of a token. If one is invalid, it returns what is allowed.
func (t token) term(now time.Time, me string, isLiteral bool) (term Term, allowed string) {
	term.IsLiteral = isLiteral
	spec := &Spec{}
	name, isResult := strings.CutPrefix(t.field, resultPrefix)
	if isResult {
		spec, term.Name = &Spec{Field: Result, operators: "="}, name
	} else if t.field != "" {
		spec = fieldNamed(t.field)
	}
	switch {
	case isResult && !federation.IsFieldName(name):
		return term, "field.NAME with a name that consists of " + federation.FieldNameForm
	case spec == nil:
		return term, "one of the fields " + strings.Join(fieldNames(), ", ") + ", field.NAME; or put the text in quotes"
	case spec.Field == Wildcards && (t.not || len(t.words) > 1):
		return term, "wildcards:on or wildcards:off"
	case t.isOpen:
		return term, "a closing quote"
	case len(t.words) == 0:
		return term, "a value, without a space after the colon"
	case t.field == "" && (t.text == "OR" || t.text == "AND" || t.text == "NOT"):
		return term, "a,b for or, a space for and, -a for not; or put the word in quotes"
	}
	term.Text, term.Field, term.Not, term.Exact = t.text, spec.Field, t.not, t.words[0].operator == "="
	for _, w := range t.words {
		if w.operator != "" && !strings.Contains(spec.operators, w.operator[:1]) {
			return term, "a value without " + w.operator + ", or a value in quotes"
		}
		if (term.Field == Title || term.Field == Source) && (w.operator == "=") != term.Exact {
			return term, "= before each " + string(term.Field) + ", or before none"
		}
		if allowed := term.add(spec, w, now, me); allowed != "" {
			return term, allowed
		}
	}
	return term, ""
}

// add adds a word to the term. If it is invalid, add returns what is allowed.
func (t *Term) add(spec *Spec, w word, now time.Time, me string) (allowed string) {
	value := w.text
	if spec.isFixed {
		if value = strings.ToLower(value); spec.Field == TLP {
			value = string(federation.ParseTLP(value))
		}
		if !slices.Contains(spec.Examples, value) {
			return "one of " + strings.Join(spec.Examples, ", ")
		}
	}
	if w.hasWildcard() && !t.IsLiteral {
		return t.addPattern(w)
	}
	switch t.Field { //nolint:exhaustive // the other fields take the value as it is
	case Status:
		if w.operator != "" && federation.AlertStatus(value).Valid() {
			value = EvenMuted + value
		}
	case Severity:
		t.Values = append(t.Values, severities(w.operator, federation.Severity(value))...)
		return ""
	case Verdict:
		t.Values = append(t.Values, verdicts(w.operator, federation.VerdictLevel(value))...)
		return ""
	case Result:
		t.addResult(w)
		return ""
	case Function:
		value = strings.ToLower(value)
		name, version, hasVersion := strings.Cut(value, "@")
		if federation.CheckFunctionName(name) != nil || (hasVersion && version == "") {
			return "the name of an own function, or NAME@VERSION"
		}
	case Origin:
		value = strings.ToLower(value)
		if !federation.SiteID(strings.TrimPrefix(value, federation.OriginSitePrefix)).Valid() {
			return "local, peers or the ID of a site"
		}
	case Owner:
		if value == Me && me == "" {
			return "the name of a person, because the request does not say who you are"
		} else if value == Me {
			value, t.Me = me, me
		}
	case Word:
		if term, err := federation.ParseSearchTerm(value); err == nil {
			t.Questions = append(t.Questions, match.Search(term, false))
		}
	case Value, IOC, Asset, Technique:
		isExact := w.operator == "="
		term, err := federation.ParseSearchTerm(value)
		if err != nil && w.hasWildcard() {
			return "a value without *, or wildcards:on at the start of the query"
		} else if err != nil && !isExact {
			return fault.Of(err).Fields[0].Allowed
		}
		if isExact && term.Value != value { // alerts contain assets as the sensor wrote them
			t.Questions = append(t.Questions, match.Search(federation.SearchTerm{Value: value}, true))
		}
		if err == nil {
			t.Questions = append(t.Questions, match.Search(term, isExact))
		}
	case Received, Seen, Updated:
		span, ok := readSpan(w, now)
		if !ok {
			return "an age such as >7d (within 7 days) or <12h (earlier), a day such as 2026-01-31, or > or < with a time " +
				"such as 2026-01-31T12:00:00Z"
		}
		t.Spans = append(t.Spans, span)
	}
	t.Values = append(t.Values, value)
	return ""
}

// severities returns those that compare with s as the operator says.
func severities(operator string, s federation.Severity) (all []string) {
	for _, other := range federation.Severities() {
		if compares(operator, other.Rank()-s.Rank()) {
			all = append(all, string(other))
		}
	}
	return all
}

// compares reports whether the operator includes a value that is greater than its operand by order.
func compares(operator string, order int) bool {
	return order == 0 && (operator == "" || strings.HasSuffix(operator, "=")) ||
		order > 0 && strings.HasPrefix(operator, ">") || order < 0 && strings.HasPrefix(operator, "<")
}

// maxAge is the highest age in a query.
const maxAge = 50 * 365 * 24 * time.Hour

// readSpan reads an age, a day in UTC or a time. An age stands for the time that is so long ago.
func readSpan(w word, now time.Time) (Span, bool) {
	var whole Span // of the day or the moment
	if age, ok := period.Parse(w.text, maxAge); ok {
		if whole = (Span{now.Add(-age), now.Add(-age)}); w.operator == "" {
			w.operator = ">"
		}
	} else if day, err := time.Parse(time.DateOnly, w.text); err == nil {
		whole = Span{day, day.AddDate(0, 0, 1)}
	} else if at, err := time.Parse(time.RFC3339Nano, w.text); err == nil && w.operator != "" {
		whole = Span{at, at.Add(time.Microsecond)}
	}
	if whole.From.Unix() <= 0 || whole.Until.Year() > 9999 {
		return Span{}, false
	}
	switch w.operator {
	case ">":
		return Span{From: whole.Until}, true
	case ">=":
		return Span{From: whole.From}, true
	case "<":
		return Span{Until: whole.From}, true
	case "<=":
		return Span{Until: whole.Until}, true
	}
	return whole, true
}
