package store_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/worddb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestWordsOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, indexOfWordsNeverChangesResults, wordThatIsCommittedLateIsFound, shortWordsSkipOnlyBlocksWithTheirBits,
		endOfValueSkipsBlocksWithTheTextOnly, pagesOfWordsDoNotDependOnTheirPlan)
}

// titlesWith returns the sorted titles of the matches of a query.
func (q queue) titlesWith(text string, r querydb.PageRequest) []string {
	r.Limit = 2000
	return sortedTitles(dbtest.Must(q.QueryAlerts(q.t.Context(), q.selection(text), r))(q.t).Items)
}

func indexOfWordsNeverChangesResults(t *testing.T, f dbtest.Fixture) {
	q, ctx, random := queue{Store: f.Migrated(t), t: t}, t.Context(), rand.New(rand.NewPCG(1, 2))
	db := dbtest.DB(q.Store).Writer
	q.limit(300)
	var all []federation.Alert
	add := func(n int, description string) {
		for range n { // also with equal times, and before alerts that are indexed
			a := dbtest.Received(t, fmt.Sprint(len(all)))
			a.Description, a.CreatedAt = description, dbtest.After(time.Duration(random.IntN(400))*time.Second)
			all = append(all, a)
		}
		dbtest.Must(q.ReceiveAlerts(ctx, all[len(all)-n:], nil))(t)
	}
	add(700, "routine")
	for step := range 24 {
		word, a := fmt.Sprintf("ΟΔΟΣ%cqx", 'A'+step), &all[step]
		switch a.Version++; step % 4 {
		case 0:
			add(1, "has "+word+" in it")
			a = &all[len(all)-1]
		case 1:
			a.Title = "title with " + word
		case 2:
			a.AffectedAssets = []string{"ws-" + word}
		case 3:
			a.IOCs = []federation.IOC{{Type: federation.FilePath, Value: "/tmp/" + word + "/x"}}
		}
		dbtest.Must(q.ReceiveAlerts(ctx, []federation.Alert{*a}, nil))(t)
		for _, blocks := range []int{0, 1 + random.IntN(2)} {
			dbtest.Must(q.IndexWords(ctx, blocks))(t)
			r := querydb.PageRequest{Sort: federation.AlertOrders()[step%6], Uncounted: blocks == 1}
			dbtest.Equal(t, word, q.titlesWith(strings.ToLower(word), r), []string{a.Title})
		}
	}
	dbtest.Equal(t, "alerts with a part of the words", len(q.titlesWith("οδος*qx", querydb.PageRequest{})), 24)
	dbtest.Equal(t, "alerts without one word", len(q.titlesWith("-οδοςaqx", querydb.PageRequest{})), len(all)-1)

	candidates := func(word string) int {
		dbtest.Must(q.IndexWords(ctx, 100))(t)
		return len(dbtest.Must(worddb.Candidates(ctx, db, []query.Pattern{{"", word, ""}}))(t))
	}
	dbtest.Must(db.ExecContext(ctx, "UPDATE alerts SET description = 'mimikatz' WHERE created_at < ?",
		sqldb.Stamp(dbtest.After(10*time.Second))))(t)
	dbtest.Equal(t, "spans for a rare word: the first block, and future alerts", candidates("mimikatz"), 2)
	dbtest.Must(db.ExecContext(ctx, "UPDATE alerts SET description = '' WHERE description = 'mimikatz'"))(t)
	dbtest.Equal(t, "spans for a removed word", candidates("mimikatz"), 1)
	dbtest.Must(db.ExecContext(ctx, "DELETE FROM alerts WHERE title NOT LIKE '%77'"))(t)
	candidates("x")
	var blocks int
	dbtest.Equal(t, "error", db.NewRaw("SELECT count(*) FROM word_blocks").Scan(ctx, &blocks), nil)
	dbtest.Equal(t, "blocks after most alerts were deleted", blocks, 1)
	dbtest.Equal(t, "error", db.NewRaw("SELECT count(*) FROM short_word_blocks").Scan(ctx, &blocks), nil)
	dbtest.Equal(t, "sets of short bits, which are deleted with their blocks", blocks, 1)
}

func shortWordsSkipOnlyBlocksWithTheirBits(t *testing.T, f dbtest.Fixture) {
	q, ctx := queue{Store: f.Migrated(t), t: t}, t.Context()
	db := dbtest.DB(q.Store).Writer
	all := make([]federation.Alert, 700)
	for i := range all {
		all[i] = dbtest.Received(t, fmt.Sprint(i))
		all[i].Description, all[i].CreatedAt = "routine", dbtest.After(time.Duration(i)*time.Second)
	}
	all[5].Description, all[300].AffectedAssets, all[600].Description = "over RDP", []string{"ws-xz"}, "mimikatz"
	dbtest.Must(q.ReceiveAlerts(ctx, all, nil))(t)
	check := func(when string, wantSpans int) {
		t.Helper()
		for text, want := range map[string][]int{"rdp": {5}, "xz": {300}, "r*dp": {5}, "rdp,mimikatz": {5, 600}} {
			var titles []string
			for _, i := range want {
				titles = append(titles, all[i].Title)
			}
			dbtest.Equal(t, text+" "+when, q.titlesWith(text, querydb.PageRequest{}), titles)
		}
		spans := dbtest.Must(worddb.Candidates(ctx, db, []query.Pattern{{"", "rdp", ""}}))(t)
		dbtest.Equal(t, "spans "+when, len(spans), wantSpans)
	}
	dbtest.Must(q.IndexWords(ctx, 100))(t)
	check("with the index", 2) // the first block, and future alerts
	mixed := dbtest.Must(worddb.Candidates(ctx, db, []query.Pattern{{"", "rdp", ""}, {"", "mimikatz", ""}}))(t)
	dbtest.Equal(t, "spans for a short and a long word", len(mixed), 3)

	dbtest.Must(db.ExecContext(ctx, "DELETE FROM short_word_blocks"))(t)
	dbtest.Must(db.ExecContext(ctx, "UPDATE word_blocks SET has_short = false"))(t)
	check("with the blocks of an older version", 0)
	dbtest.Must(q.IndexWords(ctx, 2))(t)
	check("with some new blocks", 2)
	dbtest.Must(q.IndexWords(ctx, 100))(t)
	check("with all new blocks", 2)
	dbtest.Equal(t, "blocks that are left", dbtest.Must(q.IndexWords(ctx, 100))(t), 0)
}

func endOfValueSkipsBlocksWithTheTextOnly(t *testing.T, f dbtest.Fixture) {
	q, ctx := queue{Store: f.Migrated(t), t: t}, t.Context()
	all := make([]federation.Alert, 700)
	for i := range all {
		all[i] = dbtest.Received(t, fmt.Sprint(i))
		all[i].Description, all[i].CreatedAt = "started cmd.exe", dbtest.After(time.Duration(i)*time.Second)
	}
	all[300].IOCs = []federation.IOC{{Type: federation.FilePath, Value: `C:\Temp\DROPPER.EXE`}}
	dbtest.Must(q.ReceiveAlerts(ctx, all, nil))(t)
	dbtest.Must(q.IndexWords(ctx, 100))(t)
	spans := dbtest.Must(worddb.Candidates(ctx, dbtest.DB(q.Store).Writer, []query.Pattern{{"", ".exe"}}))(t)
	dbtest.Equal(t, "spans: one block, and future alerts", len(spans), 2)
	dbtest.Equal(t, "matches", q.titlesWith("ioc:*.exe", querydb.PageRequest{}), []string{all[300].Title})
}

// pagesOfWordsDoNotDependOnTheirPlan compares all pages with those of a site without an index and with one window.
func pagesOfWordsDoNotDependOnTheirPlan(t *testing.T, f dbtest.Fixture) {
	q, ctx, random := queue{Store: f.Migrated(t), t: t}, t.Context(), rand.New(rand.NewPCG(3, 4))
	all := make([]federation.Alert, 900)
	for i := range all {
		a := dbtest.Received(t, fmt.Sprint(i))
		a.Description, a.CreatedAt = "routine", dbtest.After(time.Duration(i)*time.Second)
		a.Severity = federation.Severities()[1+random.IntN(3)]
		switch isEarly, draw := i < 500, random.IntN(12); {
		case i > 100 && i < 120:
			a.Description = "mimikatz"
		case isEarly && draw == 0:
			a.Description = "over rdp"
		case isEarly && draw == 1:
			a.AffectedAssets = []string{"rdp-gw.corp"}
		}
		all[i] = a
	}
	dbtest.Must(q.ReceiveAlerts(ctx, all, nil))(t)
	titles := func(text string, r querydb.PageRequest) (all []string) {
		for more := true; more; more = !r.After.IsZero() {
			page := dbtest.Must(q.QueryAlerts(ctx, q.selection(text), r))(t)
			for _, a := range page.Items {
				all = append(all, a.Title)
			}
			r.After = page.Next
		}
		return all
	}
	texts := []string{"rdp", "mimikatz", "asset:*.corp", "rdp -asset:*-gw*", "routine asset:*.corp", "-routine -rdp"}
	orders := []federation.AlertOrder{federation.NewestFirst, federation.OldestFirst, federation.HighestSeverityFirst}
	want := map[string][]string{}
	for _, text := range texts {
		for _, order := range orders {
			want[text+string(order)] = titles(text, querydb.PageRequest{Sort: order, Limit: len(all)})
		}
	}
	dbtest.Must(q.IndexWords(ctx, 100))(t)
	q.limit(150) // one block fits into a window, and the blocks with rdp do not
	for _, text := range texts {
		for _, order := range orders {
			r, want := querydb.PageRequest{Sort: order, Limit: 15, Quick: true}, want[text+string(order)]
			if len(want) <= r.Limit {
				t.Fatalf("%s has only %d matches", text, len(want))
			}
			dbtest.Equal(t, fmt.Sprint(text, " by ", order), titles(text, r), want)
			first := dbtest.Must(q.QueryAlerts(ctx, q.selection(text), r))(t)
			if first.Uncounted != first.More || first.Uncounted == (first.Total == len(want)) {
				t.Errorf("%s by %s has %d matches: got %+v, uncounted: %v", text, order, len(want), first.QueryTotal,
					first.Uncounted)
			}
		}
	}
	r := querydb.PageRequest{Limit: 15, Quick: true}
	dbtest.Equal(t, "a quick page is uncounted", dbtest.Must(q.QueryAlerts(ctx, q.selection("rdp"), r))(t).Uncounted, true)
	q.limit(len(all) + 1)
	dbtest.Equal(t, "the same with few alerts", dbtest.Must(q.QueryAlerts(ctx, q.selection("rdp"), r))(t).Uncounted, false)
}

func wordThatIsCommittedLateIsFound(t *testing.T, f dbtest.Fixture) {
	q, ctx := newQueue(t, f), t.Context()
	dbtest.Must(q.IndexWords(ctx, 10))(t)
	db := dbtest.DB(q.Store)
	dbtest.Must(db.Writer.ExecContext(ctx, "UPDATE alerts SET description = 'early' WHERE id = ?", q.ids["a"]))(t)
	dbtest.Equal(t, "error", db.Write(ctx, "changing a text", func(ctx context.Context, tx bun.Tx) error {
		_, err := tx.ExecContext(ctx, "UPDATE alerts SET description = 'mimikatz' WHERE id = ?", q.ids["b"])
		if q.SupportsConcurrentWrites() {
			dbtest.Equal(t, "blocks computed meanwhile", dbtest.Must(q.IndexWords(ctx, 10))(t), 1)
		}
		return err
	}), nil)
	dbtest.Equal(t, "matches", q.titlesWith("mimikatz", querydb.PageRequest{}), []string{"b Beacon"})
}
