package target_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAssignedCaseNotifiesItsOwnerOncePerAssignment(t *testing.T) {
	for label, want := range map[federation.TLP]string{
		federation.TLPAmber: "Case for ana: Beacons", federation.TLPRed: "A case was assigned: Case with the label red",
	} {
		entries := caseEntries(t, label)[:1]
		assign := func(person string) {
			body, err := json.Marshal(federation.ChangedBody{Assignee: &person})
			if err != nil {
				t.Fatal(err)
			}
			e := entries[0]
			e.ID, e.Kind, e.Order, e.Body = fmt.Sprint(len(entries)), federation.EntryChanged, int64(len(entries)), body
			entries = append(entries, e)
		}
		notifications := func(own federation.SiteID) []federation.Notification {
			all, err := new(target.File).CaseNotifications(&target.Target{Assignments: true}, own, entries, noon)
			if err != nil {
				t.Fatal(err)
			}
			return all
		}
		var abouts []string
		for _, person := range []string{"ana", "ana", "", "ana"} {
			assign(person)
			for _, n := range notifications("site-a") {
				abouts = append(abouts, n.About)
				if body := string(n.Body); !strings.Contains(body, want) || strings.Contains(body, "ana") != label.Shareable() {
					t.Errorf("got %s, want the text %q", body, want)
				}
			}
		}
		if got := strings.Join(abouts, " "); got != "assignment/1 assignment/1 assignment/4" {
			t.Errorf("the notifications are about %s, want the first and the last change", got)
		}
		if all := notifications("site-b"); len(all) > 0 {
			t.Errorf("another site sends %s", all[0].Body)
		}
	}
}
