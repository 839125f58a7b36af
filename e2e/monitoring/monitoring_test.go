//go:build linux

// Package monitoring_test causes the fault behind each deployed alert rule at running sites, and checks that the alert
// fires in a Prometheus that scrapes them.
package monitoring_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/promtest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestMain(m *testing.M) { os.Exit(natstest.Main(m)) }

const (
	siteA = "site-a"
	siteB = "site-b"
)

// fault is a fault at one or both sites.
type fault struct {
	name string
	// cause causes the fault. If it returns a function, this function ends the fault after the alerts have fired. It is nil
	// if the fault is in the settings of the sites.
	cause func(t *testing.T, p *pair) (end func())
	// alerts are the alerts that must fire because of the fault.
	alerts []alert
}

// faults are the faults that each pair of sites has, one after another. Every rule in rules.yaml has an alert here.
var faults = map[string][]fault{"link": linkFaults, "site": siteFaults}

// pair is a mesh of two sites that Prometheus scrapes.
type pair struct {
	watcher
	Sites []pairSite
	line  *linkproxy.Proxy // nil with a demo
	demo  *demo.Demo       // nil with real sites
}

type pairSite struct {
	API      string
	Settings settings.Settings
}

// start runs the two sites of a demo and a Prometheus until the test ends. A test can break the NATS server of such a
// site under its running functions, which serve would repair. processes starts further processes of the sites.
func start(t *testing.T, o demo.Options, processes func(*testing.T, *demo.Demo) []target) *pair {
	t.Helper()
	o.Version, o.Log = "0.0.1", testlog.Logger(t, "sites")
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	d, err := demo.Start(ctx, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), 5*time.Second)
		defer cancel()
		if err := d.Stop(ctx); err != nil {
			t.Logf("stopping the sites: %v", err) // their server or database may be gone
		}
	})
	p := &pair{demo: d}
	for _, s := range d.Sites {
		p.Sites = append(p.Sites, pairSite{API: s.API, Settings: s.Settings})
	}
	var further []target
	if processes != nil {
		further = processes(t, d)
	}
	return p.scrape(t, further...)
}

// scrape starts Prometheus for the sites and further targets, and waits until it has a healthy link.
func (p *pair) scrape(t *testing.T, targets ...target) *pair {
	t.Helper()
	for _, s := range p.Sites {
		targets = append(targets, target{[]string{strings.TrimPrefix(s.API, "http://")}, map[string]string{"site": s.Settings.SiteID}})
	}
	p.watcher = watch(t, targets)
	p.wait(t, "both sites are scraped", `count(count by (site) (aurora_component_up)) == 2`)
	p.wait(t, "the link is healthy", `sum(aurora_link_status{status="healthy"}) == 2`)
	return p
}

// wait waits until a query has a result.
func (p *pair) wait(t *testing.T, what, expr string) {
	t.Helper()
	natstest.Eventually(t, what, func() bool { return p.holds(t, expr) })
}

// raise creates n different alerts with a severity at site i.
func (p *pair) raise(t *testing.T, i, n int, title string, s federation.Severity) {
	t.Helper()
	c, err := apiclient.New(p.Sites[i].API)
	if err != nil {
		t.Fatal(err)
	}
	records := make([]federation.NewAlert, n)
	for i := range records {
		records[i] = federation.NewAlert{Title: fmt.Sprint(title, " ", i), Severity: s, Source: "test"}
	}
	if _, err := c.RaiseRecords(t.Context(), records); err != nil {
		t.Error(err)
	}
}

// run causes the faults one after another and waits for their alerts.
func (p *pair) run(t *testing.T, all []fault) {
	for _, f := range all {
		t.Run(f.name, func(t *testing.T) {
			if f.cause != nil {
				natstest.Eventually(t, "none of the alerts fires before the fault", func() bool {
					firing, ok := p.firing(t)
					return ok && !slices.ContainsFunc(f.alerts, func(a alert) bool { return firing[a] })
				})
				if end := f.cause(t, p); end != nil {
					defer end()
				}
			}
			began, missing := time.Now(), slices.Clone(f.alerts)
			natstest.Eventually(t, fmt.Sprintf("all alerts of %v have fired", f.alerts), func() bool {
				firing, _ := p.firing(t)
				missing = slices.DeleteFunc(missing, func(a alert) bool {
					if firing[a] {
						t.Logf("%s fired at %s after %.0f s", a.name, a.site, time.Since(began).Seconds())
					}
					return firing[a]
				})
				return len(missing) == 0
			})
		})
	}
}

func TestEachRuleHasFault(t *testing.T) {
	caused := map[string]bool{}
	for _, f := range meshFaults {
		caused[f.alert] = true
	}
	for _, all := range faults {
		for _, f := range all {
			for _, a := range f.alerts {
				caused[a.name] = true
			}
		}
	}
	for _, g := range fasterRules(t).Groups {
		for _, r := range g.Rules {
			if r.Alert != "" && !caused[r.Alert] {
				t.Errorf("no fault raises the alert %s", r.Alert)
			}
		}
	}
}

// alone skips a test unless AURORAMESH_MONITORING is set. The alerts need metrics every two seconds, which a machine that
// is busy with other tests does not deliver.
func alone(t *testing.T) {
	t.Helper()
	if os.Getenv("AURORAMESH_MONITORING") == "" {
		t.Skip("SKIPPED, ALERTS NOT CAUSED: set AURORAMESH_MONITORING=1 to run this test on an idle machine")
	}
	promtest.Binary(t, "prometheus")
}

func TestFaultsOfLinkRaiseAlerts(t *testing.T) {
	alone(t)
	t.Parallel()
	startLinked(t).run(t, linkFaults)
}

func TestFaultsOfSiteRaiseAlerts(t *testing.T) {
	alone(t)
	t.Parallel()
	start(t, siteOptions(t), siteProcesses).run(t, siteFaults)
}

func TestOneCauseFiresOneAlert(t *testing.T) {
	alone(t)
	for _, f := range []fault{
		{name: "database", cause: stopDatabase, alerts: []alert{{"AuroraComponentDown", siteB}}},
		{name: "site", cause: stopSite, alerts: []alert{{"AuroraMetricsMissing", siteB}}},
		{name: "NATS server", alerts: []alert{{"AuroraComponentDown", siteB}}, cause: func(t *testing.T, p *pair) func() {
			p.demo.Sites[1].Server().Shutdown()
			return p.requestSites(t)
		}},
	} {
		t.Run(f.name, func(t *testing.T) {
			p := start(t, siteOptions(t), nil)
			f.cause(t, p)
			p.raise(t, 0, 1, "waits for site B", federation.High)
			// After 20 s, the symptoms have lasted longer than their rules wait.
			p.wait(t, "the cause has lasted", `count_over_time(auroramesh:site_down{site="site-b"}[1m]) >= 20`)
			firing := p.query(t, `ALERTS{alertstate="firing"}`)
			if len(firing) != 1 || (alert{firing[0].Metric["alertname"], firing[0].Metric["site"]}) != f.alerts[0] {
				t.Errorf("the alerts are %v, want only %v", firing, f.alerts)
			}
		})
	}
}
