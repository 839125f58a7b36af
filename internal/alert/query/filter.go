package query

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Filter contains the filters of lists and exports. Each is a spelling of a term. An empty one matches all alerts.
type Filter struct {
	Query string // further terms
	// Severity, Status and TLP can have several values, separated by commas.
	Severity, Status, TLP            string
	Origin, Source, Text, IOC, Owner string
	Since, Until                     time.Time
}

// OfList returns the filters of a list.
func OfList(f federation.AlertFilter) Filter {
	of := Filter{Origin: f.Origin, Text: f.Text, IOC: f.IOC, Since: f.Since, Until: f.Until}
	of.Severity, _, of.TLP = f.Values()
	if len(f.AnyOf) == 0 {
		f.AnyOf = []federation.AlertFilter{f}
	}
	var statuses, sources []string
	for _, one := range f.AnyOf {
		status := statusWord(string(one.Status))
		if one.Open {
			status = cmp.Or(string(one.Status), string(federation.WorkOpen))
		}
		statuses, sources = append(statuses, status), append(sources, of.sourceWord(one.Source))
	}
	of.Query = anyOf(Status, statuses) + " " + anyOf(Source, sources)
	return of
}

// OfWork returns the filters of a page of the queue.
func OfWork(q federation.WorkQuery) Filter {
	return Filter{
		Query: anyOf(Status, []string{string(q.SelectedState())}), Status: string(q.Status), Severity: string(q.Severity),
		Origin: q.Origin, Since: q.Since,
	}
}

// List returns the request for a list with these filters, without Query and Owner.
func (f Filter) List() federation.AlertFilter {
	list := federation.AlertFilter{
		Source: f.Source, Text: f.Text, IOC: f.IOC, Origin: f.Origin, Since: f.Since, Until: f.Until,
	}
	if federation.SiteID(f.Origin).Valid() && f.Origin != federation.OriginLocal && f.Origin != federation.OriginPeers {
		list.Origin = federation.OriginSitePrefix + f.Origin
	}
	return list.WithValues(f.Severity, f.Status, f.TLP)
}

// IsList reports whether [Filter.List] has all filters.
func (f Filter) IsList() bool { return f.Query == "" && f.Owner == "" }

// String returns the query that the filters spell.
func (f Filter) String() string {
	list := func(field Field, values string, word func(string) string) string {
		words := strings.Split(values, ",")
		for i, value := range words {
			if words[i] = strings.TrimSpace(value); words[i] != "" {
				words[i] = word(words[i])
			}
		}
		return anyOf(field, words)
	}
	if f.Owner == "-" {
		f.Owner = Nobody
	}
	terms := slices.Concat([]string{
		list(Severity, f.Severity, quoteIfNeeded), list(Status, f.Status, statusWord), list(TLP, f.TLP, quoteIfNeeded),
		list(Origin, f.Origin, quoteIfNeeded), anyOf(Source, []string{f.sourceWord(f.Source)}),
		anyOf(Owner, []string{patternWord(f.Owner)}), valueTerm(strings.TrimSpace(f.IOC)),
		timeTerm(">=", f.Since), timeTerm("<", f.Until),
	}, wordTerms(f.Text), []string{strings.TrimSpace(f.Query)})
	return strings.Join(slices.DeleteFunc(terms, func(t string) bool { return t == "" }), " ")
}

// anyOf returns the term that a field has one of the words. An empty word matches all alerts, and needs no term.
func anyOf(field Field, words []string) string {
	if slices.Contains(words, "") {
		return ""
	}
	slices.Sort(words)
	return string(field) + ":" + strings.Join(slices.Compact(words), ",")
}

// statusWord returns the word for the filter status, in which a stored status includes muted alerts.
func statusWord(status string) string {
	if federation.AlertStatus(status).Valid() {
		return EvenMuted + status
	}
	return patternWord(status)
}

// sourceWord returns the word for the filter source. Programs use this filter to tell the alerts of their site from
// copies, so it includes copies only together with a wildcard or an origin.
func (f Filter) sourceWord(source string) string {
	if source == "" || f.Origin != "" || strings.Contains(source, wildcard) {
		return patternWord(source)
	}
	return "=" + quoteIfNeeded(source)
}

// patternWord returns a text as a word whose wildcards work, unless it needs quotes.
func patternWord(text string) string {
	if plain := strings.ReplaceAll(text, wildcard, "x"); text == "" || quoteIfNeeded(plain) == plain {
		return text
	}
	return quote(text)
}

// valueTerm returns the term for the filter ioc, which also finds an asset whose name is no valid value.
func valueTerm(value string) string {
	if _, err := federation.ParseSearchTerm(value); err != nil && value != "" &&
		(!strings.Contains(value, wildcard) || patternWord(value) != value) {
		return Equals(Value, value)
	}
	return anyOf(Value, []string{patternWord(value)})
}

func timeTerm(operator string, at time.Time) string {
	if at.IsZero() {
		return ""
	}
	at = time.UnixMicro(min(max(at.UnixMicro(), 1e6), time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC).UnixMicro()))
	return string(Received) + ":" + operator + at.UTC().Format(time.RFC3339Nano)
}

// wordTerms returns a term for each word of the filter for a text. This filter also finds the values that begin with
// the whole text, so 10.0.0.1 finds 10.0.0.12.
func wordTerms(text string) (terms []string) {
	text = strings.ToLower(strings.TrimSpace(text))
	whole := valueWord(text)
	for w := range strings.FieldsSeq(text) {
		words := []string{textWord(w), valueWord(w), whole}
		if parts := strings.Split(w, ","); strings.Count(text, ",") <= maxAlternatives && !slices.Contains(parts, "") {
			for _, part := range parts {
				words = append(words, textWord(part))
			}
		}
		slices.Sort(words)
		if term := strings.TrimPrefix(strings.Join(slices.Compact(words), ","), ","); !slices.Contains(terms, term) {
			terms = append(terms, term)
		}
	}
	return terms
}

// maxAlternatives is the number of commas up to which they separate alternatives in the filter for a text.
const maxAlternatives = 20

// textWord returns the word that searches for a text without spaces.
func textWord(text string) string {
	if strings.HasPrefix(text, "-") || scan(text + ",x")[0].field != "" {
		return quote(text)
	}
	return patternWord(text)
}

// valueWord returns the word for the values that begin with a text, or nothing if [textWord] finds them.
func valueWord(text string) string {
	switch t, err := federation.ParseSearchTerm(text); {
	case err == nil && t.Type == federation.IP && strings.Contains(t.Value, ":"): // its start could look like a field
		return wildcard + t.Value + wildcard
	case err == nil && t.Type == federation.IP:
		return t.Value + wildcard
	case err == nil && !strings.EqualFold(t.Value, text):
		return quote(t.Value)
	}
	return ""
}

// Params returns the filters as the parameters of a request to the API.
func (f Filter) Params() url.Values {
	all := url.Values{}
	for name, value := range map[string]string{
		"query": f.Query, "severity": f.Severity, "status": f.Status, "tlp": f.TLP, "origin": f.Origin, "source": f.Source,
		"q": f.Text, "ioc": f.IOC, "owner": f.Owner,
	} {
		if value != "" {
			all.Set(name, value)
		}
	}
	for name, at := range map[string]time.Time{"since": f.Since, "until": f.Until} {
		if !at.IsZero() {
			all.Set(name, at.UTC().Format(time.RFC3339Nano))
		}
	}
	return all
}
