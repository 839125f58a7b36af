package backlog

import (
	"context"
	"time"
)

// signedInterval is the time between two checks of the signed alerts. Each check reads their whole table.
const signedInterval = 5 * time.Minute

// limitSigned applies the limits of the backlog to the signed alerts that this site stores for absent origins.
func (b backlog) limitSigned(ctx context.Context) error {
	at, err := b.clock.Read(ctx)
	if err != nil {
		return err
	}
	var before time.Time
	if b.limit.Age > 0 && at.IsTrusted() {
		before = at.Cutoff(b.limit.Age)
	}
	n, err := b.store.LimitSigned(ctx, b.limit, before)
	if n > 0 {
		b.log.InfoContext(ctx, "deleted signed alerts of peers beyond the limits of the backlog", "alerts", n)
	}
	return err
}
