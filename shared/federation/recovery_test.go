package federation_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// returned returns the message with which a peer returns the last of several versions of an alert.
func returned(t *testing.T, versions ...federation.Alert) federation.SharedAlert {
	t.Helper()
	var there federation.Alert
	for i, v := range versions {
		wire, err := json.Marshal(federation.Share(v, siteB))
		if err != nil {
			t.Fatal(err)
		}
		shared, err := readShared(wire)
		if err != nil {
			t.Fatal(err)
		}
		next := shared.Received("there", noon.Add(time.Hour))
		if i == 0 {
			there = next
		} else {
			there, _ = there.Supersede(next)
		}
	}
	back := federation.Returned(there)
	if err := back.Validate(); err != nil {
		t.Error(err)
	}
	last := federation.Share(versions[len(versions)-1], siteB)
	if got, want := back.Authenticated(), last.Authenticated(); !bytes.Equal(got, want) {
		t.Errorf("the peer returns\n%s, the origin shared\n%s", got, want)
	}
	return back
}

func recovered(t *testing.T, s federation.SharedAlert) federation.Record {
	t.Helper()
	r, err := s.Recovered("site-a", federation.High)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestRecoveredAlertEqualsLostOne(t *testing.T) {
	n := fullAlert(t)
	n.ExternalID = "event 7"
	record, err := n.Record("0192-b", noon)
	if err != nil {
		t.Fatal(err)
	}
	lost := record.Alert
	lost.Tracking.Finding = record.ID // as the site stores it
	got := recovered(t, returned(t, lost))
	want := lost
	want.RecoveredFrom = "site-a"
	want.Tracking.ChangedAt = map[string]time.Time{"status": noon} // no earlier entry may change it
	if diff := cmp.Diff(want, got.Alert); diff != "" {
		t.Error(diff)
	}
	if f := got.RecoveredFinding(noon); got.ID != record.ID || !f.Has(record) || f.AlertID != lost.ID {
		t.Errorf("the site does not recognise the record of the sensor: %+v", f)
	}
}

func TestRecoveredAlertHasLastSharedState(t *testing.T) {
	first := fullAlert(t).Alert("0192-b", noon)
	lowered := mustApply(t, first, federation.AlertPatch{Severity: federation.Low, Status: federation.FalsePositive})
	got := recovered(t, returned(t, first, lowered)).Alert
	if got.Version != lowered.Version || got.Severity != federation.Low || got.ClosedAt == nil || !got.ClosedAt.Equal(lowered.UpdatedAt) {
		t.Errorf("the lowered and closed alert is %+v", got)
	}
	if gate := (federation.Gate{MinSeverity: federation.High}); !gate.Admits(got).Admitted {
		t.Error("peers would not learn of later changes")
	}
	retracted := mustApply(t, lowered, federation.AlertPatch{Retraction: "a test"})
	got = recovered(t, returned(t, first, lowered, retracted)).Alert
	if got.Retraction == nil || got.Title != first.Title || got.Source != first.Source {
		t.Errorf("the retracted alert is %+v", got)
	}
	red := mustApply(t, lowered, federation.AlertPatch{TLP: federation.TLPAmberStrict})
	got = recovered(t, returned(t, first, lowered, red)).Alert
	if got.Retraction != nil || got.TLP != federation.TLPRed || !got.Withheld() {
		t.Errorf("the alert that must not leave its site is %+v", got)
	}
}

func TestNewerChangeWinsAfterRestore(t *testing.T) {
	backup := fullAlert(t).Alert("0192-b", noon)
	edited := mustApply(t, backup, federation.AlertPatch{Title: new("edited after the backup")})
	retracted := mustApply(t, edited, federation.AlertPatch{Retraction: "a test"})
	red := mustApply(t, edited, federation.AlertPatch{TLP: federation.TLPRed})
	since, err := backup.Apply(federation.AlertPatch{Title: new("edited after the restore")}, noon.Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	if since.Version <= retracted.Version {
		t.Errorf("an edit after the restore has version %d, the peers have %d", since.Version, retracted.Version)
	}
	slow := since
	slow.Version = 2 // as if the clock had been wrong
	for name, c := range map[string]struct {
		here     federation.Alert
		versions []federation.Alert // that the peer got
		changed  bool
		title    string
		isShared bool
	}{
		"edit after the backup":          {backup, []federation.Alert{backup, edited}, true, "edited after the backup", true},
		"retraction after the backup":    {backup, []federation.Alert{backup, edited, retracted}, true, edited.Title, false},
		"strict label after the backup":  {backup, []federation.Alert{backup, edited, red}, true, edited.Title, false},
		"same version":                   {edited, []federation.Alert{backup, edited}, false, "edited after the backup", true},
		"edit after the restore":         {since, []federation.Alert{backup, retracted}, false, "edited after the restore", true},
		"newer edit with a lower number": {slow, []federation.Alert{backup, edited}, true, "edited after the restore", true},
	} {
		back := recovered(t, returned(t, c.versions...)).Alert
		got, changed := c.here.Recover(back)
		if changed != c.changed || got.Title != c.title || got.Withheld() == c.isShared || got.Version < back.Version {
			t.Errorf("%s: changed %t, %+v", name, changed, got)
		}
		if again, changed := got.Recover(back); changed {
			t.Errorf("%s: the same alert changes it again: %+v", name, again)
		}
	}
}

func TestNewestContentOfTakenBackAlertReturnsInAnyOrder(t *testing.T) {
	backup := federation.NewAlert{Title: "Beacon", Severity: federation.High, Source: "edr"}.Alert("1", noon)
	edited := mustApply(t, backup, federation.AlertPatch{Title: new("edited")})
	worse := mustApply(t, edited, federation.AlertPatch{Severity: federation.Critical})
	for _, p := range []federation.AlertPatch{{TLP: federation.TLPRed}, {Retraction: "a test"}} {
		p.Status = federation.Resolved
		last := mustApply(t, worse, p)
		copies := map[string]federation.Alert{
			"oldest":        recovered(t, returned(t, backup, last)).Alert,
			"older":         recovered(t, returned(t, edited, last)).Alert,
			"newest":        recovered(t, returned(t, worse, last)).Alert,
			"not yet taken": recovered(t, returned(t, worse)).Alert,
		}
		for _, order := range [][]string{
			{"oldest", "older", "newest"}, {"newest", "older", "oldest"}, {"older", "newest", "oldest"},
			{"oldest", "not yet taken", "older"}, {"not yet taken", "older"},
		} {
			for start, got := range map[string]federation.Alert{"backup": backup, "missing alert": copies[order[0]]} {
				for _, name := range order {
					got, _ = got.Recover(copies[name])
				}
				hasAll := got.Title == worse.Title && got.Severity == worse.Severity && got.Status == last.Status
				if !hasAll || !got.Withheld() || got.Version != last.Version {
					t.Errorf("%s, then %q: got %+v, want %+v", start, order, got, last)
				}
			}
		}
	}
}

func TestSeveritySetWhileWithheldSurvivesReturnedContent(t *testing.T) {
	backup := federation.NewAlert{Title: "Beacon", Severity: federation.High, Source: "edr"}.Alert("1", noon)
	edited := mustApply(t, backup, federation.AlertPatch{Title: new("edited")})
	red := mustApply(t, edited, federation.AlertPatch{TLP: federation.TLPRed})
	for _, want := range []federation.Severity{federation.Critical, federation.Low} {
		got := backup.Restrict(mustApply(t, red, federation.AlertPatch{Severity: want}).Restriction(), noon.Add(time.Hour))
		for _, content := range []federation.Alert{backup, edited} {
			got, _ = got.Recover(recovered(t, returned(t, content, red)).Alert)
		}
		if got.Severity != want || got.Title != edited.Title {
			t.Errorf("got %q with the severity %s, want %q with %s", got.Title, got.Severity, edited.Title, want)
		}
	}
}

func TestEditAfterRestoreSurvivesContentThatReturnsWithLaterRetraction(t *testing.T) {
	backup := federation.NewAlert{Title: "Beacon", Severity: federation.High, Source: "edr"}.Alert("1", noon)
	edited := mustApply(t, backup, federation.AlertPatch{Title: new("lost"), Description: new("lost")})
	red := mustApply(t, edited, federation.AlertPatch{TLP: federation.TLPRed})
	restored, _ := backup.Recover(recovered(t, returned(t, backup, red)).Alert)
	corrected := mustApply(t, restored, federation.AlertPatch{Title: new("corrected")})
	got, _ := corrected.Recover(recovered(t, returned(t, edited, corrected)).Alert) // the peer gets the red label late
	if got.Title != corrected.Title || got.Description != edited.Description {
		t.Errorf("got the title %q and the description %q, want %q and %q", got.Title, got.Description, corrected.Title,
			edited.Description)
	}
}

func TestContentReturnsAfterRestoredRestrictionHasGotNewVersion(t *testing.T) {
	backup := federation.NewAlert{Title: "Beacon", Severity: federation.High, Source: "edr"}.Alert("1", noon)
	worse := mustApply(t, backup, federation.AlertPatch{Title: new("edited"), Severity: federation.Critical})
	red := mustApply(t, worse, federation.AlertPatch{TLP: federation.TLPRed})
	restored, end := backup.Restrict(federation.AlertRestriction{TLP: red.TLP}, noon), noon.Add(time.Hour)
	restored.ShareAt = &end
	restored, _ = restored.NextVersion(end)
	closed := mustApply(t, restored, federation.AlertPatch{Status: federation.Resolved})
	got, _ := closed.Recover(recovered(t, returned(t, worse, red)).Alert)
	hasContent := got.Title == worse.Title && got.Severity == worse.Severity
	if !hasContent || got.Status != red.Status || got.Version != restored.Version || got.Version <= red.Version {
		t.Errorf("got %+v, want %+v with the version %d", got, red, restored.Version)
	}
}

func TestRestoredLabelSharesNoContentThatWasEditedBeforeIt(t *testing.T) {
	first := federation.NewAlert{Title: "Beacon", Description: "secret", Severity: federation.High, Source: "edr"}.
		Alert("1", noon)
	older := mustApply(t, first, federation.AlertPatch{Status: federation.Investigating})
	red := mustApply(t, older, federation.AlertPatch{TLP: federation.TLPRed})
	edited := mustApply(t, red, federation.AlertPatch{Description: new("removed")})
	amber := mustApply(t, edited, federation.AlertPatch{TLP: federation.TLPAmber})
	now := noon.Add(time.Hour)
	if got := edited.Restrict(amber.Restriction(), now); got.TLP != federation.TLPAmber {
		t.Errorf("a backup with the edit has the label %s, want amber", got.TLP)
	}
	for name, backup := range map[string]federation.Alert{"red": red, "amber": first.Restrict(red.Restriction(), now)} {
		restored, _ := backup.Restrict(amber.Restriction(), now).Recover(recovered(t, returned(t, older)).Alert)
		if !restored.Withheld() || restored.ShareAt != nil {
			t.Errorf("%s backup: got %+v, want it withheld, without a next version", name, restored)
		}
		got, _ := restored.Recover(recovered(t, returned(t, amber)).Alert)
		if got.TLP != amber.TLP || got.Description != amber.Description || got.Version != amber.Version {
			t.Errorf("%s backup: got %+v after the return of the edit, want %+v", name, got, amber)
		}
		later := mustApply(t, restored, federation.AlertPatch{Title: new("another secret")})
		if got, _ := later.Recover(recovered(t, returned(t, amber)).Alert); !got.Withheld() {
			t.Errorf("%s backup: an edit under a strict label has got the label %s", name, got.TLP)
		}
	}
}

func TestRatingKeepsRestoredLabelOfAlertThatAwaitsEdit(t *testing.T) {
	red := federation.NewAlert{Title: "secret", Severity: federation.High, Source: "edr", TLP: federation.TLPRed}.
		Alert("1", noon)
	amber := mustApply(t, red, federation.AlertPatch{Title: new("removed"), TLP: federation.TLPAmber})
	now := noon.Add(time.Hour)
	restored := red.Restrict(amber.Restriction(), now)
	byFunction, err := restored.ApplyTriage(federation.FunctionResult{Severity: federation.Critical}, now)
	if err != nil {
		t.Fatal(err)
	}
	byPerson, err := restored.Apply(federation.AlertPatch{Severity: federation.Critical}, now)
	if err != nil {
		t.Fatal(err)
	}
	for author, rated := range map[string]federation.Alert{"function": byFunction, "person": byPerson} {
		if again := red.Restrict(rated.Restriction(), now); !again.AwaitsEdit() {
			t.Errorf("rating of a %s: after a second restore the alert is %+v, want it to await the edit", author, again)
		}
		got, _ := rated.Recover(recovered(t, returned(t, amber)).Alert)
		if got.Withheld() || got.Title != amber.Title || got.Severity != federation.Critical || got.Version <= amber.Version {
			t.Errorf("rating of a %s: got %+v, want a new version with the edit and the rating", author, got)
		}
		if again := red.Restrict(got.Restriction(), now); !again.AwaitsEdit() {
			t.Errorf("rating of a %s: the restriction after the return shares %q", author, again.Title)
		}
	}
	for _, patch := range []federation.AlertPatch{{TLP: federation.TLPRed}, {Retraction: "a test"}} {
		got := mustApply(t, restored, patch)
		if got.AwaitsEdit() || got.Restriction().TLP != federation.TLPRed || got.ShareAt == nil {
			t.Errorf("after %+v: got %+v, want it red, with a next version that retracts it", patch, got)
		}
	}
}

func TestNewTextOfAlertThatAwaitsEditWaitsForLabel(t *testing.T) {
	red := federation.NewAlert{Title: "secret", Severity: federation.High, Source: "edr", TLP: federation.TLPRed}.
		Alert("1", noon)
	amber := mustApply(t, red, federation.AlertPatch{Title: new("removed"), TLP: federation.TLPAmber})
	now := noon.Add(time.Hour)
	for name, patch := range map[string]federation.AlertPatch{
		"title": {Title: new("other")}, "asset type": {AssetType: new("other")}, "assets": {AffectedAssets: &[]string{"other"}},
	} {
		edited := mustApply(t, red.Restrict(amber.Restriction(), now), patch)
		returnedTo, _ := edited.Recover(recovered(t, returned(t, amber)).Alert)
		for state, got := range map[string]federation.Alert{
			"edit": edited, "return": returnedTo, "second restore": edited.Restrict(edited.Restriction(), now),
		} {
			if !got.Withheld() || !got.AwaitsEdit() || got.Restriction().TLP != federation.TLPAmber {
				t.Errorf("%s, after the %s: got %+v, want it withheld, with the restored label", name, state, got)
			}
			labelled := mustApply(t, got, federation.AlertPatch{TLP: federation.TLPAmber})
			if labelled.Withheld() || labelled.AwaitsEdit() || got.Restrict(labelled.Restriction(), now).Withheld() {
				t.Errorf("%s, after the %s and a label: got %+v, want it shared", name, state, labelled)
			}
		}
	}
}

func TestRestoredLabelSharesNoTextThatIsNewerThanIt(t *testing.T) {
	red := federation.NewAlert{Title: "secret", Severity: federation.High, Source: "edr", TLP: federation.TLPRed}.
		Alert("1", noon)
	amber := mustApply(t, red, federation.AlertPatch{Title: new("removed"), TLP: federation.TLPAmber})
	now := noon.Add(time.Hour)
	edited, err := red.Apply(federation.AlertPatch{Description: new("another secret")}, now)
	if err != nil {
		t.Fatal(err)
	}
	got, _ := edited.Restrict(amber.Restriction(), now).Recover(recovered(t, returned(t, amber)).Alert)
	if !got.Withheld() || !got.AwaitsEdit() {
		t.Errorf("got %+v, want it withheld until a person sets a label", got)
	}
}

func TestReturnedAlertAwaitsOnlyEditUnderStrictLabel(t *testing.T) {
	first := federation.NewAlert{Title: "secret", Severity: federation.High, Source: "edr"}.Alert("1", noon)
	edit := federation.AlertPatch{Title: new("removed"), TLP: federation.TLPGreen}
	afterRed := mustApply(t, mustApply(t, first, federation.AlertPatch{TLP: federation.TLPRed}), edit)
	old, now := recovered(t, returned(t, first)).Alert, noon.Add(time.Hour)
	if got := old.RestrictReturned(mustApply(t, first, edit).Restriction(), now); got.Withheld() {
		t.Errorf("an alert that was never red has the label %s", got.TLP)
	}
	newest := recovered(t, returned(t, afterRed)).Alert
	if got := newest.RestrictReturned(afterRed.Restriction(), now); got.Withheld() || got.ShareAt != nil {
		t.Errorf("the version with the edit is %+v, want it unchanged", got)
	}
	waiting := old.RestrictReturned(afterRed.Restriction(), now)
	if !waiting.Withheld() || waiting.ShareAt != nil {
		t.Errorf("the version before the edit is %+v, want it withheld, without a next version", waiting)
	}
	if got, _ := waiting.Recover(newest); got.Withheld() || got.Title != afterRed.Title {
		t.Errorf("got %+v after the return of the edit, want it shared with the edit", got)
	}
}

func TestReturnShowsThatRestoredAndThenErasedAlertWasShared(t *testing.T) {
	backup := federation.NewAlert{Title: "Beacon", Severity: federation.High, Source: "edr", TLP: federation.TLPRed}.
		Alert("1", noon)
	shared, end := mustApply(t, backup, federation.AlertPatch{TLP: federation.TLPAmber}), noon.Add(time.Hour)
	erased := backup.Restrict(shared.Restriction(), noon).Erase(federation.EraseAlert, end, end)
	erased.ShareAt = &end
	erased, _ = erased.NextVersion(end)
	got, _ := erased.Recover(recovered(t, returned(t, shared)).Alert)
	if !erased.MayLackContent() || got.RecoveredFrom == "" || got.Title != erased.Title || !got.Withheld() {
		t.Errorf("%+v became %+v, want it erased, and known as returned", erased, got)
	}
}

func TestLateContentKeepsLaterRecords(t *testing.T) {
	backup := federation.NewAlert{Title: "Beacon", Severity: federation.High, Source: "edr"}.Alert("1", noon)
	edited := mustApply(t, backup, federation.AlertPatch{Title: new("edited")})
	red := mustApply(t, edited, federation.AlertPatch{TLP: federation.TLPRed})
	want, _ := backup.Recover(recovered(t, returned(t, backup, red)).Alert)
	want.Occurrences, want.LastSeenAt, want.Attention = 40, new(noon.Add(48*time.Hour)), &federation.Attention{}
	got, _ := want.Recover(recovered(t, returned(t, edited, red)).Alert)
	if want.Title = edited.Title; !cmp.Equal(want, got, ignoreTracking) {
		t.Error(cmp.Diff(want, got, ignoreTracking))
	}
}

func TestStrippedCopyRemovesNoIOCOfStrippedType(t *testing.T) {
	address := federation.IOC{Type: federation.IP, Value: "203.0.113.7"}
	backup := federation.NewAlert{Title: "Beacon", Severity: federation.High, Source: "edr"}.Alert("1", noon)
	backup.IOCs = []federation.IOC{address, {Type: federation.Domain, Value: "removed.example"}}
	there := mustApply(t, backup, federation.AlertPatch{IOCs: &federation.IOCInput{}})
	got, _ := backup.Recover(recovered(t, returned(t, there)).Alert, federation.IP)
	if !slices.Equal(got.IOCs, []federation.IOC{address}) || got.Version != there.Version {
		t.Errorf("got %v in the version %d, want only %v in %d", got.IOCs, got.Version, address, there.Version)
	}
}

func TestOlderContentDoesNotReturnAfterAlertWasSharedAgain(t *testing.T) {
	backup := fullAlert(t).Alert("0192-b", noon)
	red := mustApply(t, backup, federation.AlertPatch{TLP: federation.TLPRed})
	restored, _ := backup.Recover(recovered(t, returned(t, backup, red)).Alert)
	shared := mustApply(t, restored, federation.AlertPatch{TLP: federation.TLPAmber})
	edited := mustApply(t, shared, federation.AlertPatch{Title: new("the peer has missed this")})
	last := mustApply(t, edited, federation.AlertPatch{TLP: federation.TLPRed})
	if got, isChanged := last.Recover(recovered(t, returned(t, shared, last)).Alert); isChanged {
		t.Errorf("the older content has changed the alert to %+v", got)
	}
}

func TestReturnedVersionMergesByField(t *testing.T) {
	at := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	backup := federation.NewAlert{Title: "Beacon", Severity: federation.High, Source: "edr"}.Alert("1", at)
	apply := func(p federation.AlertPatch, minutes time.Duration) federation.Alert {
		a, err := backup.Apply(p, at.Add(minutes*time.Minute))
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	restored := apply(federation.AlertPatch{Status: federation.Triaged}, 2)
	restored.Version = backup.Version // a site that holds its alerts postpones the next version
	for name, c := range map[string]struct {
		lost     federation.AlertPatch
		survives func(federation.Alert) bool
	}{
		"severity":   {federation.AlertPatch{Severity: federation.Critical}, func(a federation.Alert) bool { return a.Severity == federation.Critical }},
		"label":      {federation.AlertPatch{TLP: federation.TLPRed}, func(a federation.Alert) bool { return a.TLP == federation.TLPRed }},
		"retraction": {federation.AlertPatch{Retraction: "a test"}, func(a federation.Alert) bool { return a.Retraction != nil }},
	} {
		back := recovered(t, returned(t, backup, apply(c.lost, 1))).Alert
		got, isChanged := restored.Recover(back)
		if !isChanged || !c.survives(got) || got.Status != federation.Triaged || got.Version <= back.Version {
			t.Errorf("%s: got %+v, want both changes in a new version", name, got)
		}
	}
}

func TestClosureAfterRestoreDoesNotCoverWorseReturnedVersion(t *testing.T) {
	backup := federation.NewAlert{Title: "Beacon", Severity: federation.Low, Source: "edr"}.Alert("1", noon)
	closed, err := backup.Apply(federation.AlertPatch{Status: federation.Resolved}, noon.Add(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	closed.Version = backup.Version // a site that holds its alerts postpones the next version
	for want, lost := range map[federation.AlertStatus]federation.AlertPatch{
		federation.New: {Severity: federation.Critical}, federation.Resolved: {Title: new("Beacon of a laptop")},
	} {
		if got, _ := closed.Recover(mustApply(t, backup, lost)); got.Status != want {
			t.Errorf("after the return of %+v, the alert is %s, want %s", lost, got.Status, want)
		}
	}
}
