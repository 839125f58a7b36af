package functions_test

import (
	"log/slog"
	"testing"
	"time"
	"uuid"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/policy"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// policySite is a site that runs policy.
type policySite struct {
	*testing.T
	store *store.Store
	bus   *function.Bus
}

func startPolicy(t *testing.T) policySite {
	t.Helper()
	t.Parallel()
	st, server := storetest.Open(t), natstest.Start(t, own)
	bus := natstest.Bus(t, server, own, "policy")
	natstest.Run(t, bus, policy.New(policy.Config{Gate: federation.Gate{MinSeverity: federation.High}}, st, bus, prometheus.NewRegistry(), slog.New(slog.DiscardHandler), time.Now))
	return policySite{t, st, natstest.Bus(t, server, own, "test")}
}

func (s policySite) client() *function.Bus { return s.bus }

// raise stores an open alert about a host.
func (s policySite) raise(host string) federation.Alert {
	s.Helper()
	n := federation.NewAlert{Title: "port scan", Severity: federation.High, Source: "ids", AffectedAssets: []string{host}}
	a, _, err := s.store.RaiseAlert(s.Context(), n.Alert(uuid.NewV7().String(), time.Now()), nil)
	if err != nil {
		s.Fatal(err)
	}
	return a
}

func (s policySite) isMuted(a federation.Alert) bool {
	s.Helper()
	now, err := s.store.Alert(s.Context(), a.ID)
	if err != nil {
		s.Fatal(err)
	}
	return now.IsMuted()
}

func TestRuleHidesOpenAlertsUntilItIsDeleted(t *testing.T) {
	s := startPolicy(t)
	noise, incident := s.raise("scan-02"), s.raise("ws-1")
	preview, err := request(s, ask.PreviewMuteRule, ask.MutePattern{Rule: federation.NewMuteRule{Asset: "scan-02"}})
	if err != nil || preview.Open != 1 || preview.Examples[0].ID != noise.ID {
		t.Errorf("preview: got %+v, %v", preview, err)
	}
	rule, err := request(s, ask.AddMuteRule, federation.NewMuteRule{
		Asset: " scan-02 ", Reason: "weekly scan", Until: time.Now().Add(time.Hour),
	})
	if err != nil || rule.Hidden != 1 || rule.Asset != "scan-02" {
		t.Fatalf("got %+v, %v", rule, err)
	}
	if !s.isMuted(noise) || s.isMuted(incident) {
		t.Error("the rule does not hide exactly the alert that matches")
	}
	if list, err := request(s, ask.MuteRules, ask.None{}); err != nil || len(list.Items) != 1 || list.Items[0].ID != rule.ID {
		t.Errorf("list: got %+v, %v", list, err)
	}
	if _, err := request(s, ask.DeleteMuteRule, ask.MuteRuleID{ID: rule.ID}); err != nil || s.isMuted(noise) {
		t.Errorf("the alert is muted after its rule was deleted: %v", err)
	}
	if _, err := request(s, ask.DeleteMuteRule, ask.MuteRuleID{ID: "x"}); !fault.Is(err, fault.NotFound) {
		t.Errorf("deleting an unknown rule: got %v", err)
	}
}

func TestRuleWithoutReasonOrWithLateEndIsRejected(t *testing.T) {
	s := startPolicy(t)
	for field, n := range map[string]federation.NewMuteRule{
		"reason": {Asset: "scan-02", Until: time.Now().Add(time.Hour)},
		"until":  {Asset: "scan-02", Reason: "scan", Until: time.Now().AddDate(0, 0, 100)},
	} {
		_, err := request(s, ask.AddMuteRule, n)
		if fields := fault.Of(err).Fields; !fault.Is(err, fault.Invalid) || len(fields) != 1 || fields[0].Name != field {
			t.Errorf("%s: got %v", field, err)
		}
	}
}

func TestScheduleAppliesRuleAfterInterruption(t *testing.T) {
	natstest.Long(t)
	s := startPolicy(t)
	noise := s.raise("scan-02")
	// The function was killed after it had stored the rule.
	rule := federation.NewMuteRule{Asset: "scan-02", Reason: "scan", Until: time.Now().Add(time.Hour)}
	if _, err := s.store.AddMuteRule(t.Context(), uuid.New().String(), rule, time.Now()); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the rule to hide the open alert", func() bool { return s.isMuted(noise) })
}
