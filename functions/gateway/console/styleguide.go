package console

import (
	"bytes"
	"fmt"
	"html/template"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The style guide shows all components of the console in every state. It uses the templates of the pages and the
// example data in this file.

type guidePage struct{ Sections []guideSection }

type guideSection struct {
	Name  string
	Small bool // whether several examples fit into one line
	Parts []guidePart
}

// guidePart is an example of a component in one state. Class is the CSS class of the page body in this state.
type guidePart struct {
	Name, Class string
	HTML        template.HTML
}

func (k *Console) showStyleGuide(w http.ResponseWriter, r *http.Request) {
	if !k.StyleGuide {
		k.showError(w, r, "styleguide", "Style guide", fault.New(fault.NotFound,
			"the style guide is disabled; set CONSOLE_STYLEGUIDE=true to enable it"))
		return
	}
	k.showStatic(w, r, http.StatusOK, "styleguide", "Style guide", k.guide())
}

// guideTime is the fixed time of all examples.
var guideTime = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func (k *Console) guide() guidePage {
	part := func(name, page, template string, data any) guidePart {
		return guidePart{Name: name, HTML: k.part(page, template, data, true)}
	}
	readOnly := func(name, page, template string, data any) guidePart {
		return guidePart{Name: name, HTML: k.part(page, template, data, false)}
	}
	each := func(page, template string, values ...any) (all []guidePart) {
		for _, v := range values {
			all = append(all, part(fmt.Sprint(v), page, template, v))
		}
		return all
	}
	alerts := guideAlerts()
	errorOf := func(f *fault.Error) errorPage {
		return errorPage{Heading: f.Code.Title(), Text: f.Message + "."}
	}
	return guidePage{append(append(k.guideWork(alerts), k.guideCases()...), []guideSection{
		{"Severities", true, each("queue", "sev", severities()...)},
		{"Map", false, []guidePart{
			part("all statuses and causes", "map", "live", newMapPage(guideMesh(8), linkFilter{})),
			part("two sites", "map", "live", newMapPage(guideMesh(2), linkFilter{})),
			part("one site", "map", "live", newMapPage(guideMesh(1), linkFilter{})),
			part("with a filter", "map", "live", newMapPage(guideMesh(14), linkFilter{})),
			part("outage, at the top of every page", "map", "away", view{Data: newAwayNotice(guideMesh(8).Topology, nil)}),
			part("no matching links", "map", "live", newMapPage(guideMesh(2), linkFilter{Site: "none"})),
		}},
		k.guideMaps(),
		{"Matrix", false, []guidePart{part("eight sites", "matrix", "live", matrixPage{Summary: guideMesh(8).Summary,
			Matrix: meshmap.NewMatrix(guideMesh(8).Topology), Names: siteNames(guideMesh(8).Topology)})}},
		{"Link", false, []guidePart{
			part("degraded, with a history", "link", "live", guideLink()),
			part("without history", "link", "live",
				linkPage{State: "Healthy", Own: guideMesh(2).Own, Peer: guideMesh(2).Links[0].Peer,
					Availability: "100 % available in 1 h", Directions: []direction{
						{"Site 0", meshmap.Half{Status: federation.Healthy}},
					},
					NoChart: "No latency was measured in this period.", Failed: "The function ledger is not available."}),
		}},
		{"Site", false, []guidePart{
			part("with open alerts", "site", "live", guideSite(2, 1)),
			part("not responding", "site", "live", guideSite(8, 2)),
		}},
		k.guidePolicy(),
		k.guideFunctions(alerts[0]),
		k.guideSources(), k.guideSettings(),
		{"Deliveries", false, []guidePart{
			part("with dead letters", "deliveries", "live", guideDeliveries()),
			readOnly("read-only access", "deliveries", "live", deliveriesPage{Deliveries: guideDeliveries().Deliveries[:2],
				ShowLetters: true, LettersFailed: "The function deadletters is not available."}),
			part("passed drill", "drill", "live", newDrillPage(guideDrill(0))),
			part("failed drill", "drill", "live", newDrillPage(guideDrill(3))),
			part("without peers", "deliveries", "live", deliveriesPage{ShowLetters: true}),
		}},
		{"Errors", false, []guidePart{
			part("internal error", "problem", "live", errorPage{Heading: fault.Internal.Title(),
				Text: "An internal error occurred.", ID: "0199aa55-0000-7000-8000-000000000001"}),
			part("function not available", "problem", "live", errorPage{Heading: fault.Unavailable.Title(),
				Text:    "The function topologyquery is not available.",
				Command: "auroramesh run   # details: curl " + k.Base + "/health"}),
			part("not found", "problem", "live", errorOf(fault.New(fault.NotFound, "unknown alert %q", "0199"))),
			part("invalid request", "problem", "live", errorOf(fault.New(fault.Invalid, "invalid filter"))),
			part("no permission", "problem", "live", forbidden(access.SitesRead)),
		}},
		{"Sign-in", false, []guidePart{
			part("with a password", "sign-in", "live", SignIn{Next: "/"}),
			part("after the end of a session", "sign-in", "live", SignIn{Next: "/", HasEnded: true}),
			part("with a rejected API key", "sign-in", "live",
				SignIn{Next: "/", Error: "The API key was rejected: unknown key."}),
			part("with an identity provider", "sign-in", "live", SignIn{Next: "/", Issuer: "/sign-in"}),
			part("without sign-in", "person", "live", Person{Next: "/", Name: "Ana"}),
			part("with an invalid name", "person", "live", Person{
				Next: "/", Name: "Ana", Error: "Use at most 100 visible characters.",
			}),
		}},
	}...)}
}

// part renders one template of a page for the style guide. mayWrite adds the controls for changes.
func (k *Console) part(page, name string, data any, mayWrite bool) template.HTML {
	v := data
	switch name {
	case "live", "table", "panel", "keys": // these templates expect a view
		v = view{Page: page, Title: "Example", Site: k.Site, Authenticated: true, MayWrite: mayWrite, Data: data}
	}
	var out bytes.Buffer
	if err := k.pages[page]().ExecuteTemplate(&out, name, v); err != nil {
		panic(fmt.Errorf("rendering %s of %s: %w", name, page, err)) // a defect in a template
	}
	unique := idAttributes.ReplaceAllString(out.String(), fmt.Sprintf(` $1="$2-%d"`, guideIDs.Add(1)))
	// The focus would scroll the page to this example.
	unique = strings.ReplaceAll(unique, " autofocus", "")
	return template.HTML(unique) //nolint:gosec // the template has escaped its data
}

// guideIDs numbers the examples.
var guideIDs atomic.Int64

// idAttributes matches the attributes that contain an ID. IDs must be unique in the page.
var idAttributes = regexp.MustCompile(` (id|for|aria-labelledby|aria-describedby)="([^"]+)"`)

func severities() (all []any) {
	for _, s := range federation.Severities() {
		all = append(all, s)
	}
	return all
}

func guideAlerts() []federation.Alert {
	var all []federation.Alert
	titles := []string{"Command and control beacon over HTTPS",
		"Mass encryption of files on a server with a title that does not fit into one line of the queue on any screen",
		"Sign-in from a new country", "Lookups of a domain first seen today", "Agent updated", "Port scan"}
	for i, status := range federation.AlertStatuses() {
		n := federation.NewAlert{
			Title: titles[i], Severity: federation.Severities()[i%5], Source: "suricata",
			Description:    "Regular connections to a host that others have reported.",
			AffectedAssets: []string{"ws-017", "10.1.2.3"}[:1+i%2], MitreTechniques: []string{"T1071.001", "T1105"}[:1+i%2],
			IOCs: federation.IOCInput{Items: []federation.IOC{
				{Type: federation.Domain, Value: "update.example.net"},
				{Type: federation.SHA256, Value: "95c85a01259054c8fa48f6cefbce1e4b46e7de92c48c043c6725515e5f972bcd"},
			}},
			RawLog: `{"event_type":"alert","src_ip":"10.1.2.3","dest_ip":"203.0.113.7","alert":{"signature":"ET beacon"}}`,
		}
		a := n.Alert(fmt.Sprintf("0199aa55-0000-7000-8000-00000000000%d", i), guideTime.Add(-time.Duration(i)*time.Minute))
		a.Status = status
		if i%2 == 1 {
			a.Origin = &federation.Origin{SiteID: "site-01", SiteName: "Site 1", RaisedAt: a.CreatedAt.Add(-2 * time.Second),
				ReceivedAt: a.CreatedAt, Status: federation.Escalated, UpdatedAt: a.CreatedAt}
		}
		all = append(all, a)
	}
	all[0].Occurrences, all[0].Attention = 12, &federation.Attention{At: guideTime, Reason: federation.AttentionAsset}
	all[3].Origin.SiteName = "johannesburg-plant"
	all[1].Retraction = &federation.Retraction{Reason: "A test of the sensor", At: guideTime}
	return all
}

// guideMesh returns a mesh of n sites as site-00 sees it. Its links have every status and cause.
func guideMesh(n int) mesh {
	t := federation.Topology{SiteID: "site-00", GeneratedAt: guideTime}
	fast, slow := 12.3, 187.0
	measured := &federation.Latency{LastMs: &fast, MedianMs: &fast, P99Ms: &slow, JitterMs: &fast, Echoes: 120,
		MeasuredAt: guideTime}
	lossy := &federation.Latency{LastMs: &slow, MedianMs: &slow, P99Ms: &slow, JitterMs: &fast, Loss: 0.15, Echoes: 120,
		MeasuredAt: guideTime}
	causes := append([]federation.Cause{""}, federation.Causes()...)
	m := mesh{now: guideTime, Deliveries: map[federation.SiteID]federation.Delivery{},
		Histories: map[string]federation.History{},
		Received:  map[federation.SiteID]int{"site-01": 88},
		Open:      &federation.OpenAlertsList{}}
	for i := range n {
		id := federation.SiteID(fmt.Sprintf("site-%02d", i))
		m.Open.Items = append(m.Open.Items, federation.OpenAlerts{Site: id, Critical: (i * 5) % 7, High: i,
			OldestCritical: new(guideTime.Add(-time.Duration(i+1) * 9 * time.Minute))})
		s := federation.Site{ID: id, Name: fmt.Sprintf("Site %d", i), Tier: federation.Secondary, Status: federation.Online,
			Version: "1.2.0", AgentsTotal: 120, AgentsOnline: 118 - i, FirstSeenAt: guideTime.Add(-24 * time.Hour),
			LastHeartbeatAt: &guideTime}
		if i == 0 {
			s.Tier, s.Local = federation.Primary, true
			t.Sites = append(t.Sites, s)
			continue
		}
		l := federation.NewLink("site-00", id, guideTime.Add(-3*time.Second))
		l.Latency = measured
		l.PeerView = &federation.LinkView{Peer: "site-00", Status: federation.Healthy, Latency: measured, At: guideTime}
		waiting := 0
		if cause := causes[(i-1)%len(causes)]; cause != "" && (n <= 10 || i%9 == 0) {
			l.Status, l.Cause, l.Latency, l.Since = federation.LinkDegraded, cause, lossy, guideTime.Add(-3*time.Minute)
			switch cause {
			case federation.PeerLeaving, federation.TransportDisconnected, federation.HeartbeatLate:
				waiting = 7
				l.Status, l.LastHeartbeatAt, l.Latency, l.PeerView = federation.Down, new(guideTime.Add(-187*time.Second)), nil, nil
				s.Status, s.LastHeartbeatAt = federation.Offline, l.LastHeartbeatAt
			case federation.EchoLost:
				s.Status = federation.SiteDegraded
			}
			m.Histories[l.ID] = federation.NewHistory(l.ID, guideTime.Add(-24*time.Hour), guideTime, federation.Healthy,
				[]federation.Transition{
					{ID: l.ID, From: "healthy", To: string(l.Status), At: guideTime.Add(-3 * time.Minute), Cause: cause},
				})
		}
		m.Deliveries[id] = federation.Delivery{Peer: id, Direction: federation.Outbound, Reachable: true, Pending: &waiting,
			LastDay:        &federation.AlertCounts{Shared: new(1204), Stored: 1204 - waiting},
			Reconciliation: &federation.Reconciliation{At: guideTime}}
		t.Links, t.Sites = append(t.Links, l), append(t.Sites, s)
	}
	m.setTopology(t)
	return m
}

// guideSite returns the page of site i in a mesh of n sites.
func guideSite(n, i int) sitePage {
	m := guideMesh(n)
	p := newSitePage(m, m.Sites[i])
	if p.Class != "bad" {
		open := alertrule.Page{QueryPage: federation.QueryPage{Items: guideAlerts()}}
		p.Alerts = openAlertRows(open, guideTime, maxSiteAlerts)
		p.Functions = []functionRow{
			{Name: "alertsink", Version: "1.2.0", Processes: 2, Mean: "–"},
			{
				Name: "topologyquery", Version: "1.2.0", Processes: 1, Requests: 1204,
				Errors: 1, Mean: "2.1 ms",
			},
		}
	}
	return p
}

func guideLink() linkPage {
	m := guideMesh(8)
	l := m.Links[slices.IndexFunc(m.Links, func(l meshmap.Link) bool { return l.Cause() == federation.EchoLost })]
	at := func(hours float64) time.Time { return guideTime.Add(-time.Duration(hours * float64(time.Hour))) }
	h := federation.NewHistory(l.ID, at(24), guideTime, federation.Healthy, []federation.Transition{
		{From: "healthy", To: "down", At: at(18), Cause: federation.TransportDisconnected},
		{From: "down", To: "healthy", At: at(17)},
		{From: "healthy", To: "degraded", At: at(2), Cause: federation.EchoLost},
	})
	latency := federation.LatencyHistory{LinkID: h.LinkID, From: h.From, To: h.To, StepMinutes: 6}
	for i := range 240 {
		median, slowest := 12+float64(i%17)/4, 20+float64(i*7%23)
		p := federation.LatencyPoint{At: h.From.Add(time.Duration(i) * 6 * time.Minute), MedianMs: &median,
			MaxMs: &slowest, Echoes: 360}
		switch {
		case i >= 60 && i < 70:
			p.MedianMs, p.MaxMs, p.Lost = nil, nil, 360
		case i >= 220:
			median, slowest, p.Lost = median*9, slowest*8, 40
		}
		latency.Points = append(latency.Points, p)
	}
	p := newLinkPage(m, l, h, 24)
	p.addLatency(latency, h, l)
	p.addDeliveries(guideDeliveriesOf(l.Peer.ID), m)
	return p
}

func guideDeliveriesOf(peer federation.SiteID) []federation.Delivery {
	good := &federation.Reconciliation{At: guideTime, Compared: 1204}
	return []federation.Delivery{
		{Peer: peer, Direction: federation.Outbound, Reachable: true, Pending: new(0), Reconciliation: good,
			LastDay: &federation.AlertCounts{Shared: new(1204), Stored: 1201, Rejected: 3, NotShared: []federation.NotShared{
				{Rule: federation.RuleSource, Source: "edr", Alerts: 2790}, {Rule: federation.RuleMinSeverity, Alerts: 48},
				{Rule: federation.RuleTLP, Alerts: 2}}}},
		{Peer: peer, Direction: federation.Inbound, Reachable: true, Pending: new(0), Reconciliation: good,
			LastDay: &federation.AlertCounts{Shared: new(88), Stored: 88}},
	}
}

func guideDeliveries() deliveriesPage {
	waits, dropped := 754.0, guideTime.Add(-time.Hour)
	d := federation.Deliveries{Backlog: federation.Backlog{Messages: 1210, Bytes: 6_600_000, MaxMessages: 1_000_000,
		MaxBytes: 2 << 30, Dropped: map[federation.Severity]int{federation.Info: 12}, DroppedAt: &dropped}}
	d.Deliveries = append(guideDeliveriesOf("site-01"),
		federation.Delivery{Peer: "site-02", Direction: federation.Outbound, Reachable: true, Pending: new(104),
			OldestPendingSeconds: &waits, LastDay: &federation.AlertCounts{Shared: new(1204), Stored: 1100},
			Reconciliation: &federation.Reconciliation{At: guideTime, Lost: 3, Duplicated: 1}},
		federation.Delivery{Peer: "site-02", Direction: federation.Inbound, Detail: "site-02 does not answer",
			LastDay: &federation.AlertCounts{Stored: 12}},
		federation.Delivery{Peer: "site-03", Direction: federation.Outbound, PassedBy: "site-00", ProvedUntil: &guideTime,
			Reachable: true, Pending: new(6), OldestPendingSeconds: new(12.0),
			LastDay: &federation.AlertCounts{Shared: new(1204), Stored: 1198}})
	p := newDeliveriesPage(d, guideMesh(8))
	p.ShowLetters, p.LettersTotal = true, 27
	p.Drills = []drillPage{newDrillPage(guideDrill(0)), newDrillPage(guideDrill(3))}
	for i, reason := range []string{"the alert of site-09 came from site-02", "the message is not valid JSON"} {
		p.Letters = append(p.Letters, ask.DeadLetter{ID: uint64(i + 1), Function: "alertsink", Reason: reason,
			Source: "site-02/ALERTS_site-02/site-00", At: guideTime})
	}
	return p
}

func guideDrill(lost int) drillreport.Report {
	caught, seen := 0.9, 0.05
	r := drillreport.Report{
		Run: "1k3fxx", Link: "link-site-00-site-01", Running: true, Meanwhile: 300, Raised: 340, Fault: "cut", Rate: 10,
		FaultAt: guideTime, HealedAt: guideTime.Add(15 * time.Second), TimeoutSeconds: 60, Converged: lost == 0,
		Directions: []drillreport.Direction{
			{From: "site-00", To: "site-01", Accepted: 170, DuringFault: 150, Stored: 170, CaughtUpSeconds: &caught},
			{From: "site-01", To: "site-00", Accepted: 170, DuringFault: 150, Stored: 170 - lost, Lost: lost},
		},
		Detections: []drillreport.Detection{
			{Site: "site-00", Seconds: &seen, Status: federation.Down, Cause: federation.TransportDisconnected},
			{Site: "site-01"},
		},
	}
	for i := range lost {
		r.Directions[1].LostIDs = append(r.Directions[1].LostIDs, fmt.Sprintf("0199aa55-0000-7000-8000-00000000000%d", i))
	}
	return r
}
