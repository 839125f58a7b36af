package functions_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/functions/search"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// searchMesh is site-a, which searches, and site-b. Both use one NATS server with the JetStream domain of site-b, so that site-a
// cannot reach any other site.
type searchMesh struct {
	*testing.T
	a, b   *store.Store
	client *function.Bus
	server *server.Server
}

func newMesh(t *testing.T, reportNotShared bool) searchMesh {
	t.Helper()
	server := natstest.Start(t, "site-b")
	m := searchMesh{T: t, server: server, a: storetest.Open(t), b: storetest.Open(t), client: natstest.Bus(t, server, "site-a", "test")}
	for site, st := range map[federation.SiteID]*store.Store{"site-a": m.a, "site-b": m.b} {
		bus := natstest.Bus(t, server, site, "search")
		gate := federation.Gate{MinSeverity: federation.High}
		natstest.Run(t, bus, search.New(gate, reportNotShared, st, bus, slog.New(slog.DiscardHandler), time.Now))
	}
	storetest.AddPeer(t, m.a, "site-a", "site-b", time.Now())
	storetest.AddPeer(t, m.b, "site-b", "site-a", time.Now())
	return m
}

// raise stores an alert with the address at a site.
func (m searchMesh) raise(st *store.Store, severity federation.Severity, tlp federation.TLP) federation.Alert {
	m.Helper()
	n := federation.NewAlert{
		Title: "Beacon " + uuid.New().String(), Severity: severity, TLP: tlp, Source: "suricata", AffectedAssets: []string{"ws-" + uuid.New().String()},
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: address}}},
	}
	a, _, err := st.RaiseAlert(m.Context(), n.Alert(uuid.NewV7().String(), time.Now()), nil)
	if err != nil {
		m.Fatal(err)
	}
	return a
}

// search searches all sites and returns the results by site.
func (m searchMesh) search(q ask.SearchQuery) map[federation.SiteID]federation.Found {
	m.Helper()
	if q.Site == "" {
		q.Site = ask.AllSites
	}
	r, err := function.Ask(m.Context(), m.client, "site-a", ask.FindValue, q)
	if err != nil {
		m.Fatal(err)
	}
	found := map[federation.SiteID]federation.Found{}
	for _, f := range r.Items {
		found[f.Site] = f
	}
	return found
}

func TestPeerReportsOnlyAlertsThatItShares(t *testing.T) {
	m := newMesh(t, true)
	shared := m.raise(m.b, federation.High, "")
	m.raise(m.b, federation.Low, "")
	m.raise(m.b, federation.Critical, federation.TLPRed)

	f := m.search(ask.SearchQuery{Value: "203[.]0[.]113[.]7", Person: access.Person{Name: "ana"}})["site-b"]
	if f.State != federation.SearchComplete || f.Alerts != 1 || f.NotShared == nil || *f.NotShared != 1 {
		t.Errorf("got %+v, want 1 alert and 1 that is not shared", f)
	}
	if len(f.Newest) != 1 || f.Newest[0].ID != shared.ID {
		t.Errorf("the newest alerts are %+v, want %s", f.Newest, shared.ID)
	}

	records, err := m.b.Audit(t.Context(), 0, 10)
	if err != nil || len(records) != 1 {
		t.Fatalf("got %d audit records, %v, want 1", len(records), err)
	}
	if r := records[0]; r.Kind != access.KindPeer || r.Who != "site-a" || r.Name != "ana (not verified)" {
		t.Errorf("got the audit record %+v", r)
	}
}

func TestPeerHidesNumberOfAlertsThatItDoesNotShare(t *testing.T) {
	m := newMesh(t, false)
	m.raise(m.b, federation.Low, "")
	if f := m.search(ask.SearchQuery{Value: address})["site-b"]; f.NotShared != nil {
		t.Errorf("site-b reports %d alerts that it does not share", *f.NotShared)
	}
}

func TestPeerDoesNotSearchForStrippedTypeOfIOC(t *testing.T) {
	m := newMesh(t, true)
	m.raise(m.b, federation.High, "")
	setting := federation.GateSetting{StripIOCs: []federation.IOCType{federation.IP}}
	if _, err := m.b.SetGate(t.Context(), "site-a", federation.Outbound, setting, time.Now()); err != nil {
		t.Fatal(err)
	}
	if f := m.search(ask.SearchQuery{Value: address})["site-b"]; f.State != federation.SearchNotSearched || f.Alerts != 0 || f.OnHold {
		t.Errorf("got %+v, want %s", f, federation.SearchNotSearched)
	}
}

func TestPeerSaysThatItHoldsItsAlerts(t *testing.T) {
	m := newMesh(t, true)
	m.raise(m.b, federation.High, "")
	if _, err := m.b.SetHold(t.Context(), federation.HoldLost, true, time.Now()); err != nil {
		t.Fatal(err)
	}
	if f := m.search(ask.SearchQuery{Value: address})["site-b"]; f.State != federation.SearchNotSearched || f.Alerts != 0 || !f.OnHold {
		t.Errorf("got %+v, want %s because of a hold", f, federation.SearchNotSearched)
	}
}

func TestUnreachablePeerCountsEarlierAlerts(t *testing.T) {
	m := newMesh(t, true)
	heard := time.Now().Add(-time.Hour).Truncate(time.Microsecond)
	storetest.AddPeer(t, m.a, "site-a", "site-c", heard)
	n := federation.NewAlert{
		Title: "Beacon", Severity: federation.High, Source: "suricata",
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: address}}},
	}
	sent := federation.Share(n.Alert("alert-of-c", heard), natstest.Identity("site-c"))
	if _, err := m.a.ReceiveAlerts(t.Context(), []federation.Alert{sent.Received("copy", time.Now())}, nil); err != nil {
		t.Fatal(err)
	}
	f := m.search(ask.SearchQuery{Value: address})["site-c"]
	if f.State != federation.SearchUnreachable || f.Alerts != 1 || f.Since == nil || !f.Since.Equal(heard) {
		t.Errorf("got %+v, want 1 alert, unreachable since %s", f, heard)
	}
}

func TestSearchOfRestrictedValueNeedsConfirmation(t *testing.T) {
	m := newMesh(t, true)
	m.raise(m.a, federation.Critical, federation.TLPRed)
	q := ask.SearchQuery{Value: address, Site: ask.AllSites}
	if _, err := function.Ask(t.Context(), m.client, "site-a", ask.FindValue, q); !fault.Is(err, fault.Conflict) {
		t.Fatalf("got %v, want a conflict", err)
	}
	if f := m.search(ask.SearchQuery{Value: address, Site: "site-a"})["site-a"]; f.Alerts != 1 {
		t.Errorf("this site finds %d alerts, want 1", f.Alerts)
	}
	q.Confirmed = true
	if f := m.search(q)["site-b"]; f.State != federation.SearchComplete {
		t.Errorf("after the confirmation, the state of site-b is %s", f.State)
	}
}

func TestSearchFindsAssetInAnyCase(t *testing.T) {
	m := newMesh(t, true)
	asset := m.raise(m.a, federation.Low, "").AffectedAssets[0]
	if f := m.search(ask.SearchQuery{Value: "WS" + asset[2:]})["site-a"]; f.Alerts != 1 {
		t.Errorf("found %d alerts, want 1", f.Alerts)
	}
}

func TestPeerFindsNetworkUnlessSearchIsExact(t *testing.T) {
	m := newMesh(t, true)
	m.raise(m.b, federation.High, "")
	f := m.search(ask.SearchQuery{Value: "203.0.113.0/24"})["site-b"]
	if f.State != federation.SearchComplete || f.Alerts != 1 || f.Newest[0].Matched != address {
		t.Errorf("got %+v", f)
	}
	if f = m.search(ask.SearchQuery{Value: "203.0.113.0/24", Match: federation.MatchExact})["site-b"]; f.Alerts != 0 {
		t.Errorf("exact: got %+v", f)
	}
}

func TestSearchNeitherAsksNorAnswersOlderPeer(t *testing.T) {
	m := newMesh(t, true)
	m.raise(m.b, federation.High, federation.TLPAmber)
	storetest.AddOlderPeer(t, m.b, "site-b", "site-a", time.Now().Add(time.Second))
	if f := m.search(ask.SearchQuery{Value: address})["site-b"]; f.State != federation.SearchNotSearched || f.Alerts != 0 {
		t.Errorf("the older peer gets %+v", f)
	}
	storetest.AddPeer(t, m.b, "site-b", "site-a", time.Now().Add(2*time.Second))
	storetest.AddOlderPeer(t, m.a, "site-a", "site-b", time.Now().Add(time.Second))
	if f := m.search(ask.SearchQuery{Value: address})["site-b"]; f.State != federation.SearchUnsupported || f.Alerts != 0 {
		t.Errorf("the older peer was asked: %+v", f)
	}
}

func TestAssetThatNearlyIsHashIsFoundIfAlertHasIt(t *testing.T) {
	m := newMesh(t, true)
	name := strings.Repeat("a", 31)
	_, err := function.Ask(t.Context(), m.client, "site-a", ask.FindValue, ask.SearchQuery{Value: name})
	if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "this one has 31") {
		t.Errorf("without such an asset: got %v, want that the hash is too short", err)
	}
	for _, st := range []*store.Store{m.a, m.b} {
		n := federation.NewAlert{Title: "Beacon", Severity: federation.High, Source: "edr", AffectedAssets: []string{name}}
		if _, _, err := st.RaiseAlert(t.Context(), n.Alert(uuid.NewV7().String(), time.Now()), nil); err != nil {
			t.Fatal(err)
		}
	}
	found := m.search(ask.SearchQuery{Value: name})
	for _, site := range []federation.SiteID{"site-a", "site-b"} {
		if f := found[site]; f.State != federation.SearchComplete || f.Alerts != 1 {
			t.Errorf("%s: got %+v, want 1 alert", site, f)
		}
	}
}

func TestAuditLogsOmitRestrictedValueOfSearch(t *testing.T) {
	const omitted = "(not recorded)"
	for redAt, want := range map[string][2]string{"no site": {address, address}, "a": {omitted, omitted}, "b": {address, omitted}} {
		m := newMesh(t, true)
		m.raise(m.b, federation.High, "")
		if st := map[string]*store.Store{"a": m.a, "b": m.b}[redAt]; st != nil {
			m.raise(st, federation.High, federation.TLPRed)
		}
		m.search(ask.SearchQuery{Value: address, Confirmed: true, Principal: access.Local()})
		for i, st := range []*store.Store{m.a, m.b} {
			if got, err := st.Audit(t.Context(), 0, 10); err != nil || len(got) != 1 || got[0].Target != want[i] {
				t.Errorf("red at %s: site %d has %+v, %v, want %q", redAt, i, got, err, want[i])
			}
		}
	}
}
