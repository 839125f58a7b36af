package invoke

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/metric"
)

const metricPrefix = "aurora_own_function_"

// metrics reads the numbers from the database, because any replica may have made the calls.
func (v invoker) metrics() prometheus.Collector {
	gauge := func(name, help string) metric.Figure {
		return metric.Figure{Name: metricPrefix + name, Help: help, Labels: []string{"name"}}
	}
	counter := func(name, help string) metric.Figure {
		f := gauge(name, help)
		f.Counter = true
		return f
	}
	return metric.Read(v.putMetrics,
		gauge("ok", "1 if an own function does its work. 0 if it has no replica, its last call has failed, or it is behind."),
		gauge("replicas", "Replicas of an own function that answer the discovery."),
		gauge("waiting", "Events that wait for an own function."),
		gauge("waiting_seconds", "Age of the oldest event that waits for an own function, without replays."),
		counter("calls_total", "Calls of an own function."),
		counter("call_seconds_total", "Total time of the calls of an own function."),
		counter("errors_total", "Failed calls of an own function."),
		counter("dead_letters_total", "Events for an own function that have become dead letters."),
		counter("expired_total", "Events that have waited too long for an own function."),
		counter("withheld_total", "Events that an own function was not allowed to see."),
	)
}

func (v invoker) putMetrics(ctx context.Context, put metric.Put) error {
	all, err := v.statuses(ctx, "")
	if err != nil {
		return err
	}
	for _, s := range all {
		values := map[string]float64{
			"ok": 0, "replicas": float64(s.Replicas), "waiting": float64(s.Waiting), "waiting_seconds": 0,
			"calls_total": float64(s.Calls), "errors_total": float64(s.Errors), "expired_total": float64(s.Expired),
			"dead_letters_total": float64(s.DeadLetters), "withheld_total": float64(s.Withheld),
			"call_seconds_total": s.CallSeconds,
		}
		if s.State == federation.FunctionOK {
			values["ok"] = 1
		}
		if s.WaitingSince != nil {
			values["waiting_seconds"] = max(v.now().Sub(*s.WaitingSince), 0).Seconds()
		}
		for name, value := range values {
			put(metricPrefix+name, value, s.Name)
		}
	}
	return nil
}
