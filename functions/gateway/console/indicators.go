package console

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxSeenSites is the number of sites that the list names for one indicator.
const maxSeenSites = 8

// indicatorsPage lists the indicators of all sites, beside the form that adds some.
type indicatorsPage struct {
	Form indicatorForm

	Text, State, Site string
	States            []choice // Value is the path of the list
	Rows              []indicatorRow
	First, Last       int // positions of the rows in the whole list, from 1
	Total             int
	Failed            string // why there is no list

	FirstHref, NextHref string

	// Added is the result of the form, and Withdrawn the indicator that the person has just withdrawn. Both can be nil.
	Added     *ask.IndicatorsAdded
	Withdrawn *indicatorRow
}

type indicatorRow struct {
	federation.Indicator
	ID         string // see [stix.ID]
	Icon, Kind string
	Origin     string // name of the site that added it; empty: this site
	Ended      bool
	Restorable bool // whether it is withdrawn, but its end has not passed
	Seen       []seenRow
	SeenLeft   int // number of further sites that have seen it
	LastSeen   time.Time
}

// seenRow is the sighting of one site.
type seenRow struct {
	federation.Sighting
	Name   string // empty: this site
	Count  string // number of alerts
	Hidden int    // number of further alerts that the site does not share with this one
}

// Day returns the day on which sites stop watching for the value.
func (r indicatorRow) Day() string { return r.Until.UTC().Format("2 Jan 2006") }

// BlockState returns why the value is not in block lists, or that it is confirmed.
func (r indicatorRow) BlockState() string { return capitalise(blocklist.State(r.Indicator)) }

// AwaitsConfirmation reports whether a person can put the value into block lists.
func (r indicatorRow) AwaitsConfirmation() bool { return blocklist.AwaitsConfirmation(r.Indicator) }

func (k *Console) newIndicatorRow(i federation.Indicator, names map[federation.SiteID]string) indicatorRow {
	isPast := !i.Until.After(k.Now())
	row := indicatorRow{Indicator: i, ID: stix.ID(i), Icon: iocIcon(federation.IOCType(i.Type)),
		Kind:  iocName(federation.IOCType(i.Type)),
		Ended: i.Withdrawn || isPast, Restorable: i.Withdrawn && !isPast && i.Site == k.Site.ID}
	switch i.Type {
	case federation.Technique:
		row.Icon = "technique"
	case federation.Asset:
		row.Icon = "host"
	}
	if i.Site != k.Site.ID {
		row.Origin = nameOf(names, i.Site)
	}
	for _, s := range i.Sightings {
		if s.IsEmpty() {
			continue
		}
		if s.Last != nil && s.Last.After(row.LastSeen) {
			row.LastSeen = *s.Last
		}
		if len(row.Seen) == maxSeenSites {
			row.SeenLeft++
			continue
		}
		seen := seenRow{Sighting: s, Count: count(s.Alerts)}
		if s.State == federation.SearchPartial {
			seen.Count += "+"
		}
		if s.NotShared != nil {
			seen.Hidden = *s.NotShared
		}
		if s.Site != k.Site.ID {
			seen.Name = nameOf(names, s.Site)
		}
		row.Seen = append(row.Seen, seen)
	}
	return row
}

// indicatorsHref returns the path of the list with the filters of the given parameters and one other parameter.
func indicatorsHref(values url.Values, name, value string) string {
	next := url.Values{}
	for _, filter := range []string{"q", "state", "site"} {
		if v := values.Get(filter); v != "" {
			next.Set(filter, v)
		}
	}
	next.Set(name, value)
	return "/indicators?" + next.Encode()
}

// listIndicators returns the page with the indicators that the parameters select.
func (k *Console) listIndicators(r *http.Request, values url.Values) (indicatorsPage, error) {
	q := federation.IndicatorQuery{
		Page: federation.Page{Limit: pageSize}, Text: strings.TrimSpace(values.Get("q")),
		Site:  federation.SiteID(values.Get("site")),
		State: cmp.Or(federation.IndicatorState(values.Get("state")), federation.IndicatorsActive),
	}
	p := indicatorsPage{Text: q.Text, State: string(q.State), Site: string(q.Site)}
	for _, s := range federation.IndicatorStates() {
		p.States = append(p.States, choice{indicatorsHref(values, "state", string(s)), capitalise(string(s)), s == q.State})
	}
	if skip := values.Get("skip"); skip != "" {
		var err error
		if q.Skip, err = strconv.Atoi(skip); err != nil {
			return p, fault.New(fault.Invalid, "invalid skip %q: use a whole number", skip)
		}
	}
	found, err := callValid(r.Context(), k, ask.ListIndicators, q)
	if err != nil {
		return p, err
	}
	names := k.siteNames(r)
	for _, i := range found.Items {
		p.Rows = append(p.Rows, k.newIndicatorRow(i, names))
	}
	p.First, p.Last, p.Total = q.Skip+1, q.Skip+len(p.Rows), found.Total
	if q.Skip > 0 {
		p.FirstHref = indicatorsHref(values, "state", string(q.State))
	}
	if p.Last < p.Total && len(p.Rows) > 0 {
		p.NextHref = indicatorsHref(values, "skip", strconv.Itoa(p.Last))
	}
	return p, nil
}

func (k *Console) showIndicators(w http.ResponseWriter, r *http.Request) {
	values := r.URL.Query()
	p, err := k.listIndicators(r, values)
	if id := values.Get("withdrawn"); id != "" && err == nil {
		var i federation.Indicator
		if i, err = k.findIndicator(r, federation.OriginLocal, id); fault.Is(err, fault.NotFound) {
			err = nil // it has been added again
		} else if row := k.newIndicatorRow(i, nil); row.Withdrawn {
			p.Withdrawn = &row
		}
	}
	if err != nil {
		k.showError(w, r, "indicators", "Indicators", err)
		return
	}
	if added, err := strconv.Atoi(values.Get("added")); err == nil {
		unchanged, _ := strconv.Atoi(values.Get("unchanged"))  // without it, there is none
		watchOnly, _ := strconv.Atoi(values.Get("watch_only")) // likewise
		p.Added = &ask.IndicatorsAdded{Added: added, Unchanged: unchanged, WatchOnly: watchOnly}
	}
	p.Form.Values = values.Get("value")
	k.renderIndicators(w, r, http.StatusOK, p)
}

func (k *Console) renderIndicators(w http.ResponseWriter, r *http.Request, status int, p indicatorsPage) {
	p.Form.Today = k.Now().UTC().Format(time.DateOnly)
	k.show(w, r, status, "indicators", k.view(r, "indicators", "Indicators", p))
}

// addIndicators adds the values of the form. If that fails, it shows the form again with everything that the person has
// entered.
func (k *Console) addIndicators(w http.ResponseWriter, r *http.Request) {
	f := readIndicatorForm(r.PostForm)
	n, err := f.indicators()
	if err == nil {
		err = n.Validate()
	}
	if err == nil {
		var added ask.IndicatorsAdded
		if added, err = call(r.Context(), k, ask.AddIndicators, n); err == nil {
			result := url.Values{"added": {strconv.Itoa(added.Added)}, "unchanged": {strconv.Itoa(added.Unchanged)}}
			if added.WatchOnly > 0 {
				result.Set("watch_only", strconv.Itoa(added.WatchOnly))
			}
			http.Redirect(w, r, "/indicators?"+result.Encode(), http.StatusSeeOther)
			return
		}
	}
	problem := fault.Of(err)
	if len(problem.Fields) == 0 && problem.Code != fault.Conflict {
		f.Failed = "Not added: " + k.errorText(r, err)
	}
	f.explain(problem)
	p, err := k.listIndicators(r, url.Values{})
	if err != nil {
		p.Failed = k.errorText(r, err)
	}
	p.Form = f
	k.renderIndicators(w, r, problem.Code.HTTPStatus(), p)
}

// findIndicator returns the indicator with the given ID, which can have ended. An empty site is any site.
func (k *Console) findIndicator(r *http.Request, site federation.SiteID, id string) (federation.Indicator, error) {
	found, err := call(r.Context(), k, ask.ListIndicators,
		federation.IndicatorQuery{State: federation.IndicatorsAll, Site: site, IDs: []string{id}})
	if err != nil {
		return federation.Indicator{}, err
	}
	if len(found.Items) == 0 {
		return federation.Indicator{}, fault.New(fault.NotFound,
			"this site has no such indicator; it may have been changed or deleted")
	}
	return found.Items[0], nil
}

func (k *Console) withdrawIndicator(w http.ResponseWriter, r *http.Request) {
	id := r.PostFormValue("id")
	i, err := k.findIndicator(r, federation.OriginLocal, id)
	if err == nil {
		_, err = call(r.Context(), k, ask.WithdrawIndicators, ask.WithdrawnIndicators{
			Items: []ask.IndicatorInput{{Type: i.Type, Value: i.Value}},
		})
	}
	if err != nil {
		k.showError(w, r, "indicators", "Indicators", err)
		return
	}
	http.Redirect(w, r, "/indicators?"+url.Values{"withdrawn": {id}}.Encode(), http.StatusSeeOther)
}

// restoreIndicator adds a withdrawn indicator again as it was. With the field block, it confirms the value of any site
// for block lists (1), or ends the confirmation (0).
func (k *Console) restoreIndicator(w http.ResponseWriter, r *http.Request) {
	site, block := federation.SiteID(federation.OriginLocal), r.PostFormValue("block")
	if block == "1" {
		site = ""
	}
	i, err := k.findIndicator(r, site, r.PostFormValue("id"))
	if err == nil {
		n := ask.NewIndicators{
			Items: []ask.IndicatorInput{{Type: i.Type, Value: i.Value}}, Reason: i.Reason, Until: &i.Until, TLP: i.TLP,
			List: i.List, Unconfirm: i.WatchOnly || block == "0",
			Confirm: true, // the value has been shared before
		}
		if block == "1" {
			// The reason of a peer may not be meant for all peers of this site.
			if n.List, n.Unconfirm = "", false; i.Site != k.Site.ID || i.Reason == "" {
				n.Reason = "Reviewed in the console"
			}
		}
		_, err = call(r.Context(), k, ask.AddIndicators, n)
	}
	if err != nil {
		k.showError(w, r, "indicators", "Indicators", err)
		return
	}
	http.Redirect(w, r, "/indicators?added=1", http.StatusSeeOther)
}
