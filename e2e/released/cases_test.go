//go:build linux

package released_test

import (
	"path/filepath"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestReleasedPeerWorksOnCaseWithNewerEntries(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r *release) {
		if r.atLeast("0.2.0") { // the first version with cases
			handCaseToReleasedPeer(t, r)
		}
	})
}

func handCaseToReleasedPeer(t *testing.T, r *release) {
	ctx, current, partner := t.Context(), currentBinary(t), r.partner(t)
	dir, settings := enrol(t, newest, partner, "site-b"), append(r.settings(), "FEDERATION_HEARTBEAT_INTERVAL_SECONDS=2")
	origin := startSite(t, partner, filepath.Join(dir, "site-a"), settings...)
	peer := startSite(t, r.binary(t), filepath.Join(dir, "site-b"), settings...)
	origin.waitForHealthyLinks(t, 1)

	var alerts []string
	for _, title := range []string{"Right", "Wrong"} {
		n := federation.NewAlert{Title: title, Severity: federation.High, Source: "edr"}
		alerts = append(alerts, must(origin.api.RaiseRecord(ctx, n))(t).Alert.ID)
	}
	id := must(origin.api.OpenCase(ctx, ask.NewCase{Title: "Beacons", Alerts: alerts}))(t).ID
	add := func(at *site, in ask.CaseInput) { must(at.api.AppendToCase(ctx, id, in))(t) }
	add(origin, ask.CaseInput{Kind: federation.EntryChanged, Change: &federation.ChangedBody{
		Summary: new("One host."), Verdict: new(federation.CaseBenign), Assignee: new("ana"),
	}})
	add(origin, ask.CaseInput{Kind: federation.EntryAlertRemoved, Alerts: alerts[1:]})
	add(origin, ask.CaseInput{Kind: federation.EntryNote, AddValues: []federation.CaseValue{{Value: "192.0.2.9"}}})
	natstest.Within(t, sitetest.Timeout, "the origin knows that the peer has cases", func() bool {
		_, err := origin.api.AppendToCase(ctx, id, offerTo(peer))
		return err == nil
	})
	peer.waitForOffer(t, id)
	add(peer, ask.CaseInput{Kind: federation.EntryAccepted})
	add(peer, ask.CaseInput{Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(true)}})

	waitForResult := func(at *site) {
		natstest.Within(t, sitetest.Timeout, at.id+" has the closed case with its result", func() bool {
			c, err := at.api.Case(ctx, id)
			return err == nil && c.Closed && string(c.Owner) == peer.id && c.Summary == "One host." &&
				c.Verdict == federation.CaseBenign && c.Assignee == "" && len(c.Alerts) == 1 && len(c.RemovedAlerts) == 1 &&
				len(c.Values) == 1
		})
	}
	waitForResult(origin)
	if r == newest {
		asked := origin.asksToClose(t, peer)
		natstest.Within(t, sitetest.Timeout, "the peer closes its alert", func() bool {
			return must(peer.api.Alert(ctx, asked))(t).Status == federation.Resolved
		})
	}
	peer.stop(t)
	waitForResult(startSite(t, current, peer.dir, settings...))
}
