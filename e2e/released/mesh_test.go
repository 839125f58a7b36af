//go:build linux

package released_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// TestReleasedAndCurrentSitesWorkTogether runs three sites with different combinations of the newest release and the
// current version, so that each version sends to the other, receives from it and forwards for it.
func TestReleasedAndCurrentSitesWorkTogether(t *testing.T) {
	t.Parallel()
	released, current := newest.binary(t), currentBinary(t)
	for _, tt := range []struct{ name, primary, exchange string }{
		{"direct with a released primary", released, "direct"},
		{"direct with a current primary", current, "direct"},
		{"relayed by a released primary", released, "hub"},
		{"relayed by a current primary", current, "hub"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			dir := enrol(t, newest, tt.primary, "site-b", "site-c")
			settings := append(newest.settings(), "FEDERATION_EXCHANGE="+tt.exchange, "FEDERATION_HEARTBEAT_INTERVAL_SECONDS=2")
			sites := []*site{
				startSite(t, tt.primary, filepath.Join(dir, "site-a"), settings...),
				startSite(t, released, filepath.Join(dir, "site-b"), settings...),
				startSite(t, current, filepath.Join(dir, "site-c"), settings...),
			}
			for _, s := range sites {
				s.waitForHealthyLinks(t, len(sites)-1)
			}
			if tt.exchange == "hub" {
				sites[1].waitForRelay(t, sites[2])
				sites[2].waitForRelay(t, sites[1])
			}
			sites[2].worksOnCaseWith(t, sites[0])
			sites[2].worksOnCaseWith(t, sites[1])
			for _, s := range sites {
				s.exchangesAlertsWith(t, sites)
			}
			sites[2].countsRecordsFor(t, sites[:2])
			sites[1].worksOnCaseWith(t, sites[2])
			sites[1].investigatesWith(t, sites[2])
			sites[2].investigatesWith(t, sites[1])
			sites[0].publishesPolicyTo(t, sites)
		})
	}
}

// worksOnCaseWith opens a case at s, offers it to a peer, and waits until the peer has the offer.
func (s *site) worksOnCaseWith(t *testing.T, peer *site) {
	t.Helper()
	opened, err := s.api.OpenCase(t.Context(), ask.NewCase{Title: "A case for " + peer.id})
	if err != nil {
		t.Fatal(err)
	}
	offer := offerTo(peer)
	natstest.Within(t, sitetest.Timeout, s.id+" offers a case to "+peer.id, func() bool {
		_, err := s.api.AppendToCase(t.Context(), opened.ID, offer)
		return err == nil
	})
	peer.waitForOffer(t, opened.ID)
}

// countsRecordsFor reports the connections of 101 hosts to one address at s. Each peer must have one alert, with the
// highest severity, the raw log of the first record, and as many assets as an alert can have.
func (s *site) countsRecordsFor(t *testing.T, peers []*site) {
	t.Helper()
	const title, hosts = "Many hosts, one address", 101
	for n := range hosts {
		severity := federation.High
		if n == hosts-1 {
			severity = federation.Critical
		}
		if _, err := s.api.RaiseRecord(t.Context(), federation.NewAlert{
			Title: title, Severity: severity, Source: "test", RawLog: "the first record", ExternalID: fmt.Sprint(n),
			AffectedAssets: []string{fmt.Sprint("ws-", n)},
			IOCs:           federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: "203.0.113.10"}}},
		}); err != nil {
			t.Fatal(err)
		}
	}
	for _, peer := range peers {
		natstest.Within(t, sitetest.Timeout, peer.id+" has the alert about many hosts", func() bool {
			page, err := peer.api.Alerts(t.Context(), ask.AlertFilter{Source: "federation:" + s.id, Severity: federation.Critical})
			return err == nil && slices.ContainsFunc(page.Items, func(a federation.Alert) bool {
				return a.Title == title && len(a.AffectedAssets) == federation.MaxAssets && a.RawLog == "the first record"
			})
		})
	}
}

// exchangesAlertsWith raises, edits and retracts an alert at s and waits until all other sites have each version.
func (s *site) exchangesAlertsWith(t *testing.T, sites []*site) {
	t.Helper()
	raised, created, _, err := s.api.Raise(t.Context(), federation.NewAlert{
		Title: "Beacon at " + s.id, Severity: federation.High, Source: "test",
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: "203.0.113.9"}}},
	})
	if err != nil || !created {
		t.Fatalf("%s: raising an alert: created %t, %v", s.id, created, err)
	}
	check := func(what string, ok func(federation.Alert) bool) {
		t.Helper()
		for _, peer := range sites {
			if peer != s {
				natstest.Within(t, sitetest.Timeout, peer.id+" has the alert of "+s.id+" "+what, func() bool {
					page, err := peer.api.Alerts(t.Context(), ask.AlertFilter{Source: "federation:" + s.id})
					return err == nil && page.Total == 1 && page.Items[0].Origin.AlertID == raised.ID && ok(page.Items[0])
				})
			}
		}
	}
	check("as raised", func(a federation.Alert) bool { return a.Title == raised.Title && len(a.IOCs) == 1 })
	edited, err := s.api.Update(t.Context(), raised.ID, federation.AlertPatch{Title: new("Confirmed"), Severity: federation.Critical})
	if err != nil {
		t.Fatal(err)
	}
	check("as edited", func(a federation.Alert) bool {
		return a.Title == "Confirmed" && a.Severity == federation.Critical && a.Version == edited.Version
	})
	if _, err := s.api.Update(t.Context(), raised.ID, federation.AlertPatch{Retraction: "a test"}); err != nil {
		t.Fatal(err)
	}
	check("as retracted", func(a federation.Alert) bool { return a.Retraction != nil && a.Retraction.Reason == "a test" })
}

// waitForRelay waits until the primary forwards the alerts of s to another secondary.
func (s *site) waitForRelay(t *testing.T, to *site) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, "the primary forwards from "+s.id+" to "+to.id, func() bool {
		ledger, err := s.api.Deliveries(t.Context())
		return err == nil && slices.ContainsFunc(ledger.Deliveries, func(d federation.Delivery) bool {
			return string(d.Peer) == to.id && d.Direction == federation.Outbound && d.PassedBy == "site-a"
		})
	})
}

// site is a site that runs all functions of one version in one process.
type site struct {
	id        string
	dir       string
	env       []string
	api       *apiclient.Client
	nats      *sitetest.Process
	functions *sitetest.Process
	machine   *meshtest.Site // runs the commands init, invite, join and serve
}

// authorityCommand returns the name that the command "authority" has in the release.
func (r *release) authorityCommand() string {
	if r.atLeast("0.2.0") {
		return "authority"
	}
	return "site"
}

// enrol writes the directories of the primary site-a and of some secondaries, and returns the directory that contains
// them. The binary has the commands of r.
func enrol(t *testing.T, r *release, binary string, secondaries ...string) string {
	t.Helper()
	dir, leafnodes := filepath.Join(t.TempDir(), "sites"), sitetest.FreeAddress(t)
	sitetest.Command(t, nil, binary, r.authorityCommand(), "init", "--dir", dir, "--primary", "site-a", "--host", "127.0.0.1", "--leafnode-listen", leafnodes,
		"--listen", sitetest.FreeAddress(t), "--http-listen", sitetest.FreeAddress(t))
	for _, id := range secondaries {
		sitetest.Command(t, nil, binary, r.authorityCommand(), "enrol", id, "--dir", dir, "--hub", leafnodes,
			"--listen", sitetest.FreeAddress(t), "--http-listen", sitetest.FreeAddress(t))
	}
	return dir
}

// startSite migrates the database of a site directory and starts its NATS server and functions. Further settings, as
// NAME=VALUE, replace those in site.env.
func startSite(t *testing.T, binary, dir string, settings ...string) *site {
	t.Helper()
	conf := nats.LeafFile
	if filepath.Base(dir) == "site-a" {
		conf = nats.HubFile
	}
	s := &site{id: filepath.Base(dir), dir: dir, env: append(sitetest.Settings(t, dir), append(settings, "LOG_LEVEL=warn")...)}
	s.machine = meshtest.NewSite(t, federation.SiteID(s.id))
	s.nats = sitetest.StartNATS(t, dir, conf)
	sitetest.Command(t, s.env, binary, "migrate")
	s.functions = sitetest.Start(t, dir, "functions", s.env, binary, "run")
	var err error
	if s.api, err = apiclient.New("http://" + sitetest.Setting(s.env, "HTTP_LISTEN")); err != nil {
		t.Fatal(err)
	}
	natstest.Within(t, sitetest.Timeout, s.id+" answers", func() bool {
		_, err := s.api.Topology(t.Context())
		return err == nil
	})
	return s
}

// stop stops the functions and the NATS server of the site.
func (s *site) stop(t *testing.T) {
	t.Helper()
	sitetest.Stop(t, s.functions)
	if s.nats != nil { // "auroramesh serve" contains the server
		sitetest.Stop(t, s.nats)
	}
}

// waitForHealthyLinks waits until the site has the given number of links and both ends of each report it as healthy.
func (s *site) waitForHealthyLinks(t *testing.T, links int) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, s.id+" has healthy links", func() bool {
		topology, err := s.api.Topology(t.Context())
		healthy := 0
		for _, l := range topology.Links {
			if l.SiteA != federation.SiteID(s.id) && l.SiteB != federation.SiteID(s.id) {
				continue
			}
			if l.Status == federation.Healthy && l.PeerView != nil && l.PeerView.Status == federation.Healthy {
				healthy++
			}
		}
		return err == nil && healthy == links
	})
}
