//go:build linux

package released_test

import (
	"bytes"
	"path/filepath"
	"slices"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestReleasedPeerErasesAfterItsUpgrade(t *testing.T) {
	t.Parallel()
	forEachRelease(t, eraseAtReleasedPeer)
}

func eraseAtReleasedPeer(t *testing.T, r *release) {
	const password = "hunter2-of-the-admin"
	ctx, current, partner, hasNotes := t.Context(), currentBinary(t), r.partner(t), r.atLeast("0.2.0")
	dir, settings := enrol(t, newest, partner, "site-b"), append(r.settings(), "FEDERATION_HEARTBEAT_INTERVAL_SECONDS=2")
	origin := startSite(t, partner, filepath.Join(dir, "site-a"), settings...)
	peer := startSite(t, r.binary(t), filepath.Join(dir, "site-b"), settings...)
	origin.waitForHealthyLinks(t, 1)

	raise := func(title string) string {
		n := federation.NewAlert{Title: title, Severity: federation.High, Source: "edr", RawLog: password}
		return must(origin.api.RaiseRecord(ctx, n))(t).Alert.ID
	}
	logged, whole := raise("Login"), raise("Found "+password)
	note := must(origin.api.AppendTimeline(ctx, logged, ask.TimelineInput{Kind: federation.EntryNote, Text: password}))(t)
	atPeer := func(id string) federation.Alert {
		all := must(peer.api.Alerts(ctx, ask.AlertFilter{Source: "federation:" + origin.id}))(t).Items
		if i := slices.IndexFunc(all, func(a federation.Alert) bool { return a.Origin.AlertID == id }); i >= 0 {
			return must(peer.api.Alert(ctx, all[i].ID))(t)
		}
		return federation.Alert{}
	}
	peerHas := func(matches func(ask.TimelineEntry) bool) bool {
		return slices.ContainsFunc(must(peer.api.Timeline(ctx, atPeer(logged).ID))(t).Items, matches)
	}
	isNote := func(e ask.TimelineEntry) bool { return bytes.Contains(e.Body, []byte(password)) }
	natstest.Within(t, sitetest.Timeout, "the peer has the password", func() bool {
		return atPeer(logged).RawLog == password && atPeer(whole).RawLog == password && (!hasNotes || peerHas(isNote))
	})

	var erasures []string
	for _, n := range []ask.NewErasure{
		{Target: federation.EraseAlert, ID: whole}, {Target: federation.EraseRawLog, ID: logged},
		{Target: federation.EraseEntry, ID: note.ID},
	} {
		n.Reason = "a secret"
		erasures = append(erasures, must(origin.api.Erase(ctx, n))(t).ID)
	}
	natstest.Within(t, sitetest.Timeout, "the peer has read the erasures, and has the next versions", func() bool {
		return atPeer(logged).RawLog == "" && atPeer(whole).Retraction != nil &&
			(!hasNotes || peerHas(func(e ask.TimelineEntry) bool { return e.ID == erasures[2] }))
	})

	peer.stop(t)
	peer = startSite(t, current, peer.dir, settings...)
	for _, id := range erasures {
		natstest.Within(t, sitetest.Timeout, "the upgraded peer confirms", func() bool {
			return must(origin.api.Erasure(ctx, id))(t).Sites[1].State == federation.ErasureConfirmed
		})
	}
	if a := atPeer(whole); a.Title != "Erased alert" || a.RawLog != "" || peerHas(isNote) {
		t.Errorf("the upgraded peer has the note, or the content of %+v", a)
	}
}
