//go:build linux

package released_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestResultsOfReleasedPeerStayValidOrAreDerivedAgain(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r *release) {
		if r.atLeast("0.2.0") { // the first version with cases, searches and indicators
			upgradePeerWithDerivedData(t, r)
		}
	})
}

func upgradePeerWithDerivedData(t *testing.T, r *release) {
	ctx, current, old, partner := t.Context(), currentBinary(t), r.binary(t), r.partner(t)
	dir, settings := enrol(t, newest, partner, "site-b"), append(r.settings(), "FEDERATION_HEARTBEAT_INTERVAL_SECONDS=2")
	origin := startSite(t, partner, filepath.Join(dir, "site-a"), settings...)
	peer := startSite(t, old, filepath.Join(dir, "site-b"), settings...)
	origin.waitForHealthyLinks(t, 1)

	n := federation.NewAlert{Title: "Wrong", Severity: federation.High, Source: "edr"}
	alerts := []string{must(origin.api.RaiseRecord(ctx, n))(t).Alert.ID}
	id := must(origin.api.OpenCase(ctx, ask.NewCase{Title: "Beacons", Alerts: alerts}))(t).ID
	natstest.Within(t, sitetest.Timeout, "the origin knows that the peer has cases", func() bool {
		_, err := origin.api.AppendToCase(ctx, id, ask.CaseInput{Kind: federation.EntryInvited, Site: "site-b"})
		return err == nil
	})
	must(origin.api.AppendToCase(ctx, id, ask.CaseInput{Kind: federation.EntryAlertRemoved, Alerts: alerts}))(t)
	must(origin.api.AppendToCase(ctx, id, ask.CaseInput{Kind: federation.EntryChanged, Change: &federation.ChangedBody{
		Verdict: new(federation.CaseBenign), Assignee: new("ana"), Closed: new(true),
	}}))(t)
	natstest.Within(t, sitetest.Timeout, "the peer has the closed case", func() bool {
		c, err := peer.api.Case(ctx, id)
		return err == nil && c.Closed
	})

	keys := filepath.Join(t.TempDir(), "keys.json")
	known := sitetest.Command(t, nil, partner, "peer-key", "--json", "--api-base", origin.api.Base())
	if err := os.WriteFile(keys, known, 0o600); err != nil {
		t.Fatal(err)
	}
	knowsAllEntries := r.atLeast("0.3.0")
	for _, binary := range []string{old, partner} {
		for _, at := range []*site{origin, peer} {
			export := filepath.Join(t.TempDir(), "case.zip")
			sitetest.Command(t, nil, binary, "cases", "export", id, export, "--api-base", at.api.Base())
			out := sitetest.Command(t, nil, current, "cases", "verify", export, "--keys", keys)
			wantsNote := !knowsAllEntries && (binary == old || at == peer)
			if bytes.Contains(out, []byte("An older version has written this export")) != wantsNote {
				t.Errorf("export of %s at %s: want a note about its version: %t, got:\n%s", binary, at.id, wantsNote, out)
			}
			if r == newest {
				sitetest.Command(t, nil, binary, "search", "203.0.113.7", "--api-base", at.api.Base())
				sitetest.Command(t, nil, old, "cases", "verify", export, "--keys", keys)
			}
		}
	}
	sitetest.Command(t, nil, old, "indicators", "add", "*.wild.example", "--reason=test", "--api-base", peer.api.Base())

	peer.stop(t)
	peer = startSite(t, current, peer.dir, settings...)
	sitetest.Command(t, nil, current, "indicators", "withdraw", "*.wild.example", "--api-base", peer.api.Base())
	natstest.Within(t, sitetest.Timeout, "the list of the upgraded peer says what the case says", func() bool {
		list, err := peer.api.Cases(ctx, ask.CaseQuery{Status: ask.CasesClosed, Person: "ana"})
		return err == nil && len(list.Items) == 1 && list.Items[0].Verdict == federation.CaseBenign &&
			len(list.Items[0].Alerts) == 0
	})
}
