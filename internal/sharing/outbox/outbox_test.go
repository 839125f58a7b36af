package outbox_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/sharing/outbox"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
)

func TestFailedWakeUpIsLoggedAsWarning(t *testing.T) {
	log := &strings.Builder{}
	bus := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "alertsink")
	bus.Conn().Close()
	outbox.Wake(t.Context(), bus, slog.New(slog.NewTextHandler(log, nil)))
	if !strings.Contains(log.String(), `level=WARN msg="waking alertrelay failed, publishing later" error="nats: connection closed"`) {
		t.Errorf("the log says %q", log)
	}
}
