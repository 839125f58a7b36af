package notify

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestClockThatJumpsDuringAttemptLeavesNoPauseAfterCorrection(t *testing.T) {
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer receiver.Close()
	st, log := storetest.Open(t), slog.New(slog.DiscardHandler)
	n := notify{store: tablesOf(st), bus: natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "notify"), log: log}
	n.recovery = recovery.New(st, n.bus, log, time.Now)
	for correctReadings := range 8 {
		to, readings := &target.Target{Name: fmt.Sprint("hook-", correctReadings), Kind: target.JSON, URL: receiver.URL}, 0
		jumping := func() time.Time {
			if readings++; readings > correctReadings {
				return time.Now().Add(2 * time.Hour)
			}
			return time.Now()
		}
		for i, clock := range []func() time.Time{jumping, time.Now} {
			n.now = clock
			one := federation.Notification{Target: to.Name, About: fmt.Sprint(i), At: time.Now(), Body: []byte("{}")}
			if err := st.AddNotifications(t.Context(), []federation.Notification{one}); err != nil {
				t.Fatal(err)
			}
			if _, err := n.sendTo(t.Context(), &target.File{}, to); err != nil {
				t.Fatal(err)
			}
		}
		if states, err := st.NotificationTargets(t.Context(), []string{to.Name}); err != nil || states[0].Sent != 2 {
			t.Errorf("with a jump after %d readings: %+v, %v", correctReadings, states, err)
		}
	}
}
