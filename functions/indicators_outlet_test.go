package functions_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/indicators"
	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/simtime"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestOtherProductsGetNothingIfAllowListCannotBeRead(t *testing.T) {
	s := startIndicators(t)
	missing := []federation.PolicyFile{{Path: "a.txt", SHA256: strings.Repeat("a", 64)}}
	body, err := federation.Marshal(federation.PolicyBody{Number: 1, Name: "a", Files: missing})
	if err != nil {
		t.Fatal(err)
	}
	e := federation.Entry{ID: "1", Site: "site-a", Kind: federation.EntryPolicy, Body: body, At: time.Now()}
	rules := federation.Policy{Name: "a", AllowLists: []string{"a.txt"}}
	if err := s.stores["site-a"].ApplyPolicy(t.Context(), e, rules, time.Now()); err != nil {
		t.Fatal(err)
	}
	bus := s.clients["site-a"]
	_, list := function.Ask(t.Context(), bus, "site-a", blocklist.Values, blocklist.Query{Type: federation.IP})
	_, taxii := function.Ask(t.Context(), bus, "site-a", blocklist.Collection, federation.IndicatorQuery{})
	for _, err := range []error{list, taxii} {
		if !fault.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "a.txt") {
			t.Errorf("got %v, want an error that names the list", err)
		}
	}
}

// collection returns the indicators that TAXII clients of a site get after a time.
func (s twoSites) collection(site federation.SiteID, after time.Time) []federation.Indicator {
	s.Helper()
	q := federation.IndicatorQuery{After: &after}
	page, err := function.Ask(s.Context(), s.clients[site], site, blocklist.Collection, q)
	if err != nil {
		s.Fatal(err)
	}
	return page.Items
}

func TestPeerConfirmsResolverButNotOwnDomain(t *testing.T) {
	s := startIndicators(t)
	// add returns the STIX IDs at site-b by value, and the values that are valid there.
	add := func(site federation.SiteID, n ask.NewIndicators) (ids map[string]string, valid string) {
		t.Helper()
		n.Items = []ask.IndicatorInput{
			{Value: "8.8.8.8"}, {Type: "domain", Value: "site-a.example"}, {Type: "domain", Value: "both.example"},
		}
		if _, err := function.Ask(t.Context(), s.clients[site], site, ask.AddIndicators, n); err != nil {
			t.Fatal(err)
		}
		var all []federation.Indicator
		natstest.Eventually(t, "site-b has the indicators", func() bool {
			s.exchange()
			all = slices.DeleteFunc(s.collection("site-b", time.UnixMicro(0)),
				func(i federation.Indicator) bool { return i.Reason != n.Reason })
			return len(all) == len(n.Items)
		})
		ids = map[string]string{}
		var values []string
		for _, i := range all {
			if ids[i.Value] = stix.ID(i); !i.Withdrawn {
				values = append(values, i.Value)
			}
		}
		slices.Sort(values)
		return ids, strings.Join(values, " ")
	}
	before, valid := add("site-a", ask.NewIndicators{Reason: "added"})
	if valid != "site-a.example" {
		t.Errorf("unconfirmed: %s", valid)
	}
	after, valid := add("site-a", ask.NewIndicators{Reason: "confirmed", Confirm: true})
	if valid != "8.8.8.8 site-a.example" {
		t.Errorf("confirmed by the peer: %s", valid)
	}
	if before["8.8.8.8"] == after["8.8.8.8"] || before["site-a.example"] != after["site-a.example"] {
		t.Errorf("only the revoked ID must change: %v, %v", before, after)
	}
	if _, valid = add("site-a", ask.NewIndicators{Reason: "undone", Unconfirm: true}); valid != "site-a.example" {
		t.Errorf("after the end of the confirmation: %s", valid)
	}
	_, valid = add("site-b", ask.NewIndicators{Reason: "here", Confirm: true})
	if valid != "8.8.8.8 both.example site-a.example" {
		t.Errorf("confirmed by the site: %s", valid)
	}
	for _, i := range s.list("site-b") {
		if i.LeftOut != "" {
			t.Errorf("%s of %s is shown as left out", i.Value, i.Site)
		}
	}
}

func TestRiskyIndicatorFromBeforeStartIsRevokedAsChange(t *testing.T) {
	simtime.Run(t, func(t *testing.T) {
		earlier := time.Now().Add(-time.Hour)
		old := []federation.Indicator{{Type: "ip", Value: "32.0.0.0/3", Until: time.Now().Add(time.Hour)}}
		st := storetest.Open(t)
		if _, err := st.AddIndicators(t.Context(), "site-a", old, earlier); err != nil {
			t.Fatal(err)
		}
		bus := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "indicators")
		natstest.Run(t, bus, indicators.New(indicators.Config{}, st, bus, slog.New(slog.DiscardHandler), time.Now))
		s := twoSites{T: t, clients: map[federation.SiteID]*function.Bus{"site-a": bus}}
		natstest.Eventually(t, "a client that reads changes gets a newer, revoked version", func() bool {
			got := s.collection("site-a", earlier.Add(time.Minute))
			return len(got) == 1 && got[0].Withdrawn && got[0].Updated.After(earlier)
		})
	})
}

func TestUnconfirmedValuesAreNamed(t *testing.T) {
	ctx, bus := t.Context(), startIndicators(t).clients["site-a"]
	added, err := function.Ask(ctx, bus, "site-a", ask.AddIndicators, ask.NewIndicators{
		Items: []ask.IndicatorInput{{Value: "8.8.8.8"}, {Value: "10.1.2.3"}, {Value: "45.0.0.77/3"}, {Value: address}}, Reason: "typo",
	})
	notes := strings.Join(blocklist.Notes(added.LeftOut, ""), "\n")
	if err != nil || strings.Count(notes, "not in block lists: ") != 3 {
		t.Errorf("got %v and the notes\n%s", err, notes)
	}
	if report, err := function.Ask(ctx, bus, "site-a", blocklist.Awaiting, ask.None{}); err != nil || report.Unconfirmed() != 3 {
		t.Errorf("got %+v, %v, want three values that await a confirmation", report, err)
	}
}
