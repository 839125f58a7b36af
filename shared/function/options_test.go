package function_test

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/function"
)

func TestStartWarnsAboutIgnoredOptions(t *testing.T) {
	s := natstest.Start(t, site)
	on := func(opts ...function.Option) function.Trigger {
		return function.On("numbers", func(context.Context, number) error { return nil }, opts...)
	}
	every := func(opts ...function.Option) function.Trigger {
		return function.Every(time.Hour, func(context.Context) error { return nil }, opts...)
	}
	for _, c := range []struct {
		name    string
		trigger function.Trigger
		ignored string // as the log shows it
	}{
		{"On without ignored options", on(function.Timeout(time.Second), function.CancelOnStop()), ""},
		{"On with Lingering alone", on(function.Lingering(time.Second)), "[Lingering]"},
		{"On with Lingering and Coalesced", on(function.Lingering(time.Second), function.Coalesced()), ""},
		{"Every with options of other triggers", every(function.Attempts(3), function.Parallel(2), function.Named("hourly")),
			`"[Attempts Parallel]"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			var log lines
			fn := function.Function{Name: "options", Triggers: []function.Trigger{c.trigger}}
			r, err := function.Start(fn, natstest.Bus(t, s, site, fn.Name), function.NewMetrics(prometheus.NewRegistry()),
				slog.New(slog.NewTextHandler(&log, nil)))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { stop(t, r) })
			warnings, right := log.count("trigger ignores options"), log.count("options="+c.ignored)
			if c.ignored == "" && warnings != 0 || c.ignored != "" && (warnings != 1 || right != 1) {
				t.Errorf("want a warning about %q, got the log %s", c.ignored, log.text.String())
			}
		})
	}
}
