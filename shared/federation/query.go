package federation

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Limits of the number of items on a page.
const (
	DefaultPageLimit = 50
	MaxPageLimit     = 200
	MaxPageSkip      = 10_000_000
)

// Page selects part of a list.
type Page struct {
	Skip  int `json:"skip"`
	Limit int `json:"limit"` // 0: DefaultPageLimit. The API and the command line accept only 1 to MaxPageLimit.
	// After is the value of [List.Next] from the previous page. Unlike Skip, it stays right when items are added.
	After string `json:"after,omitempty"`
}

// PageOf returns a page of a list. The parameter key returns the position of an item, and follows reports whether an
// item comes after a position.
func PageOf[T any](all []T, p Page, key func(T) string, follows func(item T, position string) bool) List[T] {
	p = p.WithDefaults()
	start := min(p.Skip, len(all))
	if p.After != "" {
		start = slices.IndexFunc(all, func(item T) bool { return follows(item, p.After) })
		if start < 0 {
			start = len(all)
		}
	}
	end := min(start+p.Limit, len(all))
	page := List[T]{Items: all[start:end], Total: len(all), Skip: p.Skip, Limit: p.Limit}
	if start < end && end < len(all) {
		page.Next = key(all[end-1])
	}
	return page
}

// Validate returns an error if a field is outside its limits.
func (p Page) Validate() error {
	var wrong fault.Fields
	p.check(&wrong)
	return wrong.Err("the page is not valid")
}

func (p Page) check(wrong *fault.Fields) {
	if p.Skip < 0 || p.Skip > MaxPageSkip {
		wrong.Add("skip", itoa(p.Skip), "a whole number from 0 to "+itoa(MaxPageSkip))
	}
	if p.Skip > 0 && p.After != "" {
		wrong.Add("skip", itoa(p.Skip), "0 if after is set")
	}
	checkText(wrong, "after", p.After, 0, MaxAsset) // an asset is the longest position
	checkLimit(wrong, p.Limit)
}

func checkLimit(wrong *fault.Fields, limit int) {
	if limit < 0 || limit > MaxPageLimit {
		wrong.Add("limit", itoa(limit), "a whole number from 1 to "+itoa(MaxPageLimit))
	}
}

// WithDefaults returns the page with the limit DefaultPageLimit if it has none.
func (p Page) WithDefaults() Page {
	if p.Limit == 0 {
		p.Limit = DefaultPageLimit
	}
	return p
}

// MaxCountedAlerts is the number at which [List.Total] stops counting alerts.
const MaxCountedAlerts = 10_000

// List is one page of a list. Total is the number of items in the whole list.
type List[T any] struct {
	Items []T `json:"items"`
	Total int `json:"total"`
	// More is set if the whole list has more than Total items, because large lists are not counted to the end.
	More  bool `json:"more,omitempty"`
	Skip  int  `json:"skip"`
	Limit int  `json:"limit"`
	// LookedTo is set if a counted list stopped before the page was full, because it had reached its limit of
	// time. It is a [Cursor] as text. To continue the search, start after this cursor and reduce Skip by Total.
	LookedTo string `json:"looked_to,omitempty"`
	// Next is the position from which the next page starts, as text, or empty if there is none. Unlike Skip, it stays
	// right when items are added.
	Next string `json:"next,omitempty"`
	// SearchedTo and Indexing say why the total of a query is a lower limit; see [QueryTotal].
	SearchedTo *time.Time `json:"searched_to,omitempty"`
	Indexing   bool       `json:"indexing,omitempty"`
	// Uncounted has the same meaning as in [QueryPage].
	Uncounted bool `json:"uncounted,omitempty"`
	// Hints are set if a query was probably meant differently.
	Hints []string `json:"hints,omitempty"`
}

// Cursor is the position of an alert in the queue. The position stays the same when other alerts arrive.
type Cursor struct {
	At time.Time `json:"at"`
	ID string    `json:"id"`
	// Severity is set only in a list with the order [HighestSeverityFirst].
	Severity Severity `json:"severity,omitempty"`
}

// CursorOf returns the position of an alert.
func CursorOf(a Alert) Cursor { return Cursor{At: a.CreatedAt, ID: a.ID} }

// IsZero reports whether the cursor is unset.
func (c Cursor) IsZero() bool { return c.ID == "" }

// String encodes the cursor for use in a URL.
func (c Cursor) String() string {
	if c.IsZero() {
		return ""
	}
	position := strconv.FormatInt(c.At.UnixMicro(), 10) + "_" + c.ID
	if c.Severity != "" {
		return string(c.Severity) + "_" + position
	}
	return position
}

// ParseCursor parses the result of [Cursor.String]. The parameter field is the name of the field that an error
// mentions.
func ParseCursor(field, s string) (Cursor, error) {
	if s == "" {
		return Cursor{}, nil
	}
	severity, position, _ := strings.Cut(s, "_")
	if !Severity(severity).Valid() {
		severity, position = "", s
	}
	at, id, found := strings.Cut(position, "_")
	micros, err := strconv.ParseInt(at, 10, 64)
	c := Cursor{time.UnixMicro(micros).UTC(), id, Severity(severity)}
	if !found || err != nil || !c.valid() {
		var wrong fault.Fields
		wrong.Add(field, s, "the value of next in an earlier response")
		return Cursor{}, wrong.Err("the position in the queue is not valid")
	}
	return c, nil
}

func (c Cursor) valid() bool {
	return validTime(c.At) && (c.Severity == "" || c.Severity.Valid()) && c.ID != "" &&
		utf8.ValidString(c.ID) && !hasNUL(c.ID) &&
		utf8.RuneCountInString(c.ID) <= MaxAlertID
}

// AlertFilter selects a page of alerts. An empty field matches all alerts.
type AlertFilter struct {
	Page
	Severity Severity    `json:"severity,omitempty"`
	Status   AlertStatus `json:"status,omitempty"` // or a [WorkState], or "all"
	TLP      TLP         `json:"tlp,omitempty"`
	Source   string      `json:"source,omitempty"`
	// Open selects only those alerts with the given Status that are in the state [WorkOpen].
	Open bool `json:"open,omitempty"`
	// After limits the page to the alerts that follow this position in the list. Zero: start with the first alert.
	After Cursor `json:"after,omitzero"`
	// Sort is the order of the list. Empty: NewestFirst. A list with another order has no total and ignores Skip.
	Sort AlertOrder `json:"sort,omitempty"`
	// Fields are the names of the fields that the reader needs, as in [AlertFields]. Empty: all.
	Fields []string `json:"fields,omitempty"`

	// Text and Origin have the meaning of those in [AlertQuery]. IOC selects alerts with a matching IOC, technique or
	// asset. Since and Until limit the time at which the alert was stored at this site. A list with one of these fields
	// has no total and ignores Skip.
	Text   string    `json:"text,omitempty"`
	IOC    string    `json:"ioc,omitempty"`
	Origin string    `json:"origin,omitempty"`
	Since  time.Time `json:"since,omitzero"`
	Until  time.Time `json:"until,omitzero"`

	// Changed selects the alerts that have changed after this position, in the order of their last change. Its time is
	// that of a change, and not that of an alert. Settled is the time before which all changes are visible; later ones
	// follow on the next page.
	Changed Cursor    `json:"changed,omitzero"`
	Settled time.Time `json:"settled,omitzero"`

	// AnyOf contains a filter for each combination of values if a field has several. It replaces the fields Severity,
	// Status, Open, TLP and Source.
	AnyOf []AlertFilter `json:"any_of,omitempty"`
}

// IsSearch reports whether the filter has one of the fields that [AlertQuery] has and a list of version 0.1.0 did not.
func (f AlertFilter) IsSearch() bool {
	return f.Text+f.IOC+f.Origin != "" || !f.Since.IsZero() || !f.Until.IsZero()
}

// Query returns the query that finds the alerts of a search.
func (f AlertFilter) Query() AlertQuery {
	q := AlertQuery{
		Severity: f.Severity, Status: f.Status, TLP: f.TLP, Source: f.Source, Origin: f.Origin, Text: cmp.Or(f.Text, f.IOC),
		Open: f.Open, Since: f.Since, Until: f.Until, After: f.After, Limit: f.Limit,
	}
	if f.Sort == OldestFirst {
		q.After, q.Before = Cursor{}, cmp.Or(f.After, beforeAll)
	}
	return q
}

// Validate returns an error if the page is outside its limits or a field has an unknown value.
func (f AlertFilter) Validate() error {
	var wrong fault.Fields
	f.check(&wrong)
	if f.Severity != "" && !f.Severity.Valid() {
		wrong.Add("severity", string(f.Severity), SeverityForm)
	}
	if f.Status != "" && f.Status != "all" && !f.Status.Valid() && !slices.Contains(WorkStates(), WorkState(f.Status)) {
		wrong.Add("status", string(f.Status), workStateForm+", all, "+AlertStatusForm)
	}
	if f.TLP != "" && !f.TLP.Valid() {
		wrong.Add("tlp", string(f.TLP), TLPForm)
	}
	checkText(&wrong, "source", f.Source, 0, MaxSource)
	if !f.After.IsZero() && !f.After.valid() {
		wrong.Add("after", f.After.String(), "the position of an alert in the queue")
	}
	checkText(&wrong, "ioc", f.IOC, 0, MaxSearch)
	if !f.Changed.IsZero() && (f.IsSearch() || !f.After.IsZero()) {
		wrong.Add("updated_since", f.Changed.String(), "only the filters severity, status, tlp and source together with it")
	}
	if f.IsSearch() && f.Skip > 0 {
		wrong.Add("skip", strconv.Itoa(f.Skip), "after with the next of the previous page; this search does not count alerts")
	}
	f.checkOrder(&wrong)
	for _, name := range f.Fields {
		if !slices.Contains(AlertFields(), name) {
			wrong.Add("fields", name, "one of "+strings.Join(AlertFields(), ", "))
		}
	}
	if err := wrong.Err("the filter is not valid"); err != nil {
		return err
	}
	for _, one := range f.AnyOf {
		if err := one.Validate(); err != nil {
			return err
		}
	}
	f.Status, f.Open = "", false // already checked
	return f.Query().Validate()
}

// Values of [AlertQuery.Origin].
const (
	OriginLocal = "local" // alerts of this site
	OriginPeers = "peers" // alerts of all other sites
	// OriginSitePrefix with a site ID after it selects the alerts of that site. The prefix is necessary because the ID
	// of a site may be "local" or "peers".
	OriginSitePrefix = "site:"
)

// MaxSearch is the maximum length of [AlertQuery.Text], in characters.
const MaxSearch = 200

// AlertQuery selects a page of the analyst's queue.
type AlertQuery struct {
	Severity Severity    `json:"severity,omitempty"`
	Status   AlertStatus `json:"status,omitempty"`
	TLP      TLP         `json:"tlp,omitempty"`
	Source   string      `json:"source,omitempty"`
	// Open selects only those alerts with the given Status that are in the state [WorkOpen].
	Open bool `json:"open,omitempty"`
	// Origin is OriginLocal, OriginPeers, or OriginSitePrefix followed by a site ID. Empty: all origins.
	Origin string `json:"origin,omitempty"`
	// Text selects the alerts that contain all of its words, as the words of a query do. It may be defanged.
	Text string `json:"text,omitempty"`
	// Since and Until limit the time at which the alert was stored at this site. Until itself is excluded. Zero: no
	// limit.
	Since time.Time `json:"since,omitzero"`
	Until time.Time `json:"until,omitzero"`
	// After selects alerts that are older than this position, and Before selects newer alerts. At most one of them is
	// set.
	After  Cursor `json:"after,omitzero"`
	Before Cursor `json:"before,omitzero"`
	Limit  int    `json:"limit"` // 0: DefaultPageLimit
}

// Validate returns an error if a field is outside its limits or has an unknown value.
func (q AlertQuery) Validate() error {
	var wrong fault.Fields
	if q.Severity != "" && !q.Severity.Valid() {
		wrong.Add("severity", string(q.Severity), SeverityForm)
	}
	if q.Status != "" && !q.Status.Valid() {
		wrong.Add("status", string(q.Status), AlertStatusForm)
	}
	if q.Open && q.Status == "" {
		wrong.Add("open", "true", "only together with status")
	}
	site, isSite := strings.CutPrefix(q.Origin, OriginSitePrefix)
	if q.Origin != "" && q.Origin != OriginLocal && q.Origin != OriginPeers && (!isSite || !SiteID(site).Valid()) {
		wrong.Add("origin", q.Origin, "local, peers, or site: and the id of a site")
	}
	checkText(&wrong, "text", q.Text, 0, MaxSearch)
	for _, t := range []struct {
		name string
		at   time.Time
	}{{"since", q.Since}, {"until", q.Until}} {
		if !t.at.IsZero() && !validTime(t.at) {
			wrong.Add(t.name, t.at.String(), "a time from 1970 to 9999")
		}
	}
	for _, c := range []struct {
		name   string
		cursor Cursor
	}{{"after", q.After}, {"before", q.Before}} {
		if !c.cursor.IsZero() && !c.cursor.valid() {
			wrong.Add(c.name, c.cursor.String(), "the position of an alert in the queue")
		}
	}
	if !q.After.IsZero() && !q.Before.IsZero() {
		wrong.Add("before", q.Before.String(), "either before or after, not both")
	}
	checkLimit(&wrong, q.Limit)
	return wrong.Err("the query is not valid")
}

// MaxAttention is the highest number of alerts in [AlertPage.Attention].
const MaxAttention = 20

// AlertPage is a page of the queue, newest alert first. The alerts have no raw log, and their descriptions are
// shortened.
type AlertPage struct {
	Items []Alert `json:"items"`
	// Attention contains the alerts that changed after somebody had begun to work on them, latest change first. It has
	// at most [MaxAttention] alerts. It is set only on the newest page of a query without filters.
	Attention []Alert `json:"attention,omitempty"`
	// Older and Newer report whether there may be older or newer alerts than those on the page.
	Older bool `json:"older"`
	Newer bool `json:"newer"`
	// LookedTo is set if the search stopped before the page was full, because it had examined too many alerts. To
	// continue the search, start from this position.
	LookedTo Cursor `json:"looked_to,omitzero"`
}

// WithValues adds severities, statuses and TLP labels to the filter, each separated by commas. If there are several,
// the result has a filter for each combination in AnyOf. The status "open" selects the alerts in the state [WorkOpen],
// and counts as four statuses.
func (f AlertFilter) WithValues(severities, statuses, tlps string) AlertFilter {
	var all []AlertFilter
	for severity := range strings.SplitSeq(severities, ",") {
		for _, status := range statusFilters(statuses) {
			for tlp := range strings.SplitSeq(tlps, ",") {
				one := f
				one.Severity, one.Status, one.TLP = ParseSeverity(severity), status.Status, ParseTLP(tlp)
				one.Open = status.Open
				if !slices.ContainsFunc(all, func(o AlertFilter) bool {
					return o.Severity == one.Severity && o.Status == one.Status && o.TLP == one.TLP
				}) {
					all = append(all, one)
				}
			}
		}
	}
	if len(all) == 1 {
		return all[0]
	}
	f.AnyOf = all
	return f
}

// statusFilters returns a filter for each of the statuses in a list. It replaces "open" with each status that an open
// alert can have, unless the list names this status too.
func statusFilters(list string) (all []AlertFilter) {
	names := strings.Split(list, ",")
	for _, name := range names {
		if name != string(WorkOpen) {
			all = append(all, AlertFilter{Status: AlertStatus(name)})
			continue
		}
		for _, status := range AlertStatuses() {
			if !status.closes() && !slices.Contains(names, string(status)) {
				all = append(all, AlertFilter{Status: status, Open: true})
			}
		}
	}
	return all
}

// Values returns the severities, statuses and TLP labels of the filter, separated by commas. It is the inverse of
// [AlertFilter.WithValues].
func (f AlertFilter) Values() (severities, statuses, tlps string) {
	all := f.AnyOf
	if len(all) == 0 {
		all = []AlertFilter{f}
	}
	join := func(value func(AlertFilter) string) string {
		var found []string
		for _, one := range all {
			if v := value(one); !slices.Contains(found, v) {
				found = append(found, v)
			}
		}
		return strings.Join(found, ",")
	}
	status := func(f AlertFilter) string {
		if f.Open {
			return string(WorkOpen)
		}
		return string(f.Status)
	}
	return join(func(f AlertFilter) string { return string(f.Severity) }),
		join(status), join(func(f AlertFilter) string { return string(f.TLP) })
}
