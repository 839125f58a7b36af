package findings

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

var now = time.Date(2026, 1, 5, 12, 0, 0, 0, time.UTC)

// topology returns the mesh of a text with one word per site: ID, an optional @HUB, and any number of :STATE. The first
// site is the local one, berlin is the primary, and london the standby.
func topology(text string) federation.Topology {
	t := federation.Topology{GeneratedAt: now}
	for i, word := range strings.Fields(text) {
		parts := strings.Split(word, ":")
		id, hub, _ := strings.Cut(parts[0], "@")
		s := federation.Site{ID: federation.SiteID(id), Hub: federation.SiteID(hub), Local: i == 0, Standby: id == "london"}
		if id == "berlin" {
			s.Tier = federation.Primary
		}
		if i == 0 {
			t.SiteID = s.ID
		} else {
			l := federation.NewLink(t.SiteID, s.ID, now)
			for _, state := range parts[1:] {
				setState(&s, &l, state)
			}
			t.Links = append(t.Links, l)
		}
		t.Sites = append(t.Sites, s)
	}
	return t
}

func setState(s *federation.Site, l *federation.Link, state string) {
	echoes := func(pattern string) {
		for _, c := range pattern {
			l.Probe = l.Probe.Next(federation.Echo{At: now, Trip: time.Millisecond, Outcome: map[rune]federation.EchoOutcome{
				'+': federation.Answered, '-': federation.Lost, 'x': federation.Disconnected,
			}[c]})
		}
		l.Latency = l.Probe.Latency()
	}
	switch state {
	case "cut":
		l.Status, l.Cause, l.Since = federation.Down, federation.TransportDisconnected, now
	case "left":
		l.Status, l.Cause, l.Since = federation.Down, federation.PeerLeaving, now
	case "echo_lost", "clock_skew", "heartbeat_late", "auth_refused":
		l.Status, l.Cause = federation.LinkDegraded, federation.Cause(state)
	case "earlier":
		l.Since = now.Add(-time.Hour)
	case "ended":
		s.Roster = &federation.RosterState{ValidUntil: now.Add(-time.Hour)}
	case "removed":
		s.Revoked = true
	case "lossy":
		echoes("+++-++--++++-+++")
	case "reports_rome":
		l.Probe.Reach = &federation.Reach{IsHub: true, Loss: map[federation.SiteID]float64{"rome": 0.3}}
	case "almost":
		echoes("+++-++--++++++++")
	case "reconnects":
		echoes("++--xx+++-++--xxx++++")
	case "restarts":
		echoes("++xx++++xx++++xx++++")
	case "dead":
		echoes(strings.Repeat("x", cleanEchoes))
	case "old":
		echoes(strings.Repeat("+", federation.EchoWindow) + strings.Repeat("-", 20))
	case "recovered":
		echoes("+---+---+---" + strings.Repeat("+", cleanEchoes))
	default:
		l.ConnectionError = &federation.ConnectionError{
			Reason: federation.ConnectionReason(state), Problem: "a problem", Solution: "A solution.", At: now,
		}
		if l.Cause == federation.PeerLeaving { // the error can replace this cause
			l.Probe.ConnectionError, l.LastHeartbeatAt = l.ConnectionError, &now
			*l = l.At(now, federation.Thresholds{Degraded: time.Minute, Down: time.Hour})
		}
	}
}

func TestOneFaultGivesOneFinding(t *testing.T) {
	for mesh, want := range map[string]string{
		"paris berlin london rome":                          "",
		"paris berlin:left rome:cut oslo:cut":               "stopped berlin [rome oslo] alone",
		"paris berlin:left:wrong_name rome:cut":             "no_hub berlin [rome] alone",
		"paris berlin:cut rome:echo_lost":                   "no_hub berlin [rome] alone",
		"paris berlin:cut":                                  "no_hub berlin [] alone",
		"paris@london berlin:cut london:cut":                "no_hub berlin [london] alone",
		"paris berlin:left:certificate_expired rome:cut":    "certificate_expired paris [rome] alone",
		"paris berlin:cut:revoked rome:cut":                 "revoked paris [rome] alone",
		"berlin paris:cut":                                  "cut_off paris []",
		"berlin paris:cut rome:cut":                         "cut_off berlin [rome] alone",
		"berlin paris:left rome:left":                       "stopped paris []; stopped rome []",
		"paris berlin rome:cut":                             "cut_off rome []",
		"paris berlin rome:left:ended oslo:ended":           "certificate_expired rome []",
		"paris berlin rome:removed oslo:cut":                "cut_off oslo []; revoked rome []",
		"paris berlin:echo_lost rome":                       "silent berlin []",
		"paris berlin:left rome oslo:cut":                   "stopped berlin []; cut_off oslo []",
		"paris@london berlin:cut london rome:cut":           "cut_off berlin [rome]",
		"london berlin:cut paris@london rome:cut":           "cut_off berlin [rome]",
		"paris@london rome:cut:earlier berlin:cut london":   "cut_off berlin []; cut_off rome []",
		"paris berlin london:cut rome@london:cut oslo:cut":  "cut_off london [rome]; cut_off oslo []",
		"paris@berlin berlin:reports_rome rome":             "lossy rome []",
		"paris berlin rome:lossy":                           "lossy rome []",
		"paris berlin:lossy:echo_lost rome:lossy:echo_lost": "lossy paris [rome]",
		"paris berlin rome:reconnects":                      "lossy rome []",
		"paris berlin rome:reconnects:cut":                  "lossy rome []",
		"paris berlin rome:reconnects:dead:cut":             "cut_off rome []",
		"paris berlin rome:lossy:old:cut":                   "cut_off rome []",
		"paris berlin rome:lossy:left":                      "stopped rome []",
		"paris berlin rome:recovered:restarts":              "",
		"paris berlin london:restarts":                      "",
		"paris berlin:restarts rome:lossy":                  "lossy rome []",
		"paris berlin:almost:cut rome:lossy:cut":            "lossy paris [rome]",
		"paris@london berlin:lossy london:lossy":            "lossy paris [london]",
		"paris berlin:almost rome:lossy":                    "lossy paris [rome]",
		"berlin paris:lossy rome:lossy":                     "lossy berlin [rome]",
		"paris@london berlin:lossy london rome:lossy":       "lossy berlin [rome]",
		"london berlin:lossy paris@london rome:lossy":       "lossy berlin [rome]",
		"london berlin:lossy paris:lossy":                   "lossy london [paris]",
		"paris berlin london:lossy":                         "lossy london []",
		"paris berlin rome:almost oslo:recovered":           "",
		"paris berlin:clock_skew rome:clock_skew":           "clock_skew paris [rome]",
		"paris berlin rome:clock_skew oslo:auth_refused":    "clock_skew rome []; rejected oslo []",
		"berlin paris:duplicate_peer":                       "duplicate paris []",
		"paris@north berlin@north a@south:cut b@south:cut":  "cut_off south [b]",
		"paris@north berlin@south a@south:cut b@south:cut":  "cut_off a []; cut_off b []",
		"paris@north berlin@north:left rome@south oslo:cut": "stopped berlin []; cut_off oslo []",
		"paris@north berlin@north:left":                     "stopped berlin []",
		"berlin@north paris@north:cut rome@south:cut":       "no_hub north [rome] alone",
	} {
		top := Explain(topology(mesh))
		var got []string
		causes := map[string]string{} // by the ID of the link that follows
		for _, f := range top.Findings {
			got = append(got, fmt.Sprintf("%s %s %v", f.Kind, f.Subject, f.Affected)+map[bool]string{true: " alone"}[f.Alone])
			if !strings.Contains(f.Title, string(f.Subject)) || f.Detail == "" || f.NextStep == "" {
				t.Errorf("%s: the texts are incomplete: %+v", mesh, f)
			}
			for _, id := range f.Affected {
				causes[federation.LinkID(top.SiteID, id)] = f.LinkID
			}
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s: got %q, want %q", mesh, got, want)
		}
		for _, l := range top.Links {
			if l.Follows != causes[l.ID] {
				t.Errorf("%s: %s follows %q, want %q", mesh, l.ID, l.Follows, causes[l.ID])
			}
		}
	}
}

func TestSummaryIsFirstFinding(t *testing.T) {
	for mesh, want := range map[string]string{
		"berlin":                           "No other site is known yet",
		"paris berlin rome":                "All 3 sites are connected",
		"paris berlin:cut rome:cut":        "No connection to berlin, the primary",
		"paris berlin:left rome:cut":       "berlin, the primary, is stopped",
		"paris berlin rome:lossy oslo:cut": "oslo is cut off, and 1 more problem",
	} {
		if got := Explain(topology(mesh)).Summary; got != want {
			t.Errorf("%s: got %q, want %q", mesh, got, want)
		}
	}
}

func TestSiteThatNamesNoHubIsAtPrimaryUnlessThereAreRelays(t *testing.T) {
	for mesh, want := range map[string]string{
		"paris@london berlin london rome": "secondary@london primary@ standby@berlin secondary@berlin ",
		"paris@north berlin@south rome":   "secondary@north primary@south secondary@ ",
	} {
		got := ""
		for _, s := range Explain(topology(mesh)).Sites {
			got += fmt.Sprintf("%s@%s ", s.Role, s.Hub)
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", mesh, got, want)
		}
	}
}

func TestSitesBehindUnreachablePrimaryMayBeSplitOff(t *testing.T) {
	for mesh, want := range map[string]bool{
		"paris@london berlin:cut london rome:cut":    true,
		"paris@london berlin:cut london rome@london": false,
	} {
		f := Explain(topology(mesh)).Findings[0]
		if strings.Contains(f.Detail, "may be split") != want || strings.Contains(f.NextStep, "auroramesh promote") == want {
			t.Errorf("%s: %s %s", mesh, f.Detail, f.NextStep)
		}
	}
}

func TestRemovalIsSuggestedOnlyAfterLongAbsence(t *testing.T) {
	for away, want := range map[time.Duration]bool{time.Minute: false, 2 * time.Hour: true} {
		top := topology("paris berlin rome:cut")
		top.Links[1].HeartbeatAgeSeconds = new(away.Seconds())
		if step := Explain(top).Findings[0].NextStep; strings.Contains(step, "gone for good") != want {
			t.Errorf("after %v: %s", away, step)
		}
	}
}

func TestPeerThatHubDoesNotReportMayBeMissingOnlyHere(t *testing.T) {
	for _, c := range []struct {
		mesh      string
		unreached federation.SiteID
		want      bool
	}{
		{"paris berlin rome:cut:earlier", "oslo", true},
		{"paris berlin rome:echo_lost:earlier", "oslo", true},
		{"paris berlin rome:cut:earlier", "rome", false},
		{"paris berlin rome:cut", "oslo", false}, // the hub may still notice it
		{"paris berlin rome:left:earlier", "oslo", false},
		{"paris berlin:heartbeat_late rome:cut:earlier", "oslo", false},
	} {
		top := topology(c.mesh)
		top.Links[0].LastHeartbeatAt = &now
		top.Links[0].Probe.Reach = &federation.Reach{
			IsHub: true, Unreached: map[federation.SiteID]federation.EchoOutcome{c.unreached: federation.Disconnected},
		}
		f := Explain(top).Findings[0]
		if f.Subject != "rome" || strings.Contains(f.Detail, "The hub berlin reports no fault") != c.want {
			t.Errorf("%s, with a report of %s: got %+v", c.mesh, c.unreached, f)
		}
	}
}
