package notify

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// stormShape changes the title, the host or the address of an alert, which differ for each alert.
type stormShape func(r *rand.Rand, title, host, address *string)

func oneTitle(_ *rand.Rand, title, _, _ *string) { *title = "Template injection" }

func titlePerHost(_ *rand.Rand, title, host, _ *string) { *title = "Worm on " + *host }

func oneAddress(r *rand.Rand, title, _, address *string) {
	*title, *address = fmt.Sprint("Probe no. ", r.IntN(200)), "203.0.113.66"
}

func oneHost(r *rand.Rand, title, host, address *string) {
	*title, *host = fmt.Sprint("Exploit no. ", r.IntN(100), " from ", *address), "shop"
}

// oneRuleAtHost hits the host of the unrelated alerts.
func oneRuleAtHost(_ *rand.Rand, title, host, address *string) {
	*title, *host = "Spraying from "+*address, "files"
}

// stormSite is a site that has received storms and unrelated alerts.
type stormSite struct {
	notify
	t      *testing.T
	st     *store.Store
	storms int
	open   round
	paged  map[string]bool // titles of all pages so far
}

func (s *stormSite) check(err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

func peerAlert(sensor, title, host, address string) federation.Alert {
	a := federation.NewAlert{
		Title: title, Source: sensor, Severity: federation.Critical, AffectedAssets: []string{host},
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: address}}},
	}.Alert(uuid.NewV7().String(), time.Now())
	return federation.Share(a, federation.Identity{ID: "london", Name: "London"}).Received(uuid.New().String(), time.Now())
}

var unrelated = []string{"Unrelated before", "Unrelated of another sensor", "Unrelated during"}

func (s *stormSite) showsUnrelatedAlerts(when string) {
	s.t.Helper()
	terms, err := query.Parse(alertrule.NeedsWork, s.now(), "")
	s.check(err)
	to := &target.Target{Alerts: &target.AlertRule{MinSeverity: federation.Critical}}
	s.open, err = s.alertPages(s.t.Context(), &target.File{}, to, s.open)
	s.check(err)
	s.check(s.st.RecordStorms(s.t.Context(), "site-a", s.now()))
	queue, err := s.st.FoldAlerts(s.t.Context(), querydb.Selection{Query: terms, Own: "site-a", Time: time.Minute},
		federation.Cursor{}, 10) // the rows of the wall
	s.check(err)
	for _, title := range unrelated {
		hasRow := slices.ContainsFunc(queue.Items, func(a federation.Alert) bool {
			return a.Title == title && queue.Folds[a.ID].Alerts == 0
		})
		hasPage := slices.ContainsFunc(s.open.pages, func(p target.Page) bool { return p.Labels["title"] == title })
		if !hasRow || !hasPage {
			s.t.Errorf("%s: %q has a row: %t, and a page: %t", when, title, hasRow, hasPage)
		}
	}
	for _, p := range s.open.pages {
		s.paged[p.Labels["title"]] = true
	}
	if n := len(s.paged) - len(unrelated); n > 11*s.storms || n < s.storms {
		s.t.Errorf("%s: %d storms have had %d pages", when, s.storms, n)
	}
}

func TestStormOfAnyShapeHidesNoOtherAlertAndHasFewPages(t *testing.T) {
	for name, shapes := range map[string][]stormShape{
		"one title": {oneTitle}, "a title per host": {titlePerHost}, "one address": {oneAddress}, "one host": {oneHost},
		"one rule at a host": {oneRuleAtHost}, "address and host": {oneAddress, oneHost},
		"rule and address": {titlePerHost, oneAddress},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			random, ctx, now := rand.New(rand.NewPCG(94, uint64(len(name)))), t.Context(), time.Now()
			s := stormSite{t: t, st: storetest.Open(t), storms: len(shapes), paged: map[string]bool{}}
			s.notify = notify{store: tablesOf(s.st), bus: natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "notify"),
				now: func() time.Time { return now }, log: slog.New(slog.DiscardHandler)}
			all := []federation.Alert{
				peerAlert("ids", unrelated[0], "files", "192.0.2.1"), peerAlert("edr", unrelated[1], "shop", "203.0.113.66"),
			}
			var ids []string
			for i := range (alertrule.StormAlerts + 1 + random.IntN(50)) * len(shapes) {
				title, host, address := "", fmt.Sprintf("ws-%04d", i), fmt.Sprintf("198.18.%d.%d", i/250, 1+i%250)
				shapes[i%len(shapes)](random, &title, &host, &address)
				a := peerAlert("ids", title, host, address)
				if all, ids = append(all, a), append(ids, a.ID); i == 100 {
					all = append(all, peerAlert("ids", unrelated[2], "files", "192.0.2.2"))
				}
			}
			_, err := s.st.ReceiveAlerts(ctx, all, nil)
			s.check(err)
			s.showsUnrelatedAlerts("at first")
			storms, err := s.st.Storms(ctx, now.Add(-alertrule.StormPeriod), alertrule.StormAlerts)
			if s.check(err); len(storms) != len(shapes) {
				t.Errorf("the storms are %+v", storms)
			}

			now = now.Add(time.Hour)
			take := func(ids []string) {
				_, err := s.st.AppendEntries(ctx, "site-a", ids, now, func(federation.Alert, []federation.Entry) (logdb.NewEntry, bool) {
					return logdb.NewEntry{Kind: federation.EntryOwner, Body: federation.OwnerBody{Owner: "on-call"}}, true
				})
				s.check(err)
			}
			take(ids[:100])
			s.showsUnrelatedAlerts("partly taken")
			for i, status := range []federation.AlertStatus{federation.Triaged, federation.Resolved} {
				_, err = s.st.UpdateAlerts(ctx, intake.AlertChanges{
					Own: "site-a", IDs: ids[100*(i+1):][:100], Patch: federation.AlertPatch{Status: status}, At: now,
				})
				s.check(err)
				s.showsUnrelatedAlerts("partly " + string(status))
			}
			take(ids[300:])
			if s.showsUnrelatedAlerts("taken"); len(s.open.pages) != len(unrelated) {
				t.Errorf("these pages are left: %v", s.open.pages)
			}
		})
	}
}
