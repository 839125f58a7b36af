//go:build linux

package released_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// fillAutomation stores what version 0.3.0 has added at both sites: results and waiting events of an own function,
// erasures, a list of indicators, and a case with a result. The function that it returns continues the work at the
// upgraded sites.
func fillAutomation(t *testing.T, r *release, sites []*site) (continueWork func(upgraded []*site)) {
	t.Helper()
	ctx, dir := t.Context(), t.TempDir()
	var waiting, erasures []string
	for i, s := range sites {
		raise := func(title string) string {
			return must(s.api.RaiseRecord(ctx, federation.NewAlert{
				Title: title, Severity: federation.Low, Source: "auto",
				IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: "192.0.2.7"}}},
			}))(t).Alert.ID
		}
		must(s.api.SaveFunction(ctx, federation.OwnFunction{
			Name: "owner", On: []federation.FunctionTrigger{federation.OnAlert}, Query: "source:auto",
		}))(t)
		enriched := raise("Enriched")
		s.enriches(t, enriched)
		waiting = append(waiting, raise("Waits for the function"))
		erasures = append(erasures, s.erasesAt(t, sites[1-i]))
		s.importsList(t)

		id := must(s.api.OpenCase(ctx, ask.NewCase{Title: "Closed at " + s.id, Alerts: []string{enriched, waiting[i]}}))(t).ID
		for _, entry := range []ask.CaseInput{
			{Kind: federation.EntryAlertRemoved, Alerts: waiting[i:]},
			{Kind: federation.EntryChanged, Change: &federation.ChangedBody{
				Summary: new("One host."), Verdict: new(federation.CaseBenign), Assignee: new("ana"), Closed: new(true),
			}},
		} {
			must(s.api.AppendToCase(ctx, id, entry))(t)
		}
		api := "--api-base=" + s.api.Base()
		sitetest.Command(t, nil, r.binary(t), "cases", "export", id, filepath.Join(dir, s.id+".zip"), api)
		keys := sitetest.Command(t, nil, r.binary(t), "peer-key", "--json", api)
		if err := os.WriteFile(filepath.Join(dir, s.id+".json"), keys, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	return func(sites []*site) {
		t.Helper()
		for i, s := range sites {
			export := filepath.Join(dir, s.id)
			sitetest.Command(t, nil, currentBinary(t), "cases", "verify", export+".zip", "--keys", export+".json")
			s.enriches(t, waiting[i])
			s.waitForConfirmations(t, erasures[i])
			must(s.api.ImportIndicators(ctx, ask.IndicatorImport{List: "blocked", Empty: true}))(t)
			listed := must(s.api.Indicators(ctx, federation.IndicatorQuery{Text: s.listed()}))(t)
			if len(listed.Items) > 0 {
				t.Errorf("%s: the empty list has not withdrawn %+v", s.id, listed.Items)
			}
		}
	}
}

// enriches runs the own function "owner" until an alert has its result.
func (s *site) enriches(t *testing.T, alert string) {
	t.Helper()
	nc := s.connect(t)
	defer nc.Close()
	must(nc.QueueSubscribe("aurora.site."+s.id+".fn.owner", "q", func(m *natsgo.Msg) {
		_ = m.Respond([]byte(functionResult)) // the site repeats a failed call
	}))(t)
	s.waitForResult(t, alert)
}

// waitForResult waits until an alert has [functionResult].
func (s *site) waitForResult(t *testing.T, alert string) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, s.id+" has the result of the own function", func() bool {
		results, err := s.api.AlertResults(t.Context(), alert)
		return err == nil && len(results.Items) == 1 && results.Items[0].Fields["team"] == "network"
	})
}

// listed returns the value in the list of [site.importsList].
func (s *site) listed() string { return "listed-" + s.id + ".example" }

// importsList imports a list with one indicator.
func (s *site) importsList(t *testing.T) {
	t.Helper()
	list := ask.IndicatorImport{List: "blocked", Items: []ask.IndicatorInput{{Value: s.listed()}}}
	must(s.api.ImportIndicators(t.Context(), list))(t)
}

// erasesAt shares an alert with a peer and erases it. It returns the ID of the erasure when the peer has obeyed it.
func (s *site) erasesAt(t *testing.T, peer *site) string {
	t.Helper()
	secret := federation.NewAlert{Title: "Password of " + s.id, Severity: federation.High, Source: "edr", RawLog: "hunter2"}
	alert := must(s.api.RaiseRecord(t.Context(), secret))(t).Alert
	waitForAlerts(t, peer, s, alert)
	id := must(s.api.Erase(t.Context(), ask.NewErasure{Target: federation.EraseAlert, ID: alert.ID, Reason: "a secret"}))(t).ID
	s.waitForConfirmations(t, id)
	for _, a := range must(peer.api.Alerts(t.Context(), ask.AlertFilter{Source: "federation:" + s.id}))(t).Items {
		if a.Title == secret.Title {
			t.Errorf("%s has confirmed the erasure, but has %+v", peer.id, a)
		}
	}
	// The erasure travels in the site log, and can overtake the new version of the alert.
	natstest.Within(t, sitetest.Timeout, peer.id+" has the last version of the erased alert", func() bool {
		version := must(s.api.Alert(t.Context(), alert.ID))(t).Version
		copies := must(peer.api.Alerts(t.Context(), ask.AlertFilter{Source: "federation:" + s.id}))(t).Items
		return version > alert.Version && slices.ContainsFunc(copies, func(a federation.Alert) bool {
			return a.Origin.AlertID == alert.ID && a.Version == version
		})
	})
	return id
}

// waitForConfirmations waits until both sites have confirmed an erasure.
func (s *site) waitForConfirmations(t *testing.T, erasure string) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, "both sites confirm the erasure of "+s.id, func() bool {
		e, err := s.api.Erasure(t.Context(), erasure)
		return err == nil && len(e.Sites) == 2 &&
			e.Sites[0].State == federation.ErasureConfirmed && e.Sites[1].State == federation.ErasureConfirmed
	})
}

// watchesNetworkAt adds a network as an indicator, and waits for the sighting of a peer.
func (s *site) watchesNetworkAt(t *testing.T, peer *site, network, address string) {
	t.Helper()
	must(peer.api.RaiseRecord(t.Context(), federation.NewAlert{
		Title: "Scan", Severity: federation.High, Source: "edr",
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: address}}},
	}))(t)
	must(s.api.AddIndicators(t.Context(), ask.NewIndicators{Items: []ask.IndicatorInput{{Value: network}}, Reason: "scans"}))(t)
	natstest.Within(t, sitetest.Timeout, s.id+" has the sighting of "+peer.id+" in "+network, func() bool {
		list, err := s.api.Indicators(t.Context(), federation.IndicatorQuery{Text: network})
		return err == nil && len(list.Items) == 1 &&
			slices.ContainsFunc(list.Items[0].Sightings, func(seen federation.Sighting) bool { return string(seen.Site) == peer.id })
	})
}
