package federation_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func ExampleLinkID() {
	fmt.Println(federation.LinkID("site-a", "site-b"))
	fmt.Println(federation.LinkID("site-b", "site-a"))
	// Output:
	// link-site-a-site-b
	// link-site-a-site-b
}

var siteID = rapid.Map(rapid.StringMatching(`[a-z0-9][a-z0-9-]{0,62}`), func(s string) federation.SiteID { return federation.SiteID(s) })

func TestLinkIDIsSameFromBothEnds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := siteID.Draw(t, "a"), siteID.Draw(t, "b")
		there, back := federation.NewLink(a, b, noon), federation.NewLink(b, a, noon)
		if diff := cmp.Diff(there, back); diff != "" {
			t.Fatalf("the link differs from the other end:\n%s", diff)
		}
		if there.SiteA > there.SiteB {
			t.Fatalf("the sites of %s are not in order", there.ID)
		}
		if want := "link-" + string(min(a, b)) + "-" + string(max(a, b)); there.ID != want || there.ID != federation.LinkID(a, b) {
			t.Fatalf("the link is %s, want %s", there.ID, want)
		}
		if want := "link-" + string(max(a, b)) + "-" + string(min(a, b)); there.Reversed() != want {
			t.Fatalf("the reversed ID is %s, want %s", there.Reversed(), want)
		}
		if there.Peer(a) != b || there.Peer(b) != a {
			t.Fatalf("the peers at the ends of %s are %s and %s", there.ID, there.Peer(a), there.Peer(b))
		}
	})
}

func TestLinkAndSiteStatusDependOnHeartbeatAge(t *testing.T) {
	for _, c := range []struct {
		name string
		age  time.Duration
		link federation.LinkStatus
		site federation.SiteStatus
	}{
		{"a heartbeat that has just come", 0, federation.Healthy, federation.Online},
		{"one from the future, by a clock set back", -time.Hour, federation.Healthy, federation.Online},
		{"just under the first threshold", 45*time.Second - 1, federation.Healthy, federation.Online},
		{"at the first threshold", 45 * time.Second, federation.LinkDegraded, federation.SiteDegraded},
		{"just under the second threshold", 120*time.Second - 1, federation.LinkDegraded, federation.SiteDegraded},
		{"at the second threshold", 120 * time.Second, federation.Down, federation.Offline},
		{"years ago", 100_000 * time.Hour, federation.Down, federation.Offline},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := defaultThresholds.Link(c.age); got != c.link {
				t.Errorf("the link is %s, want %s", got, c.link)
			}
			if got := defaultThresholds.Site(c.age); got != c.site {
				t.Errorf("the site is %s, want %s", got, c.site)
			}
			heard := noon.Add(-c.age)
			link := federation.NewLink("site-a", "site-b", heard).At(noon, defaultThresholds)
			if link.Status != c.link {
				t.Errorf("Link.At: the link is %s, want %s", link.Status, c.link)
			}
			if want := max(c.age, 0).Seconds(); link.HeartbeatAgeSeconds == nil || *link.HeartbeatAgeSeconds != want {
				t.Errorf("the age is %v, want %v", link.HeartbeatAgeSeconds, want)
			}
			if got := (federation.Site{Status: federation.Online, LastHeartbeatAt: &heard}).At(noon, defaultThresholds); got.Status != c.site {
				t.Errorf("Site.At: the site is %s, want %s", got.Status, c.site)
			}
		})
	}
}

func TestFreshHeartbeatDoesNotImproveStoredStatus(t *testing.T) {
	link := federation.NewLink("site-a", "site-b", noon)
	link.Status = federation.Down
	if got := link.At(noon, defaultThresholds).Status; got != federation.Down {
		t.Errorf("a link that is down became %s", got)
	}
	if got := (federation.Site{Status: federation.SiteDegraded, LastHeartbeatAt: &noon}).At(noon, defaultThresholds).Status; got != federation.SiteDegraded {
		t.Errorf("a degraded site became %s", got)
	}
}

func TestLinkIsDownAndSiteOfflineWithoutHeartbeat(t *testing.T) {
	link := (federation.Link{Status: federation.Healthy}).At(noon, defaultThresholds)
	if link.Status != federation.Down || link.HeartbeatAgeSeconds != nil {
		t.Errorf("the link is %s with an age of %v", link.Status, link.HeartbeatAgeSeconds)
	}
	if got := (federation.Site{Status: federation.Online}).At(noon, defaultThresholds).Status; got != federation.Offline {
		t.Errorf("the site is %s", got)
	}
}

func TestHeartbeatIsNewerWithHigherNumberOrTime(t *testing.T) {
	last := federation.LastHeartbeat{Number: 7, Newest: noon.Add(time.Hour)}
	for _, c := range []struct {
		name   string
		number int64
		sent   time.Time
		want   bool
	}{
		{"a higher number, although the clock was set back", 8, noon.Add(-time.Hour), true},
		{"a later time, although the database was restored", 3, noon.Add(2 * time.Hour), true},
		{"the same again", 7, noon, false},
		{"an older one", 6, noon.Add(time.Minute), false},
	} {
		t.Run(c.name, func(t *testing.T) {
			g := federation.Gossip{Number: c.number, SentAt: c.sent}
			if got := g.Follows(last); got != c.want {
				t.Errorf("got %t", got)
			}
		})
	}
}

func TestFindLinkAcceptsReversedID(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := federation.NewLink(siteID.Draw(t, "a"), siteID.Draw(t, "b"), noon)
		for _, id := range []string{l.ID, l.Reversed()} {
			if got, ok := federation.FindLink([]federation.Link{{ID: "link-x"}, l}, id); !ok || got.ID != l.ID {
				t.Fatalf("%s finds %q", id, got.ID)
			}
			if !slices.Contains(federation.LinkIDs(id), l.ID) {
				t.Fatalf("%s is not among the possible IDs of %s: %v", l.ID, id, federation.LinkIDs(id))
			}
		}
		if !federation.ReversedIDs(l.ID, l.Reversed()) || !federation.ReversedIDs(l.Reversed(), l.ID) {
			t.Fatalf("%s is not recognised as the reverse of %s", l.Reversed(), l.ID)
		}
	})
	links := []federation.Link{federation.NewLink("a", "b-c", noon), federation.NewLink("b", "c-a", noon)}
	if l, _ := federation.FindLink(links, "link-b-c-a"); l.ID != "link-b-c-a" {
		t.Errorf("the exact ID must win, not %s", l.ID)
	}
	for _, id := range []string{"", "link-", "link-x-y", "site-b-c-a", "link-c-a"} {
		if l, ok := federation.FindLink(links, id); ok || federation.ReversedIDs("link-a-b-c", id) {
			t.Errorf("%q finds %q", id, l.ID)
		}
	}
}

func TestLinkToStoppedPeerNamesPresentCause(t *testing.T) {
	for _, c := range []struct {
		after  time.Duration
		echo   federation.EchoOutcome
		reason federation.ConnectionReason
		want   federation.Cause
	}{
		{time.Second, federation.Answered, "", federation.PeerLeaving},
		{time.Hour, federation.Disconnected, "", federation.PeerLeaving},
		{time.Hour, federation.Disconnected, federation.ConnectionRefused, federation.PeerLeaving},
		{time.Second, federation.Disconnected, federation.ConnectionWrongName, federation.TransportDisconnected},
		{time.Second, federation.Refused, "", federation.AuthRefused},
		{time.Hour, federation.Answered, "", federation.HeartbeatLate},
	} {
		l, now := federation.NewLink("site-a", "site-b", noon), noon.Add(c.after)
		l.Status, l.Cause, l.LastHeartbeatAt = federation.Down, federation.PeerLeaving, new(noon)
		if l.Probe.State, l.Probe.At = c.echo, now; c.reason != "" {
			l.Probe.ConnectionError = &federation.ConnectionError{Reason: c.reason, At: now}
		}
		l = l.At(now, federation.Thresholds{Degraded: time.Minute, Down: 2 * time.Minute})
		if l.Status != federation.Down || l.Cause != c.want {
			t.Errorf("%+v: got %s, %s", c, l.Status, l.Cause)
		}
	}
}
