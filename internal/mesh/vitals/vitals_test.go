package vitals

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestSchedulesCountAsStoppedIfLastTickIsOld(t *testing.T) {
	bus := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "test")
	js := bus.JetStream()
	if p := Schedules(t.Context(), js, "site-a"); p != nil {
		t.Errorf("a site without schedules: %v", p)
	}
	if _, err := js.CreateStream(t.Context(), stream.Ticks("site-a")); err != nil {
		t.Fatal(err)
	}
	if _, err := js.Publish(t.Context(), strings.Replace(subject.Ticks("site-a")[1], ">", "x", 1), nil); err != nil {
		t.Fatal(err)
	}
	if p := Schedules(t.Context(), js, "site-a"); p != nil {
		t.Errorf("right after a tick: %v", p)
	}
	if p := schedules(t.Context(), js, "site-a", 0); p == nil || !strings.HasPrefix(p.Cause, "no schedule has run for ") {
		t.Errorf("long after a tick: %v", p)
	}
}

func TestHeartbeatCountsAsMissingAfterFourIntervals(t *testing.T) {
	noon := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	own := federation.Site{LastHeartbeatAt: &noon}
	if p := Heartbeat(own, 15*time.Second, noon.Add(time.Minute)); p != nil {
		t.Errorf("after a minute: %v", p)
	}
	p := Heartbeat(own, 15*time.Second, noon.Add(61*time.Second))
	if p == nil || p.Cause != "the last heartbeat was stored 1m1s ago, and one is due every 15s" {
		t.Errorf("after 61 s: %v", p)
	}
	if p := Heartbeat(federation.Site{}, 15*time.Second, noon); p != nil {
		t.Errorf("before the first heartbeat: %v", p)
	}
}

func TestServerWithoutRepeatingSchedulesIsTooOld(t *testing.T) {
	for version, want := range map[string]bool{"2.9.10": true, "2.12.4": true, "2.14.0-RC.1": false, "3.0.0": false, "": false} {
		if got := ServerVersion(version); (got != nil) != want {
			t.Errorf("version %q has the problem %v, want one: %t", version, got, want)
		}
	}
}
