package notify_test

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// raiseStorm stores n critical alerts of one rule.
func (s *site) raiseStorm(t *testing.T, n int) {
	t.Helper()
	alerts := make([]federation.Alert, n)
	for i := range alerts {
		alerts[i] = federation.SharedAlert{
			OriginSite: "site-b", OriginID: strconv.Itoa(i), RaisedAt: s.now(),
			NewAlert: federation.NewAlert{Title: "noise", Severity: federation.Critical, Source: "ids"},
		}.Received(fmt.Sprint("noise-", i), s.now())
	}
	for some := range slices.Chunk(alerts, 1000) {
		if _, err := s.store.ReceiveAlerts(t.Context(), some, func([]intake.ReceivedAlert) []outboxdb.Outgoing {
			return outboxdb.StoredMessages("site-a", s.now(), some)
		}); err != nil {
			t.Fatal(err)
		}
	}
	s.wakeRelay(t)
}

func TestAlertOfAnotherRulePassesCriticalStorm(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const storm = 700
	r := newReceiver(t)
	r.status.Store(http.StatusServiceUnavailable)
	s := newSite(t, "{tickets: "+tickets+"}", r)
	s.start(t)
	s.awaitConsumer(t)
	s.raiseStorm(t, storm)
	natstest.Eventually(t, "the first message has failed", func() bool { return r.failed.Load() > 0 })
	s.raise(t, federation.Critical, "ransomware")
	natstest.Eventually(t, "all notifications wait", func() bool { return s.state(t, "tickets").Pending == storm+1 })
	r.status.Store(http.StatusOK)
	natstest.Eventually(t, "all notifications arrive", func() bool { return len(r.texts()) == storm+1 })
	if first := r.messages()[1].Texts[:1]; !contains(first, "ransomware") {
		t.Errorf("the next message begins with %v", first)
	}
}

func TestStormHidesNoOlderAlertWithoutOwner(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, `{chat: {kind: slack, url: "URL", group_for: 1s, unowned: {after: 15m}}}`, r)
	s.raise(t, federation.Critical, "forgotten")
	s.raiseStorm(t, 10_001) // more than one search examines
	s.passed.Add(int64(16 * time.Minute))
	s.start(t)
	natstest.Eventually(t, "the chat names the older alert", func() bool {
		return slices.ContainsFunc(r.deliveries(), func(d delivery) bool { return strings.Contains(d.Body, "forgotten") })
	})
}
