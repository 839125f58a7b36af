package drill

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// site is a site that takes part in the drill.
type site struct {
	id          federation.SiteID
	api         *apiclient.Client
	joined      time.Time              // start of the drill by the clock of the site
	clockOffset time.Duration          // how far the clock of the site is ahead of the local clock
	accepted    []drillreport.Accepted // alerts that the site accepted from the drill
	running     sync.RWMutex           // locked while the site is killed
}

// startSites starts new sites for the drill. A drill with running sites does not need this function.
func (r *run) startSites(ctx context.Context) (*demo.Demo, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	n := max(r.Sites, 2)
	if r.Standby && r.Sites == 0 {
		n = 4
	}
	r.Progress(fmt.Sprintf("Starting %d sites ...", n))
	d, err := demo.Start(ctx, demo.Options{
		Sites: n, Version: r.Version, Log: r.Log, Lines: true, Standby: r.Standby,
		Configure: func(_ int, s *settings.Settings) {
			s.HeartbeatSeconds, s.DegradedSeconds, s.DownSeconds = 1, 3, 6
			s.Enabled, s.MinSeverity = true, string(federation.High)
		},
	})
	if err != nil {
		return d, err
	}
	r.lines, r.APIs = d.Lines, nil
	for _, s := range d.Sites {
		r.APIs = append(r.APIs, s.API)
	}
	return d, nil
}

// connect finds the sites and the link to break, and waits until all links between the sites are healthy.
func (r *run) connect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, address := range r.APIs {
		s, err := connectSite(ctx, address)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(r.sites, func(other *site) bool { return other.id == s.id }) {
			return fault.New(fault.Invalid, "the address %s belongs to %s, which has another address in the list", address, s.id)
		}
		r.sites = append(r.sites, s)
	}
	lines, err := r.lines.Lines(ctx)
	if err != nil {
		return err
	}
	ids := make([]federation.SiteID, len(r.sites))
	for i, s := range r.sites {
		ids[i] = s.id
	}
	if r.line, r.link, err = selectLine(r.Link, lines.Lines, ids); err != nil {
		return err
	}
	for _, s := range r.sites {
		if err := s.waitForLinks(ctx, ids); err != nil {
			return err
		}
	}
	r.severities, err = r.sharedSeverities(ctx)
	return err
}

// connectSite reads the ID and the clock of a site.
func connectSite(ctx context.Context, address string) (*site, error) {
	api, err := apiclient.New(address)
	if err != nil {
		return nil, err
	}
	requested := time.Now()
	t, err := api.Topology(ctx)
	if err != nil {
		return nil, err
	}
	oneWay := time.Since(requested) / 2
	return &site{id: t.SiteID, api: api, joined: t.GeneratedAt, clockOffset: t.GeneratedAt.Sub(requested.Add(oneWay))}, nil
}

// selectLine returns the name of the proxy for a link, and the ID of the link. If no link is given, it selects the
// first proxy. The given ID may name the two sites in either order. The name of a proxy is normally the ID of its link.
// If there is only one proxy, selectLine selects it for any link, even if its name is different.
func selectLine(link string, lines []linkproxy.Line, sites []federation.SiteID) (line, linkID string, err error) {
	links := map[string]string{} // link ID by itself and by the ID with the sites in reverse order
	for i, a := range sites {
		for _, b := range sites[i+1:] {
			l := federation.NewLink(a, b, time.Time{})
			links[l.ID], links[l.Reversed()] = l.ID, l.ID
		}
	}
	names := make([]string, len(lines))
	for i, l := range lines {
		names[i] = l.Link
	}
	if len(names) == 0 {
		return "", "", fault.New(fault.NotFound, "there is no link to break")
	}
	wanted := link
	if id, ok := links[link]; ok {
		wanted = id
	}
	invalid := func(allowed string) error {
		return badfield.Error("the drill cannot start", "link", link, allowed)
	}
	switch {
	case link == "":
		line = names[0]
	case slices.Contains(names, wanted):
		line = wanted
	case len(names) == 1 && links[link] != "":
		line = names[0]
	default:
		return "", "", invalid("one that has a proxy: " + strings.Join(names, ", "))
	}
	switch {
	case links[link] != "":
		return line, links[link], nil
	case links[line] != "":
		return line, links[line], nil
	case len(sites) == 2:
		return line, federation.LinkID(sites[0], sites[1]), nil
	}
	example := federation.LinkID(sites[0], sites[1])
	return "", "", invalid("the link that goes through the proxy " + line + ", such as " + example)
}

// waitForLinks waits until the site reports a healthy link to each of the others.
func (s *site) waitForLinks(ctx context.Context, sites []federation.SiteID) error {
	for {
		t, err := s.api.Topology(ctx)
		if err != nil {
			return err
		}
		missing := slices.IndexFunc(sites, func(other federation.SiteID) bool {
			return other != s.id && !slices.ContainsFunc(t.Links, func(l federation.Link) bool {
				return l.ID == federation.LinkID(other, s.id) && l.Status == federation.Healthy
			})
		})
		if missing < 0 {
			return nil
		}
		if err := sleep(ctx, topologyInterval); err != nil {
			return fmt.Errorf("waiting until %s reports a healthy link to %s: %w", s.id, sites[missing], err)
		}
	}
}

// sharedSeverities checks the severities critical and high, and returns those that every site shares with all other
// sites.
func (r *run) sharedSeverities(ctx context.Context) ([]federation.Severity, error) {
	var shared []federation.Severity
	for _, severity := range []federation.Severity{federation.Critical, federation.High} {
		all := true
		for _, s := range r.sites {
			preview, err := s.api.PreviewSharing(ctx, federation.NewAlert{
				Title: "drill", Severity: severity, Source: drillreport.Source,
			})
			if err != nil {
				return nil, err
			}
			for _, other := range r.sites {
				all = all && (other == s || slices.ContainsFunc(preview.Peers, func(d ask.PeerDecision) bool {
					return d.Peer == other.id && d.Admitted
				}))
			}
		}
		if all {
			shared = append(shared, severity)
		}
	}
	if len(shared) == 0 {
		return nil, fault.New(fault.Conflict,
			"the sites do not share critical alerts with each other, so there is nothing to compare: "+
				"see auroramesh sharing preview")
	}
	return shared, nil
}

// delivered reports whether every site has delivered all its alerts to the other sites of the drill.
func (r *run) delivered(ctx context.Context) (bool, error) {
	for _, s := range r.sites {
		ledger, err := s.api.Deliveries(ctx)
		if err != nil {
			return false, err
		}
		for _, to := range r.sites {
			if to != s && !slices.ContainsFunc(ledger.Deliveries, func(d federation.Delivery) bool {
				return d.Peer == to.id && d.Direction == federation.Outbound && d.Pending != nil && *d.Pending == 0
			}) {
				return false, nil
			}
		}
	}
	return true, nil
}

// readDetections determines when each end of the link detected the fault. It reads this from their link histories.
func (r *run) readDetections(ctx context.Context, report *drillreport.Report) error {
	report.Detections = []drillreport.Detection{}
	for _, s := range r.sites {
		if s.id == report.Killed || !slices.ContainsFunc(r.sites, func(other *site) bool {
			return other != s && federation.LinkID(other.id, s.id) == r.link
		}) {
			continue
		}
		h, err := s.api.LinkHistory(ctx, r.link, int(r.For.Hours())+1)
		if err != nil {
			return err
		}
		report.Detections = append(report.Detections, drillreport.Detect(
			s.id, h.Transitions, report.FaultAt.Add(s.clockOffset), report.HealedAt.Add(s.clockOffset)))
	}
	return nil
}

// newAlerts returns the alerts that the site has stored since the start of the drill, newest first. Alerts that arrive
// meanwhile shift the pages, so that an alert may be on two pages; the result has it once.
func (s *site) newAlerts(ctx context.Context) ([]federation.Alert, error) {
	var alerts []federation.Alert
	seen := map[string]bool{}
	for skip := 0; ; {
		page, err := s.api.Alerts(ctx, ask.AlertFilter{Page: ask.Page{Skip: skip, Limit: ask.MaxLimit}})
		if err != nil {
			return nil, err
		}
		for _, a := range page.Items {
			if a.CreatedAt.Before(s.joined) {
				return alerts, nil
			}
			if !seen[a.ID] {
				seen[a.ID] = true
				alerts = append(alerts, a)
			}
		}
		if skip += len(page.Items); len(page.Items) == 0 || skip >= page.Total && !page.More {
			return alerts, nil
		}
	}
}
