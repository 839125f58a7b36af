package store_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/alert/match/matchtest"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestMatchesOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, indexAgreesWithPlainFunction, olderAlertsAreFoundAfterIndexing, manyMatchingAssetsHideNoAlert,
		wideQuestionCountsNoUnsharedAlerts)
}

func raiseAssets(t *testing.T, s *store.Store, n int, severity federation.Severity, assets ...string) federation.Alert {
	t.Helper()
	a := federation.NewAlert{Title: fmt.Sprint("alert ", n), Severity: severity, Source: "edr", AffectedAssets: assets}.
		Alert(dbtest.NewID(t), dbtest.After(time.Duration(n)*time.Second))
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	return a
}

func indexAgreesWithPlainFunction(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	var all []federation.Alert
	for n := range 40 {
		assets := rapid.SliceOfNDistinct(matchtest.Value(), 8, 8, rapid.ID).Example(n)
		all = append(all, raiseAssets(t, s, n, federation.High, assets...))
	}
	rapid.Check(t, func(rt *rapid.T) {
		q := matchtest.Question().Draw(rt, "question")
		var got, want []string
		for _, a := range slices.Backward(all) {
			if slices.ContainsFunc(a.AffectedAssets, func(v string) bool { return q.Matches(federation.Asset, v) }) {
				want = append(want, a.Title)
			}
		}
		m, err := s.FindMatches(t.Context(), "", q, time.Time{})
		for _, a := range m.Alerts {
			got = append(got, a.Title)
		}
		if err != nil || !slices.Equal(got, want) {
			rt.Fatalf("%+v: got %q, %v, want %q", q, got, err, want)
		}
		for _, a := range m.Found("site-a").Newest {
			if !q.Matches(federation.Asset, a.Matched) {
				rt.Fatalf("%+v names the value %q", q, a.Matched)
			}
		}
	})
}

func olderAlertsAreFoundAfterIndexing(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for n, value := range []string{"bad.example", "a.bad.example", "https://bad.example/a?b"} {
		raiseAssets(t, s, n, federation.High, value)
	}
	dbtest.Must(dbtest.DB(s).Writer.ExecContext(t.Context(), "UPDATE alert_marks SET key = ''"))(t)
	search := func() string {
		found := dbtest.Must(s.FindMatches(t.Context(), "", match.Indicator("domain", "bad.example"), time.Time{}))(t).
			Found("site-a")
		return fmt.Sprint(found.Alerts, " ", found.State, " ", found.Indexing)
	}
	dbtest.Equal(t, "without keys", search(), "1 partial true")
	dbtest.Equal(t, "first batch", dbtest.Must(s.AddMarkKeys(t.Context(), 2))(t), 2)
	dbtest.Equal(t, "with the keys of the newest", search(), "3 partial true")
	dbtest.Equal(t, "second batch", dbtest.Must(s.AddMarkKeys(t.Context(), 2))(t), 1)
	dbtest.Equal(t, "with all keys", search(), "3 complete false")
}

func manyMatchingAssetsHideNoAlert(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	var assets []string
	for i := range 50 {
		assets = append(assets, fmt.Sprint("10.9.0.", i))
	}
	raiseAssets(t, s, 1, federation.High, "10.9.1.1")
	raiseAssets(t, s, 2, federation.High, assets...)
	alerts, more, err := s.FindAlerts(t.Context(), "", federation.IndicatorTerm("ip", "10.9.0.0/16"), time.Time{}, 2)
	if len(alerts) != 2 || more || err != nil {
		t.Errorf("got %d alerts, more: %v, %v", len(alerts), more, err)
	}
}

func wideQuestionCountsNoUnsharedAlerts(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	raiseAssets(t, s, 1, federation.High, "10.9.0.1", "a.co.uk")
	raiseAssets(t, s, 2, federation.Low, "10.9.0.2", "b.a.co.uk")
	for text, isCounted := range map[string]bool{"10.9.0.0/24": true, "10.9.0.0/23": false, "a.co.uk": true, "co.uk": false} {
		q := match.Search(dbtest.Must(federation.ParseSearchTerm(text))(t), false)
		found := dbtest.Must(s.FindForPeer(t.Context(), "site-a", federation.Gate{MinSeverity: federation.High}, true, q,
			time.Time{}))(t)
		if found.Alerts != 1 || (found.NotShared != nil) != isCounted || isCounted && *found.NotShared != 1 {
			t.Errorf("%s: got %+v", text, found)
		}
	}
}
