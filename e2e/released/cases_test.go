//go:build linux

package released_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/natstest"
	"github.com/auroramesh/auroramesh/shared/sitetest"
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
	ctx, current := t.Context(), currentBinary(t)
	dir, settings := enrol(t, current, "site-b"), append(r.settings(), "FEDERATION_HEARTBEAT_INTERVAL_SECONDS=2")
	origin := startSite(t, current, filepath.Join(dir, "site-a"), settings...)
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
	askReleasedPeerToClose(t, origin, peer)
	peer.stop(t)
	waitForResult(startSite(t, current, peer.dir, settings...))
}

// askReleasedPeerToClose checks that a released version stores the request to close its alert as a note.
func askReleasedPeerToClose(t *testing.T, owner, peer *site) {
	ctx := t.Context()
	raised := must(peer.api.RaiseRecord(ctx, federation.NewAlert{Title: "Worm", Severity: federation.High, Source: "edr"}))(t)
	var found []federation.Alert
	natstest.Within(t, sitetest.Timeout, "the alert of the peer arrives", func() bool {
		found = must(owner.api.QueryAlerts(ctx, ask.QueryRequest{Query: "title:worm"}))(t).Items
		return len(found) == 1
	})
	id := must(owner.api.OpenCase(ctx, ask.NewCase{Title: "Worm", Alerts: []string{found[0].ID}}))(t).ID
	must(owner.api.AppendToCase(ctx, id, ask.CaseInput{
		Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(true)}, CloseAlerts: true,
		CloseAtOrigins: true,
	}))(t)
	natstest.Within(t, sitetest.Timeout, "the peer has the note", func() bool {
		return slices.ContainsFunc(must(peer.api.Timeline(ctx, raised.Alert.ID))(t).Items, func(e ask.TimelineEntry) bool {
			return e.Kind == federation.EntryNote && e.SignatureVerified
		})
	})
}
