package functions_test

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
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
