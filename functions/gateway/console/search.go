package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway/internal/audittrail"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/valuelist"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// searchPeriod is a value of the parameter within.
type searchPeriod struct {
	value, name string
	// Start is the label of the start of the strip in which each site shows its alerts, and length its length.
	Start  string
	length time.Duration
}

// searchPeriods are the periods of a search. The first one covers all alerts, although its strip does not.
var searchPeriods = []searchPeriod{
	{"", "Any time", "30 days ago", 30 * 24 * time.Hour},
	{"24h", "Last 24 hours", "24 hours ago", 24 * time.Hour},
	{"7d", "Last 7 days", "7 days ago", 7 * 24 * time.Hour},
	{"30d", "Last 30 days", "30 days ago", 30 * 24 * time.Hour},
	{"90d", "Last 90 days", "90 days ago", 90 * 24 * time.Hour},
	{"365d", "Last 365 days", "365 days ago", 365 * 24 * time.Hour},
}

// readSearchPeriod returns the period with the given value, and the options of the form.
func readSearchPeriod(value string) (period searchPeriod, options []choice, err error) {
	for _, p := range searchPeriods {
		if options = append(options, choice{p.value, p.name, p.value == value}); p.value == value {
			period = p
		}
	}
	if period.length == 0 {
		err = badfield.Error("the search is not valid", "within", value, "24h, 7d, 30d, 90d or 365d")
	}
	return period, options, err
}

// Scope returns which alerts a search of the period covers.
func (p searchPeriod) Scope() string {
	if p.value == "" {
		return "all stored alerts"
	}
	return "the " + strings.ToLower(p.name)
}

type searchPage struct {
	Value, Kind string
	All         bool // whether other sites are searched too
	match       federation.MatchMode
	Period      searchPeriod
	Periods     []choice
	AllHref     string
	Watched     bool // whether the value is an active indicator
	Answers     []answerRow
	Cases       *federation.FoundCases
	Failed      string
	List        *listResult // set if Value is a list
}

// readSearch returns the page for the fields of the form, without results.
func readSearch(values url.Values) (p searchPage, err error) {
	p = searchPage{Value: strings.TrimSpace(values.Get("value")), All: values.Get("sites") == "all",
		match: federation.MatchMode(values.Get("match"))}
	p.Period, p.Periods, err = readSearchPeriod(values.Get("within"))
	return p, err
}

// Exact reports whether only equal values match.
func (p searchPage) Exact() bool { return p.match == federation.MatchExact }

// href returns the path of the search for the one value of the page, with further pairs of a parameter and its value.
func (p searchPage) href(pairs ...string) string {
	next := url.Values{"value": {p.Value}}
	if !valuelist.Read(p.Value).IsSingle() {
		next.Set("value", `"`+p.Value+`"`)
	}
	for pair := range slices.Chunk(append(pairs, "within", p.Period.value, "match", string(p.match)), 2) {
		if pair[1] != "" {
			next.Set(pair[0], pair[1])
		}
	}
	return "/search?" + next.Encode()
}

// QueueHref returns the path of the queue with the stored alerts that match the value, where they can be assigned or
// added to a case.
func (p searchPage) QueueHref() string {
	if p.Exact() {
		return queueRequest{}.href(query.Equals(query.Value, p.Value))
	}
	return valueHref("", p.Value)
}

// TextHref returns the path of the queue with the alerts that contain the value in any text.
func (p searchPage) TextHref() string { return queueRequest{}.href(query.Is(query.Word, p.Value)) }

// answerRow is the result of one site. Src is set if the script must fetch it.
type answerRow struct {
	federation.Found
	Name, Src         string
	Icon, Class, Text string
	Local             bool
	Confirm           string // path of the search that the person must confirm first
	Marks             []int  // positions of the newest alerts in the period, from 0 to 297
}

// showSearch shows the alerts of all sites that contain one value. Other sites see the value, so they are searched only
// if the person asks for it.
func (k *Console) showSearch(w http.ResponseWriter, r *http.Request) {
	const title = "Search"
	values := r.URL.Query()
	p, err := readSearch(values)
	if err != nil {
		p.Failed = k.errorText(r, err)
	} else if list := valuelist.Read(p.Value); !list.IsSingle() && !values.Has("site") {
		k.searchList(r, &p, list, func(int) {})
	}
	if p.Value == "" || err != nil || p.List != nil {
		k.showStatic(w, r, http.StatusOK, "search", title, p)
		return
	}
	names := k.siteNames(r)
	site := values.Get("site")
	q := k.searchQuery(r, p)
	q.Site, q.Confirmed = site, values.Get("confirmed") != ""
	q.From = audittrail.AddressOf(r.Context())
	result, err := call(r.Context(), k, ask.FindValue, q)
	if site != "" {
		row := answerRow{Found: federation.Found{Site: federation.SiteID(site)}, Name: nameOf(names, federation.SiteID(site))}
		switch {
		case err != nil && fault.Of(err).Code == fault.Conflict:
			row.Icon, row.Class, row.Text = "lock", "warn",
				"Not searched: the value occurs here only in alerts that must not leave this site"
			if strings.Contains(fault.Of(err).Message, " is an indicator ") {
				row.Text = "Not searched: the value is an indicator that must not leave this site"
			}
			if strings.Contains(fault.Of(err).Message, " is in a case ") {
				row.Text = "Not searched: the value is in a case that must not leave this site"
			}
			row.Confirm = p.href("sites", "all", "confirmed", "1")
		case err != nil || len(result.Items) == 0:
			row.Icon, row.Class, row.Text = "cut", "bad", "Failed"
		default:
			row = k.newAnswer(result.Items[0], names, p.Period)
		}
		k.write(w, r, http.StatusOK, "search", "answer", k.view(r, "search", title, row))
		return
	}
	if err != nil {
		p.Failed = k.errorText(r, err)
	} else {
		p.Value, p.Kind, p.Cases = result.Value, kindName(result.SearchTerm), result.Cases
		for _, f := range result.Items {
			p.Answers = append(p.Answers, k.newAnswer(f, names, p.Period))
		}
	}
	if watched, err := k.watched(r.Context(), []string{p.Value}); err == nil { // otherwise, the person can add it again
		p.Watched = len(watched) > 0
	}
	p.AllHref = p.href("sites", "all")
	if p.All && p.Failed == "" {
		var others []answerRow
		for id, name := range names {
			if id == k.Site.ID {
				continue
			}
			others = append(others, answerRow{Found: federation.Found{Site: id}, Name: name,
				Src:  p.href("site", string(id), "confirmed", values.Get("confirmed")),
				Icon: "clock", Class: "soft", Text: "Searching …"})
		}
		slices.SortFunc(others, func(a, b answerRow) int { return cmp.Compare(a.Name, b.Name) })
		p.Answers = append(p.Answers, others...)
	}
	k.showStatic(w, r, http.StatusOK, "search", p.Value+", search", p)
}

// searchQuery returns the request that searches this site.
func (k *Console) searchQuery(r *http.Request, p searchPage) ask.SearchQuery {
	principal, _ := access.PrincipalOf(r.Context())
	q := ask.SearchQuery{Value: p.Value, Match: p.match, Principal: principal}
	if p.Period.value != "" {
		q.Since = k.Now().Add(-p.Period.length)
	}
	return q
}

func kindName(term federation.SearchTerm) string {
	switch {
	case term.Type == "":
		return "Asset or technique"
	case term.Type == federation.IP && federation.IsNetwork(term.Value):
		return "Network"
	}
	return iocName(term.Type)
}

func (k *Console) newAnswer(f federation.Found, names map[federation.SiteID]string, period searchPeriod) answerRow {
	row := answerRow{Found: f, Name: nameOf(names, f.Site), Local: f.Site == k.Site.ID}
	switch f.State {
	case federation.SearchComplete:
		row.Icon, row.Text = "check", "Complete"
		if f.ExcludesSensors {
			row.Text = "Complete, without the sensors that its gate excludes"
		}
	case federation.SearchPartial:
		row.Icon, row.Class, row.Text = "slow", "warn", "Partial: counted the newest "+count(federation.MaxFound)+" matches"
		if f.Indexing {
			row.Text = "Partial: indexing older alerts"
		}
	case federation.SearchNotSearched:
		row.Icon, row.Class, row.Text = "lock", "soft", "Not searched: a gate removes this type of IOC"
		if f.OnHold {
			row.Text = "Not searched: the site holds its alerts"
		}
	case federation.SearchTimeout:
		row.Icon, row.Class, row.Text = "clock", "warn", "Timeout"
	case federation.SearchUnreachable:
		row.Icon, row.Class, row.Text = "cut", "bad", "Unreachable"
		if f.Since != nil {
			row.Text += " since " + momentInText(f.Since)
		}
	default:
		row.Icon, row.Class, row.Text = "info", "soft", "Version too old"
	}
	now := k.Now()
	for _, a := range f.Newest {
		if age := now.Sub(a.CreatedAt); age >= 0 && age <= period.length {
			row.Marks = append(row.Marks, int(297*(1-float64(age)/float64(period.length))))
		}
	}
	return row
}

// Href returns the path of the alert at this site, or an empty text if the alert has not arrived here.
func (a answerRow) Href(f federation.FoundAlert) string {
	switch {
	case a.Local:
		return "/alerts/" + url.PathEscape(f.ID)
	case f.LocalID != "":
		return "/alerts/" + url.PathEscape(f.LocalID)
	}
	return ""
}
