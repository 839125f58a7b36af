package digest_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/sharing/digest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var noon = time.Date(2026, 2, 1, 12, 0, 0, 0, time.UTC)

// someHeld generates ordered alerts of a few hours, some of them with the same time.
func someHeld(t *rapid.T, what string) []federation.Held {
	all := rapid.SliceOfNDistinct(rapid.Custom(func(t *rapid.T) federation.Held {
		return federation.Held{
			ID: rapid.StringMatching(`[a-c]{1,4}`).Draw(t, "id"), Version: rapid.IntRange(1, 3).Draw(t, "version"),
		}
	}), 0, 40, func(h federation.Held) string { return h.ID }).Draw(t, what)
	for i, h := range all { // an alert has one moment, wherever it is
		all[i].RaisedAt = noon.Add(time.Duration(len(h.ID)*int(h.ID[0]%7)) * 20 * time.Minute)
	}
	slices.SortFunc(all, func(a, b federation.Held) int { return a.Mark().Compare(b.Mark()) })
	return all
}

func digestsOf(all []federation.Held) federation.Digests {
	d := federation.Digests{}
	for _, h := range all {
		digest.Add(d, h)
	}
	return d
}

func TestDigestsDifferOnlyInHoursWithDifferentAlerts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := someHeld(t, "a"), someHeld(t, "b")
		key := func(h federation.Held) federation.Held { return federation.Held{ID: h.ID, Version: h.Version} }
		byHour := func(all []federation.Held) map[int64][]federation.Held {
			hours := map[int64][]federation.Held{}
			for _, h := range all {
				hours[digest.HourOf(h.RaisedAt)] = append(hours[digest.HourOf(h.RaisedAt)], key(h))
			}
			return hours
		}
		var want []int64
		for hour := digest.HourOf(noon); hour < digest.HourOf(noon)+100; hour++ {
			if !slices.Equal(byHour(a)[hour], byHour(b)[hour]) {
				want = append(want, hour)
			}
		}
		if diff := cmp.Diff(want, digest.Differ(digestsOf(a), digestsOf(b))); diff != "" {
			t.Fatal(diff)
		}
		turned := slices.Clone(a)
		slices.Reverse(turned)
		if got := digest.Differ(digestsOf(a), digestsOf(turned)); got != nil {
			t.Fatalf("the order changes the digest: %v", got)
		}
	})
}

// pageOf returns up to n alerts after a position.
func pageOf(all []federation.Held, after federation.Mark, n int) federation.HeldPage {
	var p federation.HeldPage
	for _, h := range all {
		if h.Mark().Compare(after) > 0 {
			if len(p.Held) == n {
				upto := p.Held[n-1].Mark()
				p.Upto = &upto
				return p
			}
			p.Held = append(p.Held, h)
		}
	}
	return p
}

func TestCompareFindsSameDifferenceForAnyPageSize(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		should, has := someHeld(t, "should"), someHeld(t, "has")
		n, m := rapid.IntRange(1, 9).Draw(t, "page of should"), rapid.IntRange(1, 9).Draw(t, "page of has")
		there := map[string]int{}
		for _, h := range has {
			there[h.ID] = h.Version
		}
		var missing []federation.Held
		extra := len(has)
		for _, h := range should {
			v, found := there[h.ID]
			if v < h.Version {
				missing = append(missing, h)
			}
			if found {
				extra--
			}
		}
		var got digest.Difference
		after, turns := federation.Mark{}, 0
		for {
			d := digest.Compare(pageOf(should, after, n), pageOf(has, after, m))
			got.Missing, got.Extra = append(got.Missing, d.Missing...), got.Extra+d.Extra
			if d.Upto == nil {
				break
			}
			if after = *d.Upto; turns > 100 {
				t.Fatal("the comparison does not end")
			}
			turns++
		}
		if diff := cmp.Diff(missing, got.Missing); diff != "" || got.Extra != extra {
			t.Fatalf("%d extra, want %d\n%s", got.Extra, extra, diff)
		}
	})
}

func TestCompareUsesNewestVersionOfDuplicateAlert(t *testing.T) {
	at := func(v int) federation.Held { return federation.Held{ID: "a", Version: v, RaisedAt: noon} }
	d := digest.Compare(federation.HeldPage{Held: []federation.Held{at(2)}}, federation.HeldPage{Held: []federation.Held{at(2), at(1)}})
	if len(d.Missing) != 0 || d.Extra != 0 {
		t.Errorf("got %+v", d)
	}
}

func TestHourSpanIsLimitedToWindow(t *testing.T) {
	hour := digest.HourOf(noon)
	for name, c := range map[string]struct{ from, until, begin, end time.Time }{
		"inside":     {noon.Add(-time.Hour), noon.Add(2 * time.Hour), noon, noon.Add(time.Hour)},
		"the first":  {noon.Add(time.Minute), noon.Add(2 * time.Hour), noon.Add(time.Minute), noon.Add(time.Hour)},
		"the last":   {noon.Add(-time.Hour), noon.Add(time.Minute), noon, noon.Add(time.Minute)},
		"both edges": {noon.Add(time.Minute), noon.Add(2 * time.Minute), noon.Add(time.Minute), noon.Add(2 * time.Minute)},
	} {
		got := digest.HourSpan(hour, c.from, c.until)
		if !got.After.At.Equal(c.begin) || got.After.ID != "" || !got.Until.Equal(c.end) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}
