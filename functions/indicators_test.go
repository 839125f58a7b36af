package functions_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/indicators"
	"github.com/auroramesh/auroramesh/functions/sitelog"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/simtime"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// twoSites are site-a and site-b with the functions indicators and sitelog, on one NATS server.
type twoSites struct {
	*testing.T
	stores  map[federation.SiteID]*store.Store
	clients map[federation.SiteID]*function.Bus
}

func startIndicators(t *testing.T) twoSites {
	t.Helper()
	return startIndicatorsWithPolicy(t, "")
}

// startIndicatorsWithPolicy starts sites of which site-a applies the policies of a publisher.
func startIndicatorsWithPolicy(t *testing.T, publisher federation.SiteID) twoSites {
	t.Helper()
	server := natstest.Start(t, "site-a")
	s := twoSites{t, map[federation.SiteID]*store.Store{}, map[federation.SiteID]*function.Bus{}}
	log, now, gate := slog.New(slog.NewTextHandler(t.Output(), nil)), time.Now(), federation.Gate{MinSeverity: federation.High}
	for site, peer := range map[federation.SiteID]federation.SiteID{"site-a": "site-b", "site-b": "site-a"} {
		st := storetest.Open(t)
		if site == "site-a" {
			st.FollowPolicy(publisher, false)
		}
		s.stores[site], s.clients[site] = st, natstest.Bus(t, server, site, "test")
		storetest.AddPeer(t, st, site, peer, now)
		for _, of := range []federation.SiteID{site, peer} {
			if _, err := st.PinKey(t.Context(), site, of, natstest.Key(t, of).Key(), now); err != nil {
				t.Fatal(err)
			}
		}
		bus := natstest.Bus(t, server, site, "indicators")
		c := indicators.Config{Gate: gate, ReportNotShared: true, Home: string(site) + ".example,both.example"}
		natstest.Run(t, bus, indicators.New(c, st, bus, log, time.Now))
		bus = natstest.Bus(t, server, site, "sitelog")
		natstest.Run(t, bus, sitelog.New(sitelog.Config{Gate: gate}, st, bus, prometheus.NewRegistry(), log, time.Now))
	}
	return s
}

// exchange announces at each site how long the log of its peer is, as the function healthsink does for a heartbeat.
func (s twoSites) exchange() {
	s.Helper()
	for to, of := range map[federation.SiteID]federation.SiteID{"site-a": "site-b", "site-b": "site-a"} {
		position, err := s.stores[of].LogPosition(s.Context())
		if err == nil {
			_, err = s.stores[to].RecordLogPositions(s.Context(), map[federation.SiteID]int64{of: position})
		}
		if err == nil {
			err = s.clients[to].Wake(ask.SiteLog)
		}
		if err != nil {
			s.Fatal(err)
		}
	}
}

func (s twoSites) raise(site federation.SiteID, severity federation.Severity, tlp federation.TLP) {
	s.Helper()
	n := federation.NewAlert{
		Title: "Beacon " + uuid.New().String(), Severity: severity, TLP: tlp, Source: "suricata", AffectedAssets: []string{"ws-" + uuid.New().String()},
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: address}}},
	}
	if _, _, err := s.stores[site].RaiseAlert(s.Context(), n.Alert(uuid.NewV7().String(), time.Now()), nil); err != nil {
		s.Fatal(err)
	}
}

func (s twoSites) add(site federation.SiteID, n ask.NewIndicators) error {
	n.Items, n.Reason = []ask.IndicatorInput{{Value: "203[.]0[.]113[.]7"}}, "advisory"
	_, err := function.Ask(s.Context(), s.clients[site], site, ask.AddIndicators, n)
	return err
}

func (s twoSites) list(site federation.SiteID) []federation.Indicator {
	s.Helper()
	page, err := function.Ask(s.Context(), s.clients[site], site, ask.ListIndicators, federation.IndicatorQuery{})
	if err != nil {
		s.Fatal(err)
	}
	return page.Items
}

func TestPeerReportsSightingAndStopsAfterWithdrawal(t *testing.T) {
	s := startIndicators(t)
	s.raise("site-b", federation.High, "")
	s.raise("site-b", federation.Low, "") // the gate does not admit it
	s.raise("site-b", federation.High, federation.TLPRed)
	if err := s.add("site-a", ask.NewIndicators{}); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "site-a has the sighting", func() bool {
		s.exchange()
		all := s.list("site-a")
		return len(all) == 1 && len(all[0].Sightings) == 1
	})
	seen := s.list("site-a")[0].Sightings[0]
	if seen.Site != "site-b" || seen.Alerts != 1 || seen.NotShared == nil || *seen.NotShared != 1 || seen.Last == nil {
		t.Errorf("got %+v, want 1 alert and 1 that is not shared", seen)
	}
	if own := s.list("site-b")[0].Sightings[0]; own.Alerts != 3 {
		t.Errorf("site-b shows %d alerts of its own, want 3", own.Alerts)
	}

	of := ask.WithdrawnIndicators{Items: []ask.IndicatorInput{{Value: address}}}
	if r, err := function.Ask(t.Context(), s.clients["site-b"], "site-b", ask.WithdrawIndicators, of); err != nil || r.Withdrawn != 0 || len(r.Missing) != 1 {
		t.Errorf("site-b withdraws an indicator of site-a: got %+v, %v", r, err)
	}
	if _, err := function.Ask(t.Context(), s.clients["site-a"], "site-a", ask.WithdrawIndicators, of); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "site-b lists no indicator", func() bool { s.exchange(); return len(s.list("site-b")) == 0 })
}

func TestNewAlertCausesSighting(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		s := startIndicators(t)
		if err := s.add("site-a", ask.NewIndicators{}); err != nil {
			t.Fatal(err)
		}
		s.raise("site-a", federation.Low, "")
		natstest.Eventually(t, "site-a has found its new alert", func() bool {
			all := s.list("site-a")
			return len(all[0].Sightings) == 1 && all[0].Sightings[0].Alerts == 1
		})
	})
}

func TestRestrictedIndicatorStaysAtItsSite(t *testing.T) {
	s := startIndicators(t)
	s.raise("site-a", federation.Critical, federation.TLPRed)
	if err := s.add("site-a", ask.NewIndicators{}); !fault.Is(err, fault.Conflict) {
		t.Errorf("a value of a restricted alert: got %v, want a conflict", err)
	}
	if err := s.add("site-a", ask.NewIndicators{TLP: federation.TLPRed}); err != nil {
		t.Errorf("a restricted indicator needs no confirmation: %v", err)
	}
	if position, err := s.stores["site-a"].LogPosition(t.Context()); position != 0 || err != nil {
		t.Errorf("the log for the peers has the position %d, %v, want none", position, err)
	}
	if err := s.add("site-a", ask.NewIndicators{TLP: federation.TLPAmber, Confirm: true}); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "site-b has the confirmed indicator", func() bool { s.exchange(); return len(s.list("site-b")) == 1 })
}

func TestValueInAllowListIsNotSearched(t *testing.T) {
	s := startIndicatorsWithPolicy(t, "site-a")
	st := s.stores["site-a"]
	apply := func(lists map[string]string) {
		t.Helper()
		files := []federation.PolicyFile{{Path: federation.PolicyRulesFile, SHA256: storetest.AddFile(t, st, "rules", time.Now())}}
		rules := federation.Policy{Name: "baseline"}
		for path, content := range lists {
			files = append(files, federation.PolicyFile{Path: path, SHA256: storetest.AddFile(t, st, content, time.Now())})
			rules.AllowLists = append(rules.AllowLists, path)
		}
		e, err := st.PublishPolicy(t.Context(), "site-a", rules.Name, files, time.Now())
		if err == nil {
			err = st.ApplyPolicy(t.Context(), e, rules, time.Now())
		}
		if err == nil {
			err = s.clients["site-a"].Wake(ask.Indicators)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	state := func() (list string, sightings int) {
		i := s.list("site-a")[0]
		for _, seen := range i.Sightings {
			sightings += seen.Alerts
		}
		return i.AllowList, sightings
	}
	s.raise("site-a", federation.High, "")
	if err := s.add("site-a", ask.NewIndicators{}); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the value is found", func() bool { _, n := state(); return n == 1 })
	apply(map[string]string{"inside.txt": "203.0.113.0/24"})
	natstest.Eventually(t, "the sighting has ended", func() bool { list, n := state(); return list == "inside.txt" && n == 0 })
	apply(nil)
	natstest.Eventually(t, "the value is found again", func() bool { list, n := state(); return list == "" && n == 1 })
}

func TestValueBelowRedIndicatorNeedsConfirmation(t *testing.T) {
	s := startIndicators(t)
	add := func(value string, label federation.TLP) error {
		_, err := function.Ask(t.Context(), s.clients["site-a"], "site-a", ask.AddIndicators,
			ask.NewIndicators{Items: []ask.IndicatorInput{{Value: value}}, Reason: "advisory", TLP: label})
		return err
	}
	if err := add("secret.example", federation.TLPRed); err != nil {
		t.Fatal(err)
	}
	if err := add("https://secret.example/x", ""); !fault.Is(err, fault.Conflict) {
		t.Errorf("got %v, want a conflict", err)
	}
}

func TestTextThatEqualsActiveIndicatorWithdrawsIt(t *testing.T) {
	t.Parallel()
	s := startIndicators(t)
	add := func(kind, value string) {
		i := federation.Indicator{Type: kind, Value: value, Until: time.Now().Add(time.Hour)}
		if _, err := s.stores["site-a"].AddIndicators(t.Context(), "site-a", []federation.Indicator{i}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	withdraw := func(items ...ask.IndicatorInput) (ask.IndicatorsWithdrawn, error) {
		return function.Ask(t.Context(), s.clients["site-a"], "site-a", ask.WithdrawIndicators,
			ask.WithdrawnIndicators{Items: items})
	}
	shortHash := strings.Repeat("a", 31)
	// Version 0.2.0 stores these values as assets.
	for _, value := range []string{
		"*.wild.example", "evil.example/path", shortHash, "203.0.113.0/24", "evil.example:8080", "Ws-*", "<host>", "0.0.0.0/0",
		"*.co.uk", "[2001:db8::1]:443", "a b", "evil(dot)example", "1.2.3.4.", "@mail.example", "www.Evil.example/A?b",
	} {
		add(federation.Asset, value)
		if got, err := withdraw(ask.IndicatorInput{Value: " " + value}); err != nil || got.Withdrawn != 1 || len(got.Missing) > 0 {
			t.Errorf("%s: got %+v, %v, want one withdrawn indicator", value, got, err)
		}
	}

	add(federation.Asset, "both.example")
	add(string(federation.Domain), "both.example")
	_, err := withdraw(ask.IndicatorInput{Value: "both.example"}, ask.IndicatorInput{Value: shortHash})
	if f := fault.Of(err); err == nil || f.Code != fault.Invalid || len(f.Fields) != 1 || f.Fields[0].Name != "items[1].value" {
		t.Errorf("an invalid value that is no indicator: got %v", err)
	}
	if got, err := withdraw(ask.IndicatorInput{Value: "both.example", Type: "mutex"}); err != nil || got.Withdrawn != 0 {
		t.Errorf("another type: got %+v, %v", got, err)
	}
	got, err := withdraw(ask.IndicatorInput{Value: "both.example"})
	if left := s.list("site-a"); err != nil || got.Withdrawn != 1 || len(left) != 1 || left[0].Type != federation.Asset {
		t.Errorf("a value with two types: got %+v, %v, and %+v is left, want the asset", got, err, left)
	}
}
