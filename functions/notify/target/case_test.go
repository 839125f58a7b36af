package target_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// caseEntries returns a case that site-a offers to site-c without success, and then hands over to site-b.
func caseEntries(t *testing.T, label federation.TLP) (all []federation.Entry) {
	t.Helper()
	id := func(n int) string { return fmt.Sprintf("0192f3a0-0000-7000-8000-%012d", n) }
	add := func(site federation.SiteID, kind federation.EntryKind, body any) string {
		data, err := json.Marshal(body)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, federation.Entry{ID: id(len(all)), Site: site, Kind: kind, About: federation.AboutCase(id(0)),
			Order: int64(len(all)), At: noon, TLP: label, Body: data})
		return all[len(all)-1].ID
	}
	add("site-a", federation.EntryOpened, federation.OpenedBody{Title: "Beacons", Severity: federation.High})
	first := add("site-a", federation.EntryOffered, federation.OfferBody{To: "site-c"})
	add("site-a", federation.EntryWithdrawn, federation.AnswerBody{Offer: first})
	add("site-c", federation.EntryRejected, federation.AnswerBody{Offer: first})
	second := add("site-a", federation.EntryOffered, federation.OfferBody{To: "site-b"})
	add("site-c", federation.EntryRejected, federation.AnswerBody{Offer: second}) // not an offer to this site
	add("site-b", federation.EntryAccepted, federation.AnswerBody{Offer: second})
	add("site-b", federation.EntryTask, federation.TaskBody{Task: "1", Text: "reinstall", Person: "zoe"})
	add("site-b", federation.EntryTask, federation.TaskBody{Task: "2", Text: "finished", Person: "bo", Done: true})
	add("site-b", federation.EntryTask, federation.TaskBody{Task: "3", Text: "for nobody"})
	add("site-b", federation.EntryInvited, federation.InvitedBody{Site: "site-d"})
	return all
}

func TestCaseNotifiesOfOwnOffersAndOpenAssignments(t *testing.T) {
	toB := []string{"site-a offered a case to site-b: Beacons", "site-b accepted the offer of site-a: Beacons"}
	for name, c := range map[string]struct {
		target target.Target
		own    federation.SiteID
		age    time.Duration
		want   []string
	}{
		"offering site": {target.Target{Offers: true}, "site-a", 0, append([]string{
			"site-a offered a case to site-c: Beacons", "site-a withdrew its offer to site-c: Beacons",
			"site-c rejected the offer of site-a: Beacons",
		}, toB...)},
		"receiving site": {target.Target{Offers: true}, "site-b", 24 * time.Hour, toB},
		"invited site":   {target.Target{Offers: true}, "site-d", 0, []string{"site-b invited site-d to a case: Beacons"}},
		"tasks": {target.Target{Assignments: true}, "site-b", 0,
			[]string{"Task for zoe: reinstall (case: Beacons)"}},
		"old entries": {target.Target{Offers: true, Assignments: true}, "site-b", 8 * 24 * time.Hour, nil},
	} {
		f := &target.File{}
		all, err := f.CaseNotifications(&c.target, c.own, caseEntries(t, federation.TLPAmber), noon.Add(c.age))
		if err != nil {
			t.Fatal(err)
		}
		m, err := f.NewMessage(site, federation.NotificationMessage{First: all})
		if err != nil {
			t.Fatal(err)
		}
		var texts []string
		for _, item := range m.Items {
			texts = append(texts, item.Text)
		}
		if diff := cmp.Diff(c.want, texts); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestContentOfRestrictedCaseStaysHere(t *testing.T) {
	for _, restricted := range []bool{false, true} {
		x := &target.Target{Offers: true, Assignments: true, Restricted: target.Flag(restricted)}
		all, err := new(target.File).CaseNotifications(x, "site-b", caseEntries(t, federation.TLPRed), noon)
		if err != nil || len(all) != 3 {
			t.Fatalf("got %d notifications, %v", len(all), err)
		}
		bodies := string(all[0].Body) + string(all[1].Body) + string(all[2].Body)
		for _, content := range []string{"Beacons", "reinstall", "zoe"} {
			if strings.Contains(bodies, content) != restricted {
				t.Errorf("restricted is %t, and the notifications are %s", restricted, bodies)
			}
		}
	}
}
