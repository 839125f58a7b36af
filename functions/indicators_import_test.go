package functions_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// addresses returns n different IP addresses.
func addresses(n int) (items []ask.IndicatorInput) {
	for i := range n {
		items = append(items, ask.IndicatorInput{Value: fmt.Sprintf("203.0.113.%d", i+1)})
	}
	return items
}

func (s twoSites) importList(n ask.IndicatorImport) (ask.IndicatorsImported, error) {
	n.List = "blocked"
	return function.Ask(s.Context(), s.clients["site-a"], "site-a", ask.ImportIndicators, n)
}

func TestImportAppliesOnlyTheDifference(t *testing.T) {
	s := startIndicators(t)
	if err := s.add("site-a", ask.NewIndicators{}); err != nil { // a person adds the seventh address
		t.Fatal(err)
	}
	end := time.Now().Add(time.Hour)
	changed := addresses(20)
	changed[0].Reason, changed[1].TLP, changed[2].Until = "scanner", federation.TLPGreen, &end
	for _, step := range []struct {
		name             string
		request          ask.IndicatorImport
		code             fault.Code
		added, withdrawn int
		active           int
	}{
		{"first", ask.IndicatorImport{Items: addresses(20)}, "", 19, 0, 20},
		{"same, with a value twice", ask.IndicatorImport{
			Items: append(addresses(20), ask.IndicatorInput{Value: "203[.]0[.]113[.]1"}),
		}, "", 0, 0, 20},
		{"other reason, label and end", ask.IndicatorImport{Items: changed}, "", 3, 0, 20},
		{"most are missing", ask.IndicatorImport{Items: changed[:3]}, fault.Conflict, 0, 0, 20},
		{"end in the past", ask.IndicatorImport{Items: addresses(21), Until: new(end.Add(-2 * time.Hour))},
			fault.Invalid, 0, 0, 20},
		{"confirmed", ask.IndicatorImport{Items: changed[:3], Confirm: true}, "", 0, 16, 4},
		{"most of a short list are missing", ask.IndicatorImport{Items: changed[:1]}, "", 0, 2, 2},
	} {
		got, err := s.importList(step.request)
		if step.code == "" && err != nil || step.code != "" && !fault.Is(err, step.code) {
			t.Errorf("%s: got the error %v, want %q", step.name, err, step.code)
		}
		active := len(s.list("site-a"))
		if got.Added != step.added || got.Withdrawn != step.withdrawn || got.More || active != step.active {
			t.Errorf("%s: got %+v and %d active indicators", step.name, got, active)
		}
	}
}

func TestImportOfInvalidOrMissingFileChangesNothing(t *testing.T) {
	s := startIndicators(t)
	file, err := filetransfer.Write(t.Context(), s.clients["site-a"],
		strings.NewReader(`{"value":"203.0.113.1"}`+"\n"+`{"value":"203.0.113.2","tlp":"pink"}`))
	if err != nil {
		t.Fatal(err)
	}
	for sum, field := range map[string]string{file.SHA256: "line 2: tlp", strings.Repeat("0", 64): "sha256"} {
		_, err := s.importList(ask.IndicatorImport{SHA256: sum})
		if !fault.Is(err, fault.Invalid) || fault.Of(err).Fields[0].Name != field {
			t.Errorf("got %v, want an invalid field %q", err, field)
		}
	}
	if all := s.list("site-a"); len(all) > 0 {
		t.Errorf("added %+v", all)
	}
}

func TestLargeRangeLeavesBlockListsOfAllSitesAndIsNamedWhole(t *testing.T) {
	s := startIndicators(t)
	items := make([]ask.IndicatorInput, 30)
	for _, isMarked := range []bool{false, true} { // version 0.5.0 has marked nothing
		for i := range items {
			items[i] = ask.IndicatorInput{Value: fmt.Sprintf("52.%d.0.0/14", 4*i), InLargeRange: isMarked}
		}
		if _, err := s.importList(ask.IndicatorImport{List: "feed", Items: items, Private: true}); err != nil {
			t.Fatal(err)
		}
		s.exchange()
	}
	for _, site := range []federation.SiteID{"site-a", "site-b"} {
		natstest.Eventually(t, string(site)+" names all networks of the range", func() bool {
			s.exchange()
			report, err := function.Ask(t.Context(), s.clients[site], site, blocklist.Awaiting, ask.None{})
			if err != nil {
				t.Fatal(err)
			}
			return len(report) == 1 && report[0].Risk == federation.RiskLargeNetwork && len(report[0].Values) == len(items)
		})
	}
}
