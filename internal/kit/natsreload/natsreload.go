// Package natsreload repeats work that has failed because a NATS server was reloading its configuration.
//
// A hub reloads for each join. Until it has checked all its connections again, the API of JetStream has no responder.
package natsreload

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

// Retry calls work, and repeats it up to twice if one of its requests had no responder. It returns the last error.
func Retry(ctx context.Context, work func(context.Context) error) error {
	err := work(ctx)
	for _, pause := range []time.Duration{100 * time.Millisecond, time.Second} {
		if !errors.Is(err, nats.ErrNoResponders) || backoff.Sleep(ctx, pause) != nil {
			break
		}
		err = work(ctx)
	}
	return err
}
