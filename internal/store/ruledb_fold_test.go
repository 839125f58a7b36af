package store_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestFoldsOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, foldedPagesHaveEachAlertOnce, foldWithUnknownIndicatorsIsMixed, groupsSelectTheirAlerts,
		olderAlertsFoldOnceNamed)
}

// noise returns an alert of a rule with its own address, at this site or from a peer.
func noise(t *testing.T, r alertrule.Rule, s federation.Severity, address string, at time.Time) federation.Alert {
	t.Helper()
	a := federation.NewAlert{
		Title: r.Title, Source: r.Sensor, Severity: s,
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: address}}},
	}.Alert(dbtest.NewID(t), at)
	if r.Origin == "" {
		return a
	}
	return federation.Share(a, federation.Identity{ID: r.Origin, Name: "Peer"}).Received(dbtest.NewID(t), at)
}

func storeNoise(t *testing.T, s *store.Store, all ...federation.Alert) {
	t.Helper()
	var local []intake.NewRecord
	var received []federation.Alert
	for _, a := range all {
		if a.Origin == nil {
			local = append(local, intake.NewRecord{Record: federation.Record{Alert: a}})
		} else {
			received = append(received, a)
		}
	}
	dbtest.Raise(t, s, local...)
	must(s.ReceiveAlerts(t.Context(), received, nil))(t)
}

func watching(t *testing.T, text string) querydb.Selection {
	t.Helper()
	return querydb.Selection{
		Query: must(query.Parse(text, dbtest.T0, ""))(t), Own: dbtest.Own.ID, Time: time.Minute,
		Watched: []match.Question{match.Search(must(federation.ParseSearchTerm("2001:db8:bad::/48"))(t), false)},
	}
}

func idsMatching(t *testing.T, s *store.Store, text string) (ids []string) {
	t.Helper()
	for _, a := range must(s.QueryAlerts(t.Context(), watching(t, text), querydb.PageRequest{Limit: 2000}))(t).Items {
		ids = append(ids, a.ID)
	}
	slices.Sort(ids)
	return ids
}

// storeMixedQueue stores large and small rules with equal titles and times. Some alerts have an owner or an indicator,
// and some are closed here or at their origin.
func storeMixedQueue(t *testing.T, s *store.Store) {
	t.Helper()
	random := rand.New(rand.NewPCG(1, 73))
	var all []federation.Alert
	for i := range 700 {
		r := alertrule.Rule{
			Origin: []federation.SiteID{"", "site-b", "site-b"}[random.IntN(3)], Sensor: "ids", Title: `a "storm", *`,
		}
		if random.IntN(3) == 0 {
			r.Title = fmt.Sprint("rule ", random.IntN(1+random.IntN(25)))
		}
		if random.IntN(30) == 0 {
			r.Sensor = "other sensor"
		}
		address := fmt.Sprintf("2001:db8:%s::%x", []string{"bad", "a", "b"}[random.IntN(3)], i+1)
		if r.Origin != "" {
			r.Title += " from " + address
		}
		a := noise(t, r, federation.Severities()[random.IntN(2)], address, dbtest.After(time.Duration(i/12)*time.Second))
		if a.Origin != nil && random.IntN(8) == 0 {
			a.Origin.Status = federation.Resolved
		}
		all = append(all, a)
	}
	storeNoise(t, s, all...)
	for _, a := range all {
		switch n := random.IntN(12); n {
		case 0, 2, 3:
			for _, owner := range [][]string{0: {"ana"}, 2: {"Ana", "on-call"}, 3: {"none"}}[n] {
				must(s.AppendEntry(t.Context(), dbtest.Own.ID, a.ID, dbtest.T0, func([]federation.Entry) (logdb.NewEntry, error) {
					return logdb.NewEntry{Kind: federation.EntryOwner, Body: federation.OwnerBody{Owner: owner}}, nil
				}))(t)
			}
		case 1:
			must(s.UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Status: federation.Resolved}, dbtest.T0, nil))(t)
		}
	}
}

func foldedPagesHaveEachAlertOnce(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	storeMixedQueue(t, s)
	dbtest.DB(s).SearchLimits.Rows = 10 // so that a page needs more than the first groups
	plain := idsMatching(t, s, "status:needs_work owner:none -is:watched -status:closed_at_origin")
	for _, filter := range []string{"", "owner:none", "-owner:none", "origin:site-b severity:high"} {
		text := "status:needs_work " + filter
		var shown []string
		singles, folds := map[string]int{"": 0}, map[bool]int{}
		for after, isFirst := (federation.Cursor{}), true; isFirst || !after.IsZero(); isFirst = false {
			page := must(s.FoldAlerts(t.Context(), watching(t, text), after, 17))(t)
			if after = page.Next; !after.IsZero() && len(page.Items) != 17 {
				t.Errorf("%s: a page before the last has %d rows", text, len(page.Items))
			}
			for _, a := range page.Items {
				fold, ok := page.Folds[a.ID]
				if !ok {
					if shown = append(shown, a.ID); slices.Contains(plain, a.ID) {
						singles[alertrule.Of(a).Key(a.Severity)]++
					}
					continue
				}
				ids := idsMatching(t, s, fold.Query)
				if len(ids) != fold.Alerts || fold.Alerts <= alertrule.MaxUnfolded || !slices.Contains(ids, a.ID) {
					t.Errorf("%s selects %d alerts, but its fold has %d and the example %s", fold.Query, len(ids), fold.Alerts, a.ID)
				}
				shown = append(shown, ids...)
				folds[fold.IsWatched]++
			}
		}
		slices.Sort(shown)
		dbtest.Equal(t, "alerts on the pages of "+text, shown, idsMatching(t, s, text))
		if most := slices.Max(slices.Collect(maps.Values(singles))); most > alertrule.MaxUnfolded || folds[false] == 0 ||
			filter == "" && folds[true] == 0 {
			t.Errorf("%s: a rule has %d rows, and the folds with and without an indicator are %v", text, most, folds)
		}
	}
}

func foldWithUnknownIndicatorsIsMixed(t *testing.T, f dbtest.Fixture) {
	s, rule := f.Migrated(t), alertrule.Rule{Sensor: "ids", Title: "scan"}
	for i := range 8 {
		storeNoise(t, s, noise(t, rule, federation.High, fmt.Sprint("192.0.2.", i+1), dbtest.T0))
	}
	watched := noise(t, rule, federation.High, "2001:db8:bad::1", dbtest.After(time.Second))
	storeNoise(t, s, watched)
	of := watching(t, "status:needs_work")
	of.HasMoreWatched = true
	page := must(s.FoldAlerts(t.Context(), of, federation.Cursor{}, 10))(t)
	if len(page.Items) != 2 || page.Items[0].ID != watched.ID || page.More {
		t.Fatalf("the page is %+v", page)
	}
	if fold := page.Folds[page.Items[1].ID]; !fold.IsMixed || fold.Alerts != 9 || len(idsMatching(t, s, fold.Query)) != 9 {
		t.Errorf("the fold is %+v", fold)
	}
}

func groupsSelectTheirAlerts(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for i := range 40 {
		rule := alertrule.Rule{Origin: []federation.SiteID{"", "site-b"}[i%2], Sensor: "ids", Title: fmt.Sprint("rule ", i%3, " on ws-", i)}
		a := noise(t, rule, federation.Severities()[i%2], fmt.Sprint("192.0.2.", 1+i%7), dbtest.T0)
		a.AffectedAssets = [][]string{nil, {"Shop"}, {"shop", "db"}, {"db"}, {"mail"}}[i%5]
		storeNoise(t, s, a)
	}
	for by, want := range map[query.Field]int{query.Rule: 3, query.IOC: 7, query.Asset: 3 + 3} {
		rows, shown := 0, map[string]bool{}
		for after := (federation.Cursor{}); rows == 0 || !after.IsZero(); {
			page := must(s.GroupRows(t.Context(), watching(t, "status:needs_work"), by, after, 2))(t)
			after, rows = page.Next, rows+len(page.Rows)
			for _, row := range page.Rows {
				ids := idsMatching(t, s, row.Query)
				dbtest.Equal(t, "alerts and origins of "+row.Query, []int{len(ids), len(row.Origins)}, []int{row.Alerts, 2})
				for _, id := range ids {
					shown[id] = true
				}
			}
		}
		dbtest.Equal(t, "rows and alerts by "+string(by), []int{rows, len(shown)}, []int{want, 40})
	}
}

func olderAlertsFoldOnceNamed(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for i := range 16 {
		rule := alertrule.Rule{Sensor: "ids", Title: fmt.Sprint("rule ", i%2, " on ws-", i)}
		storeNoise(t, s, noise(t, rule, federation.High, "192.0.2.1", dbtest.T0))
	}
	if err := dbtest.DB(s).Write(t.Context(), "removing the rules", func(ctx context.Context, tx bun.Tx) error {
		_, err := tx.ExecContext(ctx, "UPDATE alerts SET rule = 0")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	rows := func() int {
		first := must(s.FoldAlerts(t.Context(), watching(t, "status:needs_work"), federation.Cursor{}, 1))(t)
		return 1 + len(must(s.FoldAlerts(t.Context(), watching(t, "status:needs_work"), first.Next, 50))(t).Items)
	}
	dbtest.Equal(t, "rows, named alerts, rows", []int{rows(), must(s.NameRules(t.Context()))(t), rows()}, []int{16, 16, 2})
}
