package invoke

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/owncall"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/sharing/outbox"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const saveTimeout = 15 * time.Second

// changesAlerts reports whether a result needs the function alertintake.
func changesAlerts(a functiondb.Attempt) bool {
	return a.Result.Triages() || a.Result.Note != "" || len(a.Result.Alerts) > 0
}

// saveAll stores the attempts of one function. While the database or NATS is unavailable, it keeps trying until ctx
// ends, so that the function is not called again.
func (v invoker) saveAll(ctx context.Context, attempts []functiondb.Attempt) {
	for _, a := range attempts {
		if changesAlerts(a) {
			v.saveBatch(ctx, []functiondb.Attempt{a})
		}
	}
	if plain := slices.DeleteFunc(slices.Clone(attempts), changesAlerts); len(plain) > 0 {
		v.saveBatch(ctx, plain)
	}
}

// saveBatch stores attempts together. If that fails for another reason than an outage, it finds the result that is the
// cause, and stores its call as failed.
func (v invoker) saveBatch(ctx context.Context, attempts []functiondb.Attempt) {
	name := attempts[0].Call.Function
	for tries := 1; ctx.Err() == nil; tries++ {
		err := v.saveOnce(ctx, attempts)
		isOutage := fault.Is(err, fault.Unavailable) || fault.Is(err, fault.Timeout) || ctx.Err() != nil
		switch {
		case err == nil || fault.Is(err, fault.NotFound): // the function was removed
			return
		case isOutage || tries < 3: // a deadlock does not repeat
		case len(attempts) > 1:
			for i := range attempts {
				v.saveBatch(ctx, attempts[i:i+1])
			}
			return
		case attempts[0].State == federation.CallSucceeded:
			v.log.WarnContext(ctx, "failed to store a result", "name", name, "call", attempts[0].Call.ID, "error", err)
			attempts = []functiondb.Attempt{failed(attempts[0], fmt.Errorf("storing the result: %s", fault.Of(err).Message))}
			continue
		}
		if tries == 3 {
			v.log.WarnContext(ctx, "failed to store results, retrying", "name", name, "error", err)
		}
		_ = backoff.Sleep(ctx, min(time.Duration(tries)*100*time.Millisecond, 2*time.Second))
	}
}

func (v invoker) saveOnce(ctx context.Context, attempts []functiondb.Attempt) error {
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	if changesAlerts(attempts[0]) {
		_, err := function.Ask(ctx, v.bus, v.site, owncall.ApplyResult, attempts[0])
		return err
	}
	for _, a := range attempts {
		if a.State == federation.CallFailed && !a.IsDemand() {
			if err := v.deadLetter(ctx, a); err != nil {
				return err
			}
		}
	}
	if err := v.store.SaveAttempts(ctx, v.site, attempts, v.now()); err != nil {
		return err
	}
	outbox.Wake(ctx, v.bus, v.log)
	return nil
}
