package indicatorimport_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/internal/indicator/indicatorimport"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var noon = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

// site keeps one list in memory. Its indicators last from noon for ten hours.
type site struct {
	active  map[string]federation.Indicator
	foreign map[string]bool // values that another list maintains
}

func (s site) Indicators(context.Context, federation.IndicatorQuery) (ask.List[federation.Indicator], error) {
	return ask.List[federation.Indicator]{Items: slices.Collect(maps.Values(s.active))}, nil
}

func (s site) AddIndicators(_ context.Context, n ask.NewIndicators) (r ask.IndicatorsAdded, _ error) {
	for _, i := range n.Items {
		if !s.foreign[i.Value] {
			s.active[i.Value] = federation.Indicator{
				Type: i.Type, Value: i.Value, TLP: i.TLP, Updated: noon, Until: noon.Add(10 * time.Hour),
			}
			r.Added++
		}
	}
	return r, n.Validate()
}

func (s site) WithdrawIndicators(_ context.Context, w ask.WithdrawnIndicators) (ask.IndicatorsWithdrawn, error) {
	for _, i := range w.Items {
		delete(s.active, i.Value)
	}
	return ask.IndicatorsWithdrawn{Withdrawn: len(w.Items)}, w.Validate()
}

// importBatch makes one batch of changes.
func (s site) importBatch(t *testing.T, n ask.IndicatorImport, now time.Time) (ask.IndicatorsImported, error) {
	t.Helper()
	n.List, n.Items = "blocked", slices.Clone(n.Items)
	plan, err := indicatorimport.Compare(t.Context(), s, n, now)
	if err != nil {
		return ask.IndicatorsImported{}, err
	}
	return plan.Apply(t.Context(), s, func() bool { return true })
}

func addresses(from, to int) (items []ask.IndicatorInput) {
	for i := from; i < to; i++ {
		items = append(items, ask.IndicatorInput{Type: "ip", Value: fmt.Sprintf("198.20.%d.%d", i/256, i%256)})
	}
	return items
}

func siteWith(t *testing.T, items []ask.IndicatorInput) site {
	t.Helper()
	s := site{map[string]federation.Indicator{}, map[string]bool{}}
	for more := true; more; {
		r, err := s.importBatch(t, ask.IndicatorImport{Items: items}, noon)
		if more = r.More; err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func TestPausedImportContinuesBehindValuesOfAnotherList(t *testing.T) {
	s := siteWith(t, addresses(2000, 2600))
	for _, item := range addresses(0, 500) {
		s.foreign[item.Value] = true
	}
	n := ask.IndicatorImport{Items: addresses(0, 700), Confirm: true}
	for _, want := range []ask.IndicatorsImported{
		{Values: 700, More: true, Next: 500},
		{Values: 700, Added: 200, More: true, Next: 700},
		{Values: 700, Withdrawn: 500, More: true, Next: 700},
		{Values: 700, Withdrawn: 100, Next: 700},
	} {
		got, err := s.importBatch(t, n, noon)
		if n.Skip = got.Next; err != nil || got != want {
			t.Fatalf("got %+v, %v, want %+v", got, err, want)
		}
	}
}

func TestImportThatSkipsMoreThanItsValuesChangesNothing(t *testing.T) {
	s := siteWith(t, addresses(0, 2))
	_, err := s.importBatch(t, ask.IndicatorImport{Items: addresses(2, 3), Skip: 2}, noon)
	if !fault.Is(err, fault.Invalid) || len(s.active) != 2 {
		t.Errorf("got %v and %d active indicators", err, len(s.active))
	}
}

func TestImportExtendsIndicatorAfterHalfOfItsTime(t *testing.T) {
	for hours, want := range map[time.Duration]int{4: 0, 6: 1} {
		n := ask.IndicatorImport{Items: addresses(0, 1)}
		got, err := siteWith(t, n.Items).importBatch(t, n, noon.Add(hours*time.Hour))
		if err != nil || got.Added != want {
			t.Errorf("after %d hours: got %+v, %v", int(hours), got, err)
		}
	}
}

func TestGuardNeedsTenWithdrawalsAndMoreThanHalf(t *testing.T) {
	for _, c := range []struct {
		before, gone int
		isRejected   bool
	}{{10, 9, false}, {20, 10, false}, {19, 10, true}} {
		s := siteWith(t, addresses(0, c.before))
		_, err := s.importBatch(t, ask.IndicatorImport{Items: addresses(c.gone, c.before)}, noon)
		if fault.Is(err, fault.Conflict) != c.isRejected || (len(s.active) == c.before) != c.isRejected {
			t.Errorf("%+v: got %v and %d active indicators", c, err, len(s.active))
		}
	}
}

func TestDecodeReadsWholeFileOrNothing(t *testing.T) {
	items := addresses(0, 3)
	items[1].Reason, items[1].TLP, items[1].Until = "a <b>", federation.TLPRed, &noon
	file, err := ask.EncodeIndicators(items)
	if err != nil {
		t.Fatal(err)
	}
	got, err := indicatorimport.Decode(bytes.NewReader(file))
	if diff := cmp.Diff(items, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	const line = `{"type":"ip","value":"203.0.113.7"}` + "\n"
	for _, c := range []struct{ content, want string }{
		{"\n", "an empty file"},
		{string(file[:len(file)-4]), "a complete file"},
		{line + "\n203.0.113.8", "line 3"},
		{`{"value":"a.example"} {"value":"b.example"}`, "line 1"},
		{`{"value":"a.example","tpl":"red"}`, "line 1"},
		{`{"value":"203.0.113"}`, "line 1: value"},
		{`{"value":"404 Not Found"}`, "a host needs the type asset"},
		{strings.Repeat(" ", 70_000) + line, "line 1 of the list exceeds"},
		{strings.Repeat(strings.Repeat(" ", 60_000)+"\n", 2300), "limit of 134217728 bytes"},
		{strings.Repeat(line, feed.MaxValues+1), "limit of 150000 values"},
	} {
		_, err := indicatorimport.Decode(strings.NewReader(c.content))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.50q: got %v, want %q", c.content, err, c.want)
		}
	}
}

func TestImportAppliesAnotherPeriodButNotTheSameOneAgain(t *testing.T) {
	now := noon.Add(time.Hour)
	for hours, want := range map[time.Duration]int{2: 1, 9: 0, 10: 0, 12: 1} {
		n := ask.IndicatorImport{Items: addresses(0, 1)}
		s := siteWith(t, n.Items)
		n.Until = new(now.Add(hours * time.Hour))
		if got, err := s.importBatch(t, n, now); err != nil || got.Added != want {
			t.Errorf("for %d hours: got %+v, %v", int(hours), got, err)
		}
	}
}

func TestEmptyImportWithdrawsAllButKeptValues(t *testing.T) {
	s := siteWith(t, addresses(0, 3))
	n := ask.IndicatorImport{List: "blocked", Empty: true, Keep: addresses(0, 1)}
	if err := n.Validate(); err != nil {
		t.Fatal(err)
	}
	if got, err := s.importBatch(t, n, noon); err != nil || got.Withdrawn != 2 || s.active["198.20.0.0"].Value == "" {
		t.Errorf("got %+v, %v, active: %v", got, err, s.active)
	}
}

func TestLongImportComparesOnceAndCountsChangesOfLostResponses(t *testing.T) {
	s := siteWith(t, addresses(4000, 5600))
	var runs indicatorimport.Runs
	var comparisons, added, withdrawn int
	n := ask.IndicatorImport{List: "blocked", Items: addresses(0, 2200), Confirm: true}
	for request, more := 1, true; more; request++ {
		got, err := runs.Continue(n, func() (indicatorimport.Plan, error) {
			comparisons++
			return indicatorimport.Compare(t.Context(), s, n, noon)
		}, func(p *indicatorimport.Plan) (ask.IndicatorsImported, error) {
			r, err := p.Apply(t.Context(), s, func() bool { return true })
			if request == 3 || request == 7 {
				err = context.DeadlineExceeded
			}
			return r, err
		})
		if isLost := request == 1; err == nil && !isLost {
			added, withdrawn, n.Skip, more = added+got.Added, withdrawn+got.Withdrawn, got.Next, got.More
		}
	}
	if comparisons != 1 || added != 2200 || withdrawn != 1600 || len(s.active) != 2200 {
		t.Errorf("%d comparisons, %d added, %d withdrawn, %d active", comparisons, added, withdrawn, len(s.active))
	}
}

func TestCorrectedValuesNeedNoConfirmation(t *testing.T) {
	for _, forms := range [][2]string{
		{"http://bad-%d.example", "bad-%d.example"}, {"https://bad.example/%d%%7CNote", "https://bad.example/%d"},
	} {
		var garbled, corrected []ask.IndicatorInput
		for i := range 20 {
			garbled = append(garbled, ask.IndicatorInput{Value: fmt.Sprintf(forms[0], i)})
			corrected = append(corrected, ask.IndicatorInput{Value: fmt.Sprintf(forms[1], i)})
		}
		s := siteWith(t, garbled)
		if _, err := s.importBatch(t, ask.IndicatorImport{Items: addresses(0, 20)}, noon); !fault.Is(err, fault.Conflict) {
			t.Errorf("%s: other values give %v", forms[0], err)
		}
		if r, err := s.importBatch(t, ask.IndicatorImport{Items: corrected}, noon); err != nil || r.Added != 20 {
			t.Errorf("%s: got %+v, %v", forms[0], r, err)
		}
	}
}
