package console

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/shortid"
	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// alertPage is the data of the page of an alert, and of the panel beside the queue.
type alertPage struct {
	alertRow
	IsMine bool // the reader is the only owner
	Me     string
	// Closure says what it means for the origin if an owner at another site closes the alert, or why they cannot.
	// It can be empty.
	Closure string
	IOCs    []iocRow
	Hosts   []hostRow
	// Records is the number of records from which Hosts was made. The site keeps only the newest records.
	Records      int
	NewestRawLog string // empty if it is that of the alert
	HiddenAssets int    // number of further assets, which the API returns
	OriginID     string

	Cases       []federation.Case // that contain the alert
	CasesFailed string

	Related       federation.Related
	RelatedFailed string

	Watched       []watchedRow
	WatchedLeft   int // number of indicators that are not shown
	WatchedFailed string

	Results       []resultRow
	ResultsFailed string
	Calls         callMenu // the functions that the reader can call for the alert
	CallsFailed   string

	Entries        []entryRow
	StatusAt       *time.Time // when the status changed at this site
	OriginStatusAt *time.Time // when it changed at the origin
	TimelineFailed string
	Away           string // says that the origin is away, and which sites still get new entries

	Deliveries     []sharedRow
	DeliveriesLeft int // number of deliveries that are not shown
	SharingFailed  string
}

// iocRow is an IOC of an alert. Sites lists the sites that have seen it within a day, if there are several.
type iocRow struct {
	federation.IOC
	Sites    []string
	Alerts   int
	Verdicts []federation.Verdict
	Calls    callMenu
}

// hostRow is an asset of an alert with its records.
type hostRow struct {
	Name    string
	Records int
	Last    time.Time
	Path    string // of an SVG image with one stroke for each record, 146 wide and 12 high
}

// Href returns the path of the queue with the alerts of exactly this asset.
func (h hostRow) Href() string { return queueRequest{}.href(query.Equals(query.Asset, h.Name)) }

// entryRow is an entry of a timeline.
type entryRow struct {
	ID             string
	At             time.Time
	Person         string
	Verified       bool
	Unproven       bool   // whether no known key of the site fits the signature
	Site           string // empty: this site
	What           string
	File           *fileLink
	Text           string
	IsLocal        bool   // whether the author has kept the entry at this site
	Pending        string // names of the sites that have not received the entry yet
	PendingUnknown bool

	Alerts []caseAlertRow        // that the entry adds to a case
	Offer  *federation.OfferBody // of a case
	// Restores is the removed alert that the person can add to the case again, or nil.
	Restores *caseAlertRow
	kind     federation.EntryKind
	// Action is the text of a link next to the entry, and ActionPath its target.
	Action, ActionPath string
	isErasable         bool
}

// sharedRow is the delivery of an alert to one peer.
type sharedRow struct {
	Name, Icon, Class, Text string
	// Now says how the current gates would treat the alert, if differently.
	Now string
}

// showAlert shows one alert. If a part of the page is not available, it shows an error in its place.
func (k *Console) showAlert(w http.ResponseWriter, r *http.Request) {
	const title = "Alert"
	id := ask.AlertID{ID: r.PathValue("id")}
	a, err := callValid(r.Context(), k, ask.GetAlert, id)
	if fault.Is(err, fault.NotFound) && shortid.IsEnd(id.ID) && shortid.Of(id.ID) == id.ID {
		http.Redirect(w, r, queueRequest{}.href(query.Is(query.ID, id.ID)), http.StatusSeeOther)
		return
	}
	if err != nil {
		k.showError(w, r, "alert", title, err)
		return
	}
	v := k.view(r, "alert", a.Title, nil)
	principal, _ := access.PrincipalOf(r.Context())
	p := alertPage{alertRow: newAlertRow(a, v.MayWrite), HiddenAssets: a.AssetsTotal - len(a.AffectedAssets),
		Me: principal.Person().Name, IsMine: k.isOnlyOwner(a, principal.Person().Name)}
	rows := []alertRow{p.alertRow}
	k.markClosing(r, rows)
	p.alertRow = rows[0]
	names := k.siteNames(r)
	var parts sync.WaitGroup // each sets its own fields
	parts.Go(func() { p.IOCs = k.iocRows(r.Context(), a.IOCs, names) })
	parts.Go(func() { k.addHosts(r.Context(), &p) })
	parts.Go(func() { k.addTimeline(r, &p, names) })
	parts.Go(func() { k.addWatched(r, &p, names) })
	parts.Go(func() { k.addCases(r, &p) })
	parts.Go(func() { k.addResults(r, &p) })
	parts.Go(func() { k.addCalls(r, &p) })
	parts.Go(func() {
		var err error
		if p.Related, err = call(r.Context(), k, ask.RelatedAlerts, id); err != nil {
			p.RelatedFailed = k.errorText(r, err)
		}
	})
	if a.Origin == nil {
		parts.Go(func() { k.addDeliveries(r, &p, names) })
	}
	parts.Wait()
	p.placeResults()
	for i, row := range p.IOCs {
		for _, v := range p.Related.Values {
			if v.Value == row.Value && v.Alerts > 0 {
				p.IOCs[i].Alerts = max(row.Alerts, v.Alerts+1)
			}
		}
	}
	v.Data = p
	if r.FormValue("part") == "panel" {
		k.write(w, r, http.StatusOK, "alert", "panel", v)
		return
	}
	k.show(w, r, http.StatusOK, "alert", v)
}

// ShortID returns the end of the ID at the origin, by which queries and commands find the alert at every site.
func (p alertPage) ShortID() string {
	if o := p.Alert.Origin; o != nil {
		return shortid.Of(o.AlertID)
	}
	return shortid.Of(p.ID)
}

// RelatedSummary returns the number of related alerts with their highest severity, such as "3, up to critical".
func (p alertPage) RelatedSummary() string {
	switch {
	case p.RelatedFailed != "":
		return "not available"
	case len(p.Related.Alerts) == 0:
		return "none"
	}
	n := len(p.Related.Alerts)
	for _, unlisted := range p.Related.Unlisted {
		n += unlisted
	}
	return count(n) + ", up to " + string(p.Related.Alerts[0].Severity)
}

func statusChoices(selected federation.AlertStatus) (all []choice) {
	for _, s := range federation.AlertStatuses() {
		all = append(all, choice{string(s), capitalise(string(s)), s == selected})
	}
	return all
}

// iocRows returns the IOCs with the sites that have seen them, as far as they are known.
func (k *Console) iocRows(ctx context.Context, iocs []federation.IOC,
	names map[federation.SiteID]string) (rows []iocRow) {
	common, err := call(ctx, k, ask.Campaigns, ask.CampaignQuery{Hours: 24, Limit: ask.MaxCampaigns})
	if err != nil {
		common = ask.CampaignList{} // the list is only an addition
	}
	for _, i := range iocs {
		row := iocRow{IOC: i}
		for _, c := range common.Items {
			if c.Value != i.Value {
				continue
			}
			row.Alerts = c.Alerts
			for _, s := range c.Sites {
				row.Sites = append(row.Sites, nameOf(names, s))
			}
		}
		rows = append(rows, row)
	}
	return rows
}

func nameOf(names map[federation.SiteID]string, id federation.SiteID) string {
	if name := names[id]; name != "" {
		return name
	}
	return string(id)
}

// maxHosts is the number of assets for which the page shows the times of the records.
const maxHosts = 20

// addHosts adds the assets with the times of their records.
func (k *Console) addHosts(ctx context.Context, p *alertPage) {
	records, err := call(ctx, k, ask.Occurrences, ask.AlertID{ID: p.ID})
	if err != nil {
		records.Items = nil // the assets remain
	}
	if p.Records = len(records.Items); p.Records > 0 && records.Items[0].RawLog != p.RawLog {
		p.NewestRawLog = records.Items[0].RawLog
	}
	p.Hosts = hostsOf(p.AffectedAssets, records.Items)
}

func hostsOf(assets []string, records []federation.Occurrence) []hostRow {
	var first, last time.Time
	for _, o := range records {
		if first.IsZero() || o.At.Before(first) {
			first = o.At
		}
		if o.At.After(last) {
			last = o.At
		}
	}
	var hosts []hostRow
	for _, asset := range assets[:min(len(assets), maxHosts)] {
		h := hostRow{Name: asset}
		var path strings.Builder
		for _, o := range records {
			if !slices.Contains(o.AffectedAssets, asset) {
				continue
			}
			h.Records++
			if o.At.After(h.Last) {
				h.Last = o.At
			}
			x := 143.0
			if span := last.Sub(first); span > 0 {
				x = 3 + 140*float64(o.At.Sub(first))/float64(span)
			}
			fmt.Fprintf(&path, "M%.0f 3v9", x)
		}
		if len(records) > 1 { // a single stroke says nothing
			h.Path = path.String()
		}
		hosts = append(hosts, h)
	}
	return hosts
}

// addTimeline adds what people at all sites wrote about the alert, newest first.
func (k *Console) addTimeline(r *http.Request, p *alertPage, names map[federation.SiteID]string) {
	timeline, err := call(r.Context(), k, ask.Timeline, ask.AlertID{ID: p.ID})
	if err != nil {
		p.TimelineFailed = k.errorText(r, err)
		return
	}
	p.Away = entrytext.Away(timeline.OriginAway, timeline.PendingUnknown,
		func(id federation.SiteID) string { return nameOf(names, id) },
		func(at *time.Time) string { return momentInText(at) })
	if p.Closure = k.closureText(p.Alert, p.Me, timeline.Items); p.Closure == "" {
		p.Closure = k.lostOwnerText(r.Context(), p.Alert)
	}
	var texts entrytext.Timeline
	for _, e := range timeline.Items {
		row := k.newEntryRow(e, texts.Next(e.Entry), names)
		if site := adoptedFrom(e.Entry, timeline.Items); site != "" {
			row.What += " (the change at " + nameOf(names, site) + " counts at the origin)"
		}
		row.IsLocal = !e.IsErased() && !e.TLP.Shareable() && p.TLP.OrDefault().Shareable()
		p.Entries = append(p.Entries, row)
	}
	slices.Reverse(p.Entries)
	k.linkErasures(r, p.Entries, "/alerts/"+p.ID)
	for _, e := range slices.Backward(timeline.Items) {
		if e.Kind == federation.EntryStatus {
			if at := e.At; e.Site == k.Site.ID && p.StatusAt == nil {
				p.StatusAt = &at
			} else if p.Origin != nil && e.Site == p.Origin.SiteID && p.OriginStatusAt == nil {
				p.OriginStatusAt = &at
			}
		}
	}
}

// newEntryRow returns an entry with the parts that timelines of alerts and cases have in common.
func (k *Console) newEntryRow(e ask.TimelineEntry, text entrytext.Description,
	names map[federation.SiteID]string) entryRow {
	row := entryRow{ID: e.ID, kind: e.Kind, At: e.At, Person: e.Person, Verified: e.Verified,
		Unproven: !e.SignatureVerified, What: text.Summary, Text: text.Detail}
	if e.Site != k.Site.ID {
		row.Site = nameOf(names, e.Site)
	}
	row.PendingUnknown = e.PendingUnknown
	row.Pending = entrytext.Sites(e.PendingAt, func(id federation.SiteID) string { return nameOf(names, id) })
	if len(e.AlsoBy) > 0 {
		row.What += " (also at " + entrytext.Sites(e.AlsoBy, func(id federation.SiteID) string {
			return nameOf(names,
				id)
		}) + ")"
	}
	if e.Void {
		row.What += " (" + entrytext.Void + ")"
	}
	row.isErasable = !e.IsErased() && (e.Kind == federation.EntryNote || e.Kind == federation.EntryEvidence)
	if e.Kind == federation.EntryEvidence && !e.IsErased() {
		row.File = newFileLink(bodyOf[federation.EvidenceBody](e))
		row.File.IsMissing = e.FileMissing
	}
	return row
}

// bodyOf returns the body of an entry. Fields that do not fit stay empty.
func bodyOf[T any](e ask.TimelineEntry) (body T) {
	_ = json.Unmarshal(e.Body, &body) // an entry of a newer version can have other fields
	return body
}

// addDeliveries adds one row per peer to the page: whether the peer has the alert and, if not, why. If the current
// sharing gates would decide differently, the row says so.
func (k *Console) addDeliveries(r *http.Request, p *alertPage, names map[federation.SiteID]string) {
	d, err := call(r.Context(), k, ask.AlertDeliveries, ask.AlertID{ID: p.ID})
	if err != nil {
		p.SharingFailed = k.errorText(r, err)
		return
	}
	preview, err := call(r.Context(), k, ask.PreviewSharing, federation.NewAlert{
		Title: p.Title, Severity: p.Severity, TLP: p.TLP, Source: p.Source, AffectedAssets: p.AffectedAssets,
		IOCs: federation.IOCInput{Items: p.Alert.IOCs},
	})
	if err != nil {
		preview.Peers = nil // the deliveries remain
	}
	notStored := func(d federation.AlertDelivery) bool { return d.State != federation.DeliveryStored }
	deliveries, left := limitRows(d.Deliveries, notStored)
	p.DeliveriesLeft = left
	for _, d := range deliveries {
		row := newSharedRow(d)
		row.Name = nameOf(names, d.Peer)
		for _, now := range preview.Peers {
			switch {
			case now.Peer != d.Peer:
			case now.Admitted && d.State == federation.DeliveryNotShared:
				row.Now = "The current rules would share it."
			case !now.Admitted && d.State == federation.DeliveryStored:
				row.Now = "The current rules would not share it: " + now.Reason + "."
			}
		}
		p.Deliveries = append(p.Deliveries, row)
	}
}

func newSharedRow(d federation.AlertDelivery) sharedRow {
	row := sharedRow{}
	switch d.State {
	case federation.DeliveryStored:
		row.Icon, row.Text = "check", "received"
	case federation.DeliveryQueued:
		row.Icon, row.Class, row.Text = "clock", "warn", "pending"
	case federation.DeliveryNotShared:
		row.Icon, row.Class, row.Text = "lock", "soft", "not shared"
	case federation.DeliveryRejected:
		row.Icon, row.Class, row.Text = "cut", "bad", "rejected"
	default:
		row.Icon, row.Class, row.Text = "info", "soft", "unknown"
	}
	if d.Detail != "" && d.State != federation.DeliveryStored {
		row.Text += ": " + d.Detail
	}
	return row
}

// errorText returns the text that a page shows in place of a part that is not available.
func (k *Console) errorText(r *http.Request, err error) string {
	f := fault.Of(err)
	if f.Code == fault.Internal {
		k.OnInternalError(r.Context(), err)
	}
	return errorSentence(f)
}
