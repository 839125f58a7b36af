package federation_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestFilterKeepsSeveralValues(t *testing.T) {
	t.Parallel()
	for _, want := range [][3]string{{"", "", ""}, {"high", "", "green"}, {"critical,high", "new", ""}, {"critical,high", "new,triaged", "clear,red"}} {
		f := federation.AlertFilter{Source: "suricata"}.WithValues(want[0], want[1], want[2])
		severities, statuses, tlps := f.Values()
		if got := [3]string{severities, statuses, tlps}; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if err := f.Validate(); err != nil {
			t.Errorf("%q: %v", want, err)
		}
	}
}

func TestCursorKeepsSeverity(t *testing.T) {
	t.Parallel()
	at := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]federation.Cursor{
		"1769860800000000_a_b":      {At: at, ID: "a_b"},
		"high_1769860800000000_a_b": {At: at, ID: "a_b", Severity: federation.High},
	} {
		got, err := federation.ParseCursor("after", text)
		if err != nil || got != want || got.String() != text {
			t.Errorf("%s: got %+v as %s, %v", text, got, got, err)
		}
	}
	for _, text := range []string{"loud_1769860800000000_a", "high_a", "high_1769860800000000_"} {
		if c, err := federation.ParseCursor("after", text); err == nil {
			t.Errorf("%s: got %+v, want an error", text, c)
		}
	}
}

func TestFilterRejectsImpossibleOrder(t *testing.T) {
	t.Parallel()
	place := federation.Cursor{At: time.Unix(1, 0), ID: "x"}
	placeBySeverity := place
	placeBySeverity.Severity = federation.High
	for name, c := range map[string]struct {
		filter federation.AlertFilter
		field  string // empty: valid
	}{
		"unknown":                           {federation.AlertFilter{Sort: "colour"}, "sort"},
		"changes since a time":              {federation.AlertFilter{Sort: federation.NewestFirst, Changed: place}, "sort"},
		"search by latest change":           {federation.AlertFilter{Sort: federation.LatestChangeFirst, Text: "x"}, ""},
		"search, oldest first":              {federation.AlertFilter{Sort: federation.OldestFirst, Text: "x"}, ""},
		"skip":                              {federation.AlertFilter{Sort: federation.OldestFirst, Page: federation.Page{Skip: 1}}, "skip"},
		"skip, newest first":                {federation.AlertFilter{Sort: federation.NewestFirst, Page: federation.Page{Skip: 1}}, ""},
		"position without a severity":       {federation.AlertFilter{Sort: federation.HighestSeverityFirst, After: place}, "after"},
		"position with a severity":          {federation.AlertFilter{Sort: federation.HighestSeverityFirst, After: placeBySeverity}, ""},
		"position with a needless severity": {federation.AlertFilter{After: placeBySeverity}, "after"},
		"unknown field":                     {federation.AlertFilter{Fields: []string{"id", "colour"}}, "fields"},
	} {
		err := c.filter.Validate()
		if c.field == "" && err != nil || c.field != "" && (err == nil || fault.Of(err).Fields[0].Name != c.field) {
			t.Errorf("%s: got %v, want an error about %q", name, err, c.field)
		}
	}
}

func TestAlertHasOnlySelectedFields(t *testing.T) {
	t.Parallel()
	a := federation.Alert{ID: "1", Title: "x", RawLog: "raw", MatchKey: "key", Owners: []federation.Owner{{Person: "ada"}}}
	if diff := cmp.Diff(federation.Alert{Title: "x", Owners: a.Owners}, a.Only("title", "owners", "-")); diff != "" {
		t.Error(diff)
	}
	if fields := federation.AlertFields(); !slices.Contains(fields, "mitre_techniques") || slices.Contains(fields, "-") {
		t.Errorf("fields: %q", fields)
	}
}

func TestPageStartsAfterPosition(t *testing.T) {
	all := []string{"a", "b", "d"}
	for _, c := range []struct {
		page federation.Page
		want federation.List[string]
	}{
		{federation.Page{}, federation.List[string]{Items: all, Total: 3, Limit: federation.DefaultPageLimit}},
		{federation.Page{Limit: 2}, federation.List[string]{Items: []string{"a", "b"}, Total: 3, Limit: 2, Next: "b"}},
		{federation.Page{Limit: 2, After: "b"}, federation.List[string]{Items: []string{"d"}, Total: 3, Limit: 2}},
		{federation.Page{Limit: 1, After: "c"}, federation.List[string]{Items: []string{"d"}, Total: 3, Limit: 1}}, // deleted since the previous page
		{federation.Page{Limit: 1, After: "d"}, federation.List[string]{Items: []string{}, Total: 3, Limit: 1}},
		{federation.Page{Limit: 1, Skip: 1}, federation.List[string]{Items: []string{"b"}, Total: 3, Skip: 1, Limit: 1, Next: "b"}},
		{federation.Page{Limit: 1, Skip: 4}, federation.List[string]{Items: []string{}, Total: 3, Skip: 4, Limit: 1}},
	} {
		got := federation.PageOf(all, c.page, func(item string) string { return item }, func(item, position string) bool { return item > position })
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%+v (-want +got):\n%s", c.page, diff)
		}
	}
	if err := (federation.Page{Skip: 1, After: "a"}).Validate(); err == nil {
		t.Error("a page with skip and after is valid")
	}
}
