package notify

import (
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestFaultIsReportedOnceWhenItBeginsAndEnds(t *testing.T) {
	var watch linkWatch
	now, reported := time.Now(), map[string]federation.Transition{}
	const lost, cut = federation.EchoLost, federation.TransportDisconnected
	for i, step := range []struct {
		lasts        time.Duration
		berlin, rome federation.Cause
		want         []string
	}{
		{4 * time.Second, cut, cut, nil}, // a change of the hub
		{time.Minute, "", "", nil},
		{6 * time.Second, lost, lost, nil},
		{time.Minute, cut, cut, []string{"link-berlin-paris down"}},
		{4 * time.Second, "", cut, nil}, // rome reconnects later
		{time.Minute, "", "", []string{"link-berlin-paris healthy"}},
		{time.Minute, "", cut, []string{"link-paris-rome down"}},
		{20 * time.Second, "", "", nil}, // a bad line works for a moment
		{time.Minute, "", lost, nil},
		{time.Minute, cut, cut, []string{"link-berlin-paris down"}}, // the fault of rome has not ended
		{time.Minute, "", cut, []string{"link-berlin-paris healthy"}},
	} {
		top := federation.Topology{SiteID: "paris", Sites: []federation.Site{{ID: "paris"}, {ID: "berlin", Tier: federation.Primary}}}
		for peer, cause := range map[federation.SiteID]federation.Cause{"berlin": step.berlin, "rome": step.rome} {
			l := federation.NewLink("paris", peer, now)
			l.Cause, l.Status = cause, map[federation.Cause]federation.LinkStatus{
				"": federation.Healthy, lost: federation.LinkDegraded, cut: federation.Down}[cause]
			top.Links = append(top.Links, l)
		}
		var got []string
		for end := now.Add(step.lasts); now.Before(end); now = now.Add(2 * time.Second) {
			for _, c := range watch.settled(linkChanges(findings.Explain(top), reported), now) {
				reported[c.ID], got = c.Transition, append(got, c.ID+" "+c.To)
			}
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("step %d gives %q, want %q", i, got, step.want)
		}
	}
}

func TestMessageEndsWithPresentStateOfLink(t *testing.T) {
	var file target.File
	var byRank federation.NotificationMessage
	now := time.Now()
	for _, change := range []federation.Transition{{To: "down", At: now}, {To: "healthy", At: now.Add(-time.Minute)}} {
		one, err := file.FindingNotification(&target.Target{}, change, "The link is "+change.To, nil)
		if err != nil {
			t.Fatal(err)
		}
		byRank.First = append(byRank.First, one)
	}
	m, err := file.NewMessage(federation.Identity{}, byRank)
	if err != nil || len(m.Items) != 2 || m.Items[1].Link.To != "down" {
		t.Errorf("the items are %+v, %v, want the outage last", m.Items, err)
	}
}
