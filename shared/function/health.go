package function

import (
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
)

// Health is the state of one replica of a function. Every function returns it at its endpoint "health".
type Health struct {
	Name     string          `json:"name"`
	Version  string          `json:"version"`
	Checks   []CheckResult   `json:"checks"`
	Triggers []TriggerHealth `json:"triggers"`
}

// CheckResult is the result of one [Check]. Error is empty if the check succeeded.
type CheckResult struct {
	Part  string `json:"part"`
	Error string `json:"error,omitempty"`
}

// TriggerHealth is the state of one trigger and its counts since the replica started.
type TriggerHealth struct {
	Name      string     `json:"name"`
	Kind      string     `json:"kind"`   // reply, on, consume, every or http
	Detail    string     `json:"detail"` // the subject, consumer, interval or address
	Calls     uint64     `json:"calls"`
	Errors    uint64     `json:"errors"`
	LastError string     `json:"last_error,omitempty"`
	LastAt    *time.Time `json:"last_at,omitempty"`
	InFlight  int        `json:"in_flight"`
	// Trouble is the reason why the trigger does not work at the moment, or "".
	Trouble string `json:"trouble,omitempty"`
	// KeepsFailing is set if calls fail again and again. Rejected input is no failure.
	KeepsFailing bool `json:"keeps_failing,omitempty"`
	// Sources maps each source of a [Consume] that fails at the moment to its error. The trigger itself works, because it
	// still pulls from the other sources.
	Sources map[string]string `json:"sources,omitempty"`
}

// HealthEndpoint returns the endpoint at which a function reports its health.
func HealthEndpoint(function string) ask.Endpoint[struct{}, Health] {
	return ask.Endpoint[struct{}, Health]{
		Function: function, Name: "health", Doc: "health of this replica: its checks and triggers",
	}
}

// checkTimeout limits one check. A health response must arrive within the timeout of a probe, which is one second.
const checkTimeout = 800 * time.Millisecond

func (r *Running) health(ctx context.Context, _ struct{}) (Health, error) {
	h := Health{Name: r.fn.Name, Version: r.bus.site.Version, Checks: []CheckResult{}, Triggers: []TriggerHealth{}}
	isOutage := false
	for _, c := range r.fn.Checks {
		result := CheckResult{Part: c.Part}
		if err := c.run(ctx); err != nil {
			result.Error, isOutage = err.Error(), true
		}
		h.Checks = append(h.Checks, result)
	}
	for _, m := range r.meters {
		if isOutage { // the failures must not outlast their cause
			m.mu.Lock()
			m.failures = failures{}
			m.mu.Unlock()
		}
		h.Triggers = append(h.Triggers, m.health())
	}
	return h, nil
}

// run runs the check with a timeout.
func (c Check) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	return c.Run(ctx)
}

// check returns the error of the first failing check of the function, or nil.
func (r *Running) check(ctx context.Context) error {
	for _, c := range r.fn.Checks {
		if err := c.run(ctx); err != nil {
			return fmt.Errorf("%s: %w", c.Part, err)
		}
	}
	return nil
}
