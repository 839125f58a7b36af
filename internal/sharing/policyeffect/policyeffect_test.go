package policyeffect_test

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/sharing/policyeffect"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// now is when the alerts of these tests arrive.
var now = time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC)

func TestFirstSeverityRuleDecides(t *testing.T) {
	rules := policyeffect.NewSeverityRules([]federation.SeverityRule{
		{Source: "wazuh", Title: "sshd: brute*", Set: federation.Medium}, {Source: "WAZUH", Set: federation.Low},
	})
	for title, want := range map[string]federation.Severity{"SSHD: brute force": federation.Medium, "Other": federation.Low} {
		a := federation.NewAlert{Title: title, Source: "wazuh", Severity: federation.Critical}.Alert("1", now)
		if got := rules.Severity(a); got != want {
			t.Errorf("%s: got %s, want %s", title, got, want)
		}
		if rated := a.WithSeverity(want); rated.Severity != want || rated.SharedSeverity != want || rated.Tracking.Reported != want {
			t.Errorf("%s: the alert has the severity %s, shared as %s", title, rated.Severity, rated.SharedSeverity)
		}
	}
	a := federation.NewAlert{Title: "a", Source: "ids", Severity: federation.Critical}.Alert("1", now)
	if got := rules.Severity(a); got != federation.Critical {
		t.Errorf("no rule matches: got %s", got)
	}
}

func TestTrialCountsEffectOfPolicy(t *testing.T) {
	own := federation.Gate{MinSeverity: federation.High}
	p := federation.Policy{
		Gate:     federation.GateSetting{MinSeverity: federation.Medium, ExceptSources: []string{"lab"}},
		Severity: []federation.SeverityRule{{Title: "brute*", Set: federation.Low}, {Title: "rise", Set: federation.Critical}},
		Mute: []federation.NewMuteRule{
			{Asset: "scan-*", Until: now.Add(time.Hour)}, {Asset: "ws-1", Until: now.Add(-time.Hour)},
		},
	}
	gates := func(p *federation.PolicyGate) federation.Gates {
		return federation.Gates{Default: p.Default(own).Under(p)}
	}
	alerts := []federation.NewAlert{
		{Title: "a", Source: "edr", Severity: federation.High},                                         // shared before and after
		{Title: "a", Source: "edr", Severity: federation.High, AffectedAssets: []string{"ws-1"}},       // its rule has ended
		{Title: "a", Source: "lab", Severity: federation.High},                                         // excluded
		{Title: "brute force", Source: "edr", Severity: federation.High},                               // lower severity
		{Title: "a", Source: "edr", Severity: federation.Medium},                                       // the site does not allow it
		{Title: "rise", Source: "edr", Severity: federation.Low},                                       // the site does not allow it
		{Title: "a", Source: "edr", Severity: federation.Low},                                          // nobody shares it
		{Title: "a", Source: "edr", Severity: federation.Critical, TLP: federation.TLPRed},             // never shared
		{Title: "a", Source: "edr", Severity: federation.Critical, AffectedAssets: []string{"scan-1"}}, // muted
	}
	for mayWiden, want := range map[bool]federation.PolicyEffect{
		false: {Alerts: 9, SharedToday: 5, WithPolicy: 2, NotAllowed: 2, Muted: 1, OtherSeverity: 1},
		true:  {Alerts: 9, SharedToday: 5, WithPolicy: 4, NotAllowed: 0, Muted: 1, OtherSeverity: 2},
	} {
		next := gates(&federation.PolicyGate{GateSetting: p.Gate, MayWiden: mayWiden})
		trial := policyeffect.NewTrial(p, gates(nil), next, nil, mayWiden, now)
		for _, n := range alerts {
			trial.Add(n.Alert("1", now))
		}
		if diff := cmp.Diff(want, trial.Effect); diff != "" {
			t.Errorf("may widen: %t (-want +got):\n%s", mayWiden, diff)
		}
	}
}

func TestChangesListWhatIsNewAndWhatEnds(t *testing.T) {
	old := federation.Policy{Gate: federation.GateSetting{MinSeverity: federation.High}, AllowLists: []string{"a.txt"}}
	p := federation.Policy{
		Gate:     federation.GateSetting{MinSeverity: federation.High, ExceptSources: []string{"lab"}},
		Severity: []federation.SeverityRule{{Source: "wazuh", Title: "sshd: brute*", Set: federation.Medium}},
		Mute: []federation.NewMuteRule{
			{Asset: "scanner-01", Reason: "weekly scan", Until: now.AddDate(0, 0, 2)}, {Asset: "pc-7", Reason: "test", Until: now.AddDate(0, 0, -2)},
		},
		AllowLists: []string{"b.txt"},
	}
	want := []federation.PolicyChange{
		{Part: "gate", Text: "source lab is excluded"},
		{Part: "severity", Text: "source wazuh, title sshd: brute* is medium"},
		{Part: "mute", Text: "asset scanner-01 until " + now.AddDate(0, 0, 2).Format("2 Jan 2006") + " (weekly scan)"},
		{Part: "mute", Text: "asset pc-7 has ended on " + now.AddDate(0, 0, -2).Format("2 Jan 2006") + " (test)"},
		{Part: "allow_lists", Text: "b.txt"},
		{Part: "allow_lists", Text: "a.txt", Removed: true},
	}
	if diff := cmp.Diff(want, policyeffect.Changes(old, p, now)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	reversed := p
	p.Severity = append(p.Severity, federation.SeverityRule{Source: "wazuh", Set: federation.Low})
	reversed.Severity = []federation.SeverityRule{p.Severity[1], p.Severity[0]}
	want = []federation.PolicyChange{{Part: "severity", Text: "the rules have another order"}}
	if diff := cmp.Diff(want, policyeffect.Changes(p, reversed, now)); diff != "" {
		t.Errorf("another order (-want +got):\n%s", diff)
	}
}

func TestChangedFilesAreThoseWithNewContent(t *testing.T) {
	p := federation.Policy{AllowLists: []string{"a.txt"}, SensorFiles: []string{"a.rules", "b.rules", "new.rules"}}
	old := []federation.PolicyFile{{Path: "policy.yaml", SHA256: "1"}, {Path: "a.txt", SHA256: "1"}, {Path: "a.rules", SHA256: "1"}, {Path: "b.rules", SHA256: "1"}}
	files := []federation.PolicyFile{
		{Path: "policy.yaml", SHA256: "2"}, {Path: "a.txt", SHA256: "2"}, {Path: "a.rules", SHA256: "2"}, {Path: "b.rules", SHA256: "1"}, {Path: "new.rules", SHA256: "2"},
	}
	want := []federation.PolicyChange{{Part: "allow_lists", Text: "a.txt has new content"}, {Part: "sensor_files", Text: "a.rules has new content"}}
	if diff := cmp.Diff(want, policyeffect.ChangedFiles(p, old, files)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}
