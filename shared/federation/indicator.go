package federation

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Indicator is a value that all sites watch for until its end date. Site, Type and Value identify it.
type Indicator struct {
	Site SiteID `json:"site_id"` // the site that added it
	// STIXID identifies a stored indicator in TAXII and for an erasure.
	STIXID string `json:"stix_id,omitempty"`
	// Type is an [IOCType], [Technique] or [Asset].
	Type   string `json:"type"`
	Value  string `json:"value"`
	Reason string `json:"reason"`
	// List is the name of the import that maintains the indicator. It is empty if a person added it.
	List string `json:"list,omitempty"`
	// TLP says who may see the indicator. With amber+strict or red, it stays at its site.
	TLP TLP `json:"tlp"`
	// Person is who added it, or empty. Verified reports whether this person had signed in.
	Person   string    `json:"person,omitempty"`
	Verified bool      `json:"verified"`
	Until    time.Time `json:"until"`
	// Withdrawn reports whether its site has withdrawn the indicator.
	Withdrawn bool `json:"withdrawn"`
	// Created and Updated are when the indicator was added and last changed, by the clock of its site.
	Created time.Time `json:"created_at"`
	Updated time.Time `json:"updated_at"`
	// Added is when the indicator or its last change arrived at this site. Each arrival has a later time than the one
	// before.
	Added time.Time `json:"added_at"`
	// Sightings has an item for each site that has reported alerts with the value. A site reports them to the site that
	// added the indicator.
	Sightings []Sighting `json:"sightings"`
	// AllowList is the allow list of the policy that contains the value, or empty. The site then does not search for it.
	AllowList string `json:"allow_list,omitempty"`
	// WatchOnly is set if the indicator lacks a confirmation for block lists. The site log and the store have it only for
	// private and reserved addresses and the parts of a large range, because each site finds the other risks itself.
	WatchOnly bool `json:"watch_only,omitempty"`
	// Confirmed is the risk that a person at its site has accepted for block lists, or empty.
	Confirmed BlockRisk `json:"confirmed,omitempty"`
	// LeftOut is why the block lists of this site lack the value or a part of its network. It is not stored.
	LeftOut BlockRisk `json:"left_out,omitempty"`
}

// Sighting is the report of a site that its alerts contain an indicator. It has the rules of a search by a peer: see
// [Gate.Answer].
type Sighting struct {
	Site SiteID `json:"site_id"`
	// State is [SearchComplete], or [SearchPartial] if more than [MaxFound] alerts match.
	State     SearchState `json:"state"`
	Alerts    int         `json:"alerts"`
	NotShared *int        `json:"not_shared"`
	First     *time.Time  `json:"first_at"`
	Last      *time.Time  `json:"last_at"`
}

// SightingOf returns the part of a search result that a sighting contains.
func SightingOf(f Found) Sighting {
	return Sighting{Site: f.Site, State: f.State, Alerts: f.Alerts, NotShared: f.NotShared, First: f.First, Last: f.Last}
}

// IsEmpty reports whether the site has found no alert of which it may tell the receiver.
func (s Sighting) IsEmpty() bool { return s.Alerts == 0 && (s.NotShared == nil || *s.NotShared == 0) }

// Exceeds reports whether the sighting counts more alerts than an earlier one, or a later record.
func (s Sighting) Exceeds(earlier Sighting) bool {
	count := func(s Sighting) int {
		if s.NotShared == nil {
			return s.Alerts
		}
		return s.Alerts + *s.NotShared
	}
	return count(s) > count(earlier) || s.Last != nil && earlier.Last != nil && s.Last.After(*earlier.Last)
}

// Equal reports whether both sightings say the same.
func (s Sighting) Equal(o Sighting) bool {
	sameTime := func(a, b *time.Time) bool { return a == b || a != nil && b != nil && a.Equal(*b) }
	sameNumber := s.NotShared == o.NotShared || s.NotShared != nil && o.NotShared != nil && *s.NotShared == *o.NotShared
	return s.Site == o.Site && s.State == o.State && s.Alerts == o.Alerts && sameNumber && sameTime(s.First, o.First) &&
		sameTime(s.Last, o.Last)
}

// Limits of indicators.
const (
	MaxIndicatorReason = 500  // characters
	MaxIndicatorList   = 100  // characters
	MaxEntryIndicators = 1000 // indicators in one entry
	// maxIndicatorBody is the highest total length of the values in one entry, in bytes. It leaves room for the other
	// fields and for escapes.
	maxIndicatorBody = MaxEntryBody - 8<<10
)

// IndicatorBody is the body of an [EntryIndicator] and of an [EntryIndicatorWithdrawn].
type IndicatorBody struct {
	Reason string           `json:"reason,omitempty"`
	List   string           `json:"list,omitempty"`
	Groups []IndicatorGroup `json:"groups"`
	// WatchOnly has the indicators with [Indicator.WatchOnly]. They are not in Groups, because versions up to 0.4.0
	// would put them into their block lists.
	WatchOnly []IndicatorGroup `json:"watch_only,omitempty"`
	// Confirmed is [Indicator.Confirmed] of all indicators.
	Confirmed BlockRisk `json:"confirmed,omitempty"`
}

// IndicatorGroup contains indicators with the same type and end date.
type IndicatorGroup struct {
	Type   string    `json:"type"`
	Until  time.Time `json:"until"`
	Values []string  `json:"values"`
}

// SightingBody is the body of an [EntrySighting].
type SightingBody struct {
	Items []SightingItem `json:"items"`
}

// SightingItem is a sighting with its indicator.
type SightingItem struct {
	Type  string `json:"type"`
	Value string `json:"value"`
	Sighting
}

// IndicatorMatch is an active indicator that matches a value in an alert.
type IndicatorMatch struct {
	AlertID   string    `json:"alert_id"`
	Matched   string    `json:"matched"` // the value in the alert
	Indicator Indicator `json:"indicator"`
}

// IndicatorState selects indicators.
type IndicatorState string

// The states of indicators.
const (
	IndicatorsActive IndicatorState = "active"
	IndicatorsEnded  IndicatorState = "ended" // withdrawn, or past their end date
	IndicatorsAll    IndicatorState = "all"
)

// IndicatorStates returns every state.
func IndicatorStates() []IndicatorState {
	return []IndicatorState{IndicatorsActive, IndicatorsEnded, IndicatorsAll}
}

// IndicatorQuery selects a page of indicators. Those with the newest sightings come first.
type IndicatorQuery struct {
	Page
	Text  string         `json:"text,omitempty"`    // part of the value, the reason or the name of the list
	State IndicatorState `json:"state,omitempty"`   // default: [IndicatorsActive]
	Site  SiteID         `json:"site_id,omitempty"` // the site that added them; [OriginLocal]: this site; empty: any
	List  string         `json:"list,omitempty"`    // the import that maintains them; empty: any
	// WithShared adds the values of List whose indicators a person or another list maintains.
	WithShared bool `json:"with_shared,omitempty"`
	// After selects the indicators that arrived after this time, in the order of their arrival. The page has no total.
	After *time.Time `json:"after,omitempty"`
	// Types and IDs limit a page of the TAXII collection to types of indicators and to STIX IDs. Empty: all.
	Types []string `json:"types,omitempty"`
	IDs   []string `json:"ids,omitempty"`
	// Labels selects the indicators with these labels; see [Audience.Labels]. Empty: all.
	Labels []TLP `json:"labels,omitempty"`
	// HasRevocations adds a placeholder for each indicator that was erased, or has got a label that forbids sharing. It is
	// withdrawn, and has the STIX ID of that indicator.
	HasRevocations bool `json:"revocations,omitempty"`
}

// Validate returns an error for an unknown state and for values that no indicator has.
func (q IndicatorQuery) Validate() error {
	var wrong fault.Fields
	q.Page.check(&wrong)
	checkText(&wrong, "text", q.Text, 0, MaxIOCValue)
	checkText(&wrong, "list", q.List, 0, MaxIndicatorList)
	if q.State != "" && !slices.Contains(IndicatorStates(), q.State) {
		wrong.Add("state", string(q.State), "active, ended or all")
	}
	if q.Site != "" && !q.Site.Valid() {
		wrong.Add("site", string(q.Site), SiteIDForm)
	}
	if q.After != nil && !validTime(*q.After) {
		wrong.Add("after", q.After.String(), timeForm)
	}
	return wrong.Err("the query is not valid")
}

// AboutIndicators returns the value of [Entry.About] for the indicators of a site and for their sightings.
func AboutIndicators(author SiteID) string { return "indicators/" + string(author) }

// IndicatorAuthor returns the site that added the indicators to which the entry belongs. ok is false if the entry
// belongs to something else.
func (e Entry) IndicatorAuthor() (author SiteID, ok bool) {
	name, ok := strings.CutPrefix(e.About, "indicators/")
	return SiteID(name), ok && SiteID(name).Valid()
}

// PackIndicators distributes indicators over as few entries as possible. The indicators of one entry have the same
// reason, list, label and confirmation.
func PackIndicators(all []Indicator) (bodies []IndicatorBody, labels []TLP) {
	type shared struct {
		reason, list string
		tlp          TLP
		watchOnly    bool
		confirmed    BlockRisk
	}
	byShared := map[shared][]Indicator{}
	var order []shared
	for _, i := range all {
		key := shared{i.Reason, i.List, i.TLP, i.WatchOnly, i.Confirmed}
		if _, ok := byShared[key]; !ok {
			order = append(order, key)
		}
		byShared[key] = append(byShared[key], i)
	}
	for _, key := range order {
		same := byShared[key]
		slices.SortStableFunc(same, func(a, b Indicator) int {
			if c := strings.Compare(a.Type, b.Type); c != 0 {
				return c
			}
			return a.Until.Compare(b.Until)
		})
		body, count, size := IndicatorBody{Reason: key.reason, List: key.list}, 0, 0
		flush := func() {
			body.Confirmed = key.confirmed
			if key.watchOnly {
				body.Groups, body.WatchOnly = []IndicatorGroup{}, body.Groups
			}
			bodies, labels = append(bodies, body), append(labels, key.tlp)
			body, count, size = IndicatorBody{Reason: key.reason, List: key.list}, 0, 0
		}
		for _, i := range same {
			encoded, _ := Marshal(i.Value) // a string can always be encoded
			cost := len(encoded) + 1
			if count == MaxEntryIndicators || size+cost > maxIndicatorBody {
				flush()
			}
			if last := len(body.Groups) - 1; last < 0 || body.Groups[last].Type != i.Type ||
				!body.Groups[last].Until.Equal(i.Until) {
				body.Groups = append(body.Groups, IndicatorGroup{Type: i.Type, Until: i.Until})
				size += 90 // the other fields of a group
			}
			group := &body.Groups[len(body.Groups)-1]
			group.Values = append(group.Values, i.Value)
			count, size = count+1, size+cost
		}
		flush()
	}
	return bodies, labels
}

// Indicators returns the indicators that an entry adds or withdraws, or nil for an entry of another kind.
func (e Entry) Indicators() []Indicator {
	if e.Kind != EntryIndicator && e.Kind != EntryIndicatorWithdrawn {
		return nil
	}
	var body IndicatorBody
	if json.Unmarshal(e.Body, &body) != nil { // Validate has checked it
		return nil
	}
	var all []Indicator
	for n, g := range slices.Concat(body.Groups, body.WatchOnly) {
		for _, value := range g.Values {
			all = append(all, Indicator{
				Site: e.Site, Type: g.Type, Value: value, Reason: body.Reason, List: body.List, TLP: e.TLP, Person: e.Person,
				Verified: e.Verified, Until: g.Until.UTC(), Withdrawn: e.Kind == EntryIndicatorWithdrawn,
				Created: e.At, Updated: e.At, WatchOnly: n >= len(body.Groups), Confirmed: body.Confirmed,
			})
		}
	}
	return all
}

// Sightings returns the sightings in an entry, or nil for an entry of another kind.
func (e Entry) Sightings() []SightingItem {
	var body SightingBody
	if e.Kind != EntrySighting || json.Unmarshal(e.Body, &body) != nil { // Validate has checked it
		return nil
	}
	for i := range body.Items {
		body.Items[i].Site = e.Site
	}
	return body.Items
}

var indicatorTypePattern = regexp.MustCompile(`^[a-z0-9_]{1,40}$`)

// checkIndicators adds an invalid field for each part of an entry about indicators that no site would write.
func (e Entry) checkIndicators(wrong *fault.Fields) {
	author, ok := e.IndicatorAuthor()
	if !ok || e.Kind != EntrySighting && author != e.Site {
		wrong.Add("about", e.About, "indicators/SITE")
	}
	checkValue := func(kind, value string) {
		if !indicatorTypePattern.MatchString(kind) {
			wrong.Add("type", kind, "1 to 40 of a-z, 0-9 and '_'")
		}
		checkText(wrong, "value", value, 1, MaxIOCValue)
	}
	if e.Kind == EntrySighting {
		var body SightingBody
		if json.Unmarshal(e.Body, &body) != nil {
			wrong.Add("body", "", "a list of sightings")
		}
		for _, s := range body.Items {
			checkValue(s.Type, s.Value)
			if s.Alerts < 0 || s.Alerts > MaxFound || s.NotShared != nil && (*s.NotShared < 0 || *s.NotShared > MaxFound) ||
				!s.State.Searched() ||
				s.First != nil && !validTime(*s.First) || s.Last != nil && !validTime(*s.Last) {
				wrong.Add("sighting", s.Value, "the result of a search")
			}
		}
		return
	}
	var body IndicatorBody
	if json.Unmarshal(e.Body, &body) != nil {
		wrong.Add("body", "", "a list of indicators")
	}
	checkText(wrong, "reason", body.Reason, 0, MaxIndicatorReason)
	checkText(wrong, "list", body.List, 0, MaxIndicatorList)
	if body.Confirmed != "" && !indicatorTypePattern.MatchString(string(body.Confirmed)) {
		wrong.Add("confirmed", string(body.Confirmed), "1 to 40 of a-z, 0-9 and '_'")
	}
	count := 0
	for _, g := range slices.Concat(body.Groups, body.WatchOnly) {
		if !validTime(g.Until) {
			wrong.Add("until", g.Until.String(), timeForm)
		}
		for _, value := range g.Values {
			checkValue(g.Type, value)
		}
		count += len(g.Values)
	}
	if count > MaxEntryIndicators {
		wrong.Add("groups", itoa(count)+" indicators", "at most "+itoa(MaxEntryIndicators))
	}
}

// IndicatorTypes returns all types of indicators.
func IndicatorTypes() []string {
	var types []string
	for _, t := range IOCTypes() {
		types = append(types, string(t))
	}
	return append(types, Technique, Asset)
}

// IndicatorForm describes a value that an import recognises without a type.
const IndicatorForm = "an IP address, domain, URL, hash, e-mail address, CVE, file path, registry key or technique"

// ReadIndicator is [ReadValue] for the values of a list. Without a type, ok is false for a text that could only be the
// name of an asset.
func ReadIndicator(kind, text string) (typeName, value string, ok bool) {
	typeName, value, err := ReadValue(kind, text)
	if err != nil || kind == "" && typeName == Asset {
		return "", "", false
	}
	return typeName, value, true
}

// IndicatorTerm returns the search term for the value of an indicator.
func IndicatorTerm(kind, value string) SearchTerm {
	if kind == Technique || kind == Asset {
		return SearchTerm{Value: value}
	}
	return SearchTerm{Type: IOCType(kind), Value: value}
}

// IndicatorPeriod returns how long sites watch for a value of this type if no end date is given.
func IndicatorPeriod(kind string) time.Duration {
	const day = 24 * time.Hour
	switch IOCType(kind) {
	case IP:
		return 30 * day
	case MD5, SHA1, SHA256:
		return 365 * day
	default:
		return 90 * day
	}
}
