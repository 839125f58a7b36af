package store_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestListorderOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		listHasRequestedOrder,
	)
}

func listHasRequestedOrder(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	const alerts = 24
	for i := range alerts {
		a := federation.NewAlert{
			Title: "x", Severity: federation.Severities()[i*7%5], Source: "ids", TLP: federation.TLPs()[i%2],
		}.
			Alert(fmt.Sprintf("id-%02d", i), dbtest.After(time.Duration(i/3)*time.Minute)) // some have the same time
		a.MatchKey, a.DedupHash = a.ID, a.ID
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
		if i%4 == 0 {
			dbtest.Must(s.UpdateAlert(t.Context(), "", a.ID, federation.AlertPatch{Status: federation.Triaged},
				dbtest.After(time.Hour-time.Duration(i)*time.Second), nil))(t)
		}
	}
	all := dbtest.Must(s.ListAlerts(t.Context(), federation.AlertFilter{}))(t).Items
	dbtest.Equal(t, "alerts", len(all), alerts)

	newest := func(a, b federation.Alert) int {
		return cmp.Or(b.CreatedAt.Compare(a.CreatedAt), strings.Compare(b.ID, a.ID))
	}
	for order, compare := range map[federation.AlertOrder]func(a, b federation.Alert) int{
		federation.NewestFirst: newest,
		federation.OldestFirst: func(a, b federation.Alert) int { return newest(b, a) },
		federation.HighestSeverityFirst: func(a, b federation.Alert) int {
			return cmp.Or(b.Severity.Rank()-a.Severity.Rank(), newest(a, b))
		},
		federation.LatestChangeFirst: func(a, b federation.Alert) int {
			return cmp.Or(b.UpdatedAt.Compare(a.UpdatedAt), strings.Compare(b.ID, a.ID))
		},
	} {
		for _, values := range [][3]string{
			{}, {"high"}, {"high,info"}, {"", "new"}, {"", "new,triaged"}, {"low", "triaged", "clear"},
			{"low,high", "new,triaged", "green"},
		} {
			filter := federation.AlertFilter{Sort: order}.WithValues(values[0], values[1], values[2])
			if err := filter.Validate(); err != nil {
				t.Fatal(err)
			}
			slices.SortFunc(all, compare)
			var want []string
			for _, a := range all {
				if hasValue(values[0], a.Severity) && hasValue(values[1], a.Status) && hasValue(values[2], a.TLP) {
					want = append(want, a.ID)
				}
			}
			// pages may end early
			for _, limits := range []sqldb.SearchLimits{sqldb.DefaultSearchLimits, {Titles: 3, Rows: 3, Counted: 3}} {
				dbtest.DB(s).SearchLimits = limits
				for _, limit := range []int{1, 7, alerts} {
					filter.Limit = limit
					dbtest.Equal(t, fmt.Sprintf("%s of %q, in pages of %d", order, values, limit), allPages(t, s, filter), want)
				}
			}
		}
	}
	dbtest.DB(s).SearchLimits = sqldb.DefaultSearchLimits
	found := dbtest.Must(s.ListAlerts(t.Context(), federation.AlertFilter{
		Text: "x", Sort: federation.OldestFirst, Since: dbtest.After(time.Minute),
	}))(t)
	dbtest.Equal(t, "first alert of a search", found.Items[0].ID, "id-03")
}

// hasValue reports whether a list of values, separated by commas, has the value or is empty.
func hasValue[T ~string](values string, value T) bool {
	return values == "" || slices.Contains(strings.Split(values, ","), string(value))
}
