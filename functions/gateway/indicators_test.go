package gateway_test

import (
	"net/http"
	"testing"

	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// answerIndicators answers the requests to the function indicators. There is one indicator, 203.0.113.7.
func answerIndicators(t *testing.T, s *site) {
	t.Helper()
	watched := federation.Indicator{
		Site: identity.ID, Type: "ip", Value: "203.0.113.7", Reason: "advisory", TLP: federation.TLPAmber, Until: noon, Created: noon, Updated: noon, Added: noon,
		Sightings: []federation.Sighting{},
	}
	answers(t, s, ask.ListIndicators, func(q federation.IndicatorQuery) (ask.List[federation.Indicator], error) {
		return ask.List[federation.Indicator]{Items: []federation.Indicator{watched}, Total: 1, Skip: q.Skip, Limit: q.Limit}, q.Validate()
	})
	answers(t, s, blocklist.Collection, func(federation.IndicatorQuery) (ask.List[federation.Indicator], error) {
		return ask.List[federation.Indicator]{Items: []federation.Indicator{watched}}, nil
	})
	answers(t, s, ask.AddIndicators, func(n ask.NewIndicators) (ask.IndicatorsAdded, error) {
		return ask.IndicatorsAdded{Added: len(n.Items)}, n.Validate()
	})
	answers(t, s, ask.WithdrawIndicators, func(w ask.WithdrawnIndicators) (ask.IndicatorsWithdrawn, error) {
		return ask.IndicatorsWithdrawn{Withdrawn: len(w.Items)}, w.Validate()
	})
	answers(t, s, ask.ImportIndicators, func(n ask.IndicatorImport) (ask.IndicatorsImported, error) {
		return ask.IndicatorsImported{Values: len(n.Items), Added: len(n.Items), Next: len(n.Items)}, n.Validate()
	})
	answers(t, s, ask.WatchedValues, func(q ask.ValuesQuery) (ask.IndicatorsFound, error) {
		return ask.IndicatorsFound{Items: []federation.Indicator{watched}}, q.Validate()
	})
}

func TestIndicatorWithoutReasonIsRejected(t *testing.T) {
	s := newWholeSite(t)
	for body, want := range map[string]int{
		`{"items":[{"value":"203.0.113.7"}],"reason":"advisory"}`:    http.StatusCreated,
		`{"items":[{"value":"203.0.113.7"}]}`:                        http.StatusUnprocessableEntity,
		`{"items":[{"value":"203.0.113.0/24"}],"reason":"advisory"}`: http.StatusCreated,
		`{"items":[{"value":"0.0.0.0/0"}],"reason":"advisory"}`:      http.StatusUnprocessableEntity,
		`{"items":[{"value":"203.0.113"}],"reason":"advisory"}`:      http.StatusUnprocessableEntity,
		`{"items":[],"reason":"advisory"}`:                           http.StatusUnprocessableEntity,
	} {
		if r := s.do(t, http.MethodPost, "/api/v1/indicators", body); r.status != want {
			t.Errorf("%s: %d %s, want %d", body, r.status, r.body, want)
		}
	}
}
