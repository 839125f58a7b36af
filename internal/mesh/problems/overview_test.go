package problems

import (
	"slices"
	"testing"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPeerWithSilentSourceIsNamed(t *testing.T) {
	got := OfPeers([]federation.Site{{ID: "lisbon", Name: "Lisbon", Problems: []federation.ProblemKind{Source}}})
	if len(got) != 1 || got[0].Title != "Lisbon gets nothing from a source" {
		t.Errorf("got %+v", got)
	}
}

func TestOverviewBeginsWithOwnProblemsAndOmitsSymptoms(t *testing.T) {
	top := federation.Topology{SiteID: "berlin", Findings: []federation.MeshFinding{
		{Title: "cut off", Kind: federation.FindingCutOff, Subject: "rome", Status: federation.Down},
		{Title: "symptom", Kind: federation.FindingLate, Subject: "lisbon", Status: federation.Down},
		{Title: "late", Kind: federation.FindingLate, Subject: "oslo", Status: federation.LinkDegraded},
	}}
	own := []Problem{{Title: "silent", Site: "berlin", Kind: Source}, {Title: "disk", Site: "berlin", Kind: Disk}}
	atLisbon := KindsOf(WithoutSymptoms("", []Problem{{Kind: Database}, {Kind: Source}, {Kind: Unchecked}}))
	summary, lines := Overview(top, append(own, OfPeers([]federation.Site{
		{ID: "lisbon", Name: "Lisbon", Problems: atLisbon},
		{ID: "rome", Status: federation.Offline, Problems: []federation.ProblemKind{Storm}},
		{ID: "paris", Name: "Paris", Sharing: &federation.SharingState{Hold: federation.HoldLost}}, // version 0.4.0
	})...))
	var got []string
	for _, l := range lines {
		got = append(got, l.Title)
	}
	want := []string{"silent", "disk", "Lisbon cannot store alerts", "cut off", "late", "Paris sends no alerts"}
	if !slices.Equal(got, want) || summary != want[0]+", and 5 more problems" {
		t.Errorf("got %q: %q", summary, got)
	}
}

func TestOlderPeerIsListedOnce(t *testing.T) {
	atBerlin := Problem{Site: "berlin", Kind: OlderPeer, Subject: "london"}
	atRome := Problem{Site: "rome", Kind: OlderPeer}
	if got := WithoutSymptoms("berlin", []Problem{atBerlin, atRome}); len(got) != 1 || got[0].Site != "berlin" {
		t.Errorf("got %+v, want only the problem of berlin", got)
	}
	if got := WithoutSymptoms("berlin", []Problem{atRome}); len(got) != 1 {
		t.Errorf("got %+v, want the problem of rome, which reaches a site that berlin does not", got)
	}
}

func TestOnlyConnectedOlderPeerIsProblem(t *testing.T) {
	top := federation.Topology{SiteID: "berlin", Sites: []federation.Site{{ID: "berlin", Local: true}}}
	add := func(s federation.Site, status federation.LinkStatus, reach *federation.Reach) {
		top.Sites = append(top.Sites, s)
		top.Links = append(top.Links,
			federation.Link{SiteA: "berlin", SiteB: s.ID, Status: status, Probe: federation.Probe{Reach: reach}})
	}
	add(federation.Site{ID: "current"}, federation.Healthy, &federation.Reach{})
	add(federation.Site{ID: "london", Name: "London"}, federation.LinkDegraded, nil)
	add(federation.Site{ID: "revoked", Revoked: true}, federation.Healthy, nil)
	add(federation.Site{ID: "stopped"}, federation.Down, nil)
	got := OfOlderPeers(top)
	if len(got) != 1 || got[0].Title != "London runs version 0.5.0 or older" || got[0].Subject != "london" {
		t.Errorf("got %+v, want one problem for London", got)
	}
}
