package backoff

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"
)

// RetryDatabase repeats the first use of a database after a timeout, for up to a minute. PostgreSQL is slow to accept
// connections while all functions of a site start on its machine.
func RetryDatabase(ctx context.Context, log *slog.Logger, use func(context.Context) error) error {
	for began := time.Now(); ; {
		err := use(ctx)
		network, ok := errors.AsType[net.Error](err)
		if !ok || !network.Timeout() || time.Since(began) > time.Minute || Sleep(ctx, time.Second) != nil {
			return err
		}
		log.WarnContext(ctx, "database timed out, retrying", "error", err)
	}
}
