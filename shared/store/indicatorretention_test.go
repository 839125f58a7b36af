package store

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func init() { suite = append(suite, entryStaysAsLongAsEntryThatItReplaces) }

// days returns the time n days after t0.
func days(n int) time.Time { return t0.AddDate(0, 0, n) }

// expireIndicators does what retention does at the given time, and returns the number of deleted entries.
func expireIndicators(t *testing.T, s *Store, now time.Time) int {
	t.Helper()
	n := must(s.DeleteStrayEntries(t.Context(), now.AddDate(0, 0, -30), 500))(t)
	must(s.DeleteEndedIndicators(t.Context(), now.AddDate(0, 0, -30), 500))(t)
	return n
}

// activeIndicators returns the value and the end of each active indicator, sorted.
func activeIndicators(t *testing.T, s *Store, now time.Time) (all []string) {
	t.Helper()
	for _, i := range must(s.Indicators(t.Context(), federation.IndicatorQuery{}, now))(t).Items {
		if i.TLP.Shareable() {
			all = append(all, i.Value+" until "+i.Until.Format(time.DateOnly))
		}
	}
	slices.Sort(all)
	return all
}

func entryStaysAsLongAsEntryThatItReplaces(t *testing.T, f fixture) {
	author := logSite{id: own.ID, store: f.migrated(t)}
	late := logSite{id: "site-z", store: fixture{"sqlite::memory:"}.migrated(t)}
	i, other := watchedFor("203.0.113.7", ""), watchedFor("203.0.113.8", "")
	i.Until = days(365)
	addIndicators(t, author.store, t0, i)
	i.Until, other.Until = days(7), days(7)
	addIndicators(t, author.store, days(1), i)
	addIndicators(t, author.store, days(1), other)
	must(author.store.WithdrawIndicators(t.Context(), own.ID, []federation.Indicator{i}, days(2)))(t)

	equal(t, "entries deleted after 40 days", expireIndicators(t, author.store, days(40)), 1)
	readLog(t, late, author, days(40))
	equal(t, "active at a new site", activeIndicators(t, late.store, days(40)), []string(nil))
	equal(t, "entries deleted after 400 days", expireIndicators(t, author.store, days(400)), 3)
}

func TestNewSiteHasSameActiveIndicatorsAsTheirAuthor(t *testing.T) {
	author := logSite{id: own.ID, store: fixture{"sqlite::memory:"}.migrated(t)}
	late := logSite{id: "site-z", store: fixture{"sqlite::memory:"}.migrated(t)}
	values := rapid.SliceOfNDistinct(rapid.SampledFrom([]string{"203.0.113.1", "203.0.113.2"}), 1, 2, rapid.ID)
	rapid.Check(t, func(rt *rapid.T) {
		for _, s := range []logSite{author, late} {
			emptyTables(t, s.store, "site_log", "log_peers", "indicators")
		}
		day := 0
		for range rapid.IntRange(2, 6).Draw(rt, "steps") {
			var all []federation.Indicator
			label := rapid.SampledFrom([]federation.TLP{federation.TLPAmber, federation.TLPGreen, federation.TLPRed})
			for _, value := range values.Draw(rt, "values") {
				i := watchedFor(value, "")
				i.Until, i.TLP = days(day+rapid.SampledFrom([]int{7, 365, 60}).Draw(rt, "days")), label.Draw(rt, "label")
				all = append(all, i)
			}
			if rapid.IntRange(0, 2).Draw(rt, "withdraw") == 2 {
				must(author.store.WithdrawIndicators(t.Context(), own.ID, all, days(day)))(t)
			} else {
				addIndicators(t, author.store, days(day), all...)
			}
			day += rapid.SampledFrom([]int{1, 40}).Draw(rt, "wait")
			expireIndicators(t, author.store, days(day))
		}
		readLog(t, late, author, days(day))
		got, want := activeIndicators(t, late.store, days(day)), activeIndicators(t, author.store, days(day))
		if !slices.Equal(got, want) {
			rt.Fatalf("the new site has %v, the author %v", got, want)
		}
	})
}
