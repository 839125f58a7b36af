package logsync

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// DeriveAgain corrects the data that an older version has derived from the site log, such as the state of cases. It
// handles the policy in force and one batch of entries, and returns the number of these entries. Call it until this
// number is 0. It causes no events.
func (s Tables) DeriveAgain(ctx context.Context, own federation.SiteID, at time.Time) (n int, err error) {
	const doing = "deriving data from the site log again"
	isOutdated, err := policydb.IsOutdated(ctx, s.db.Reader)
	if err == nil && isOutdated {
		err = s.db.Piped(ctx, doing, func(ctx context.Context, p *sqldb.Pipe) error {
			return policydb.DeriveAgain(ctx, p, at)
		})
	}
	if err == nil {
		isOutdated, err = logdb.HasOutdated(ctx, s.db.Reader)
	}
	if err != nil || !isOutdated {
		return 0, sqldb.Failed(doing, err)
	}
	err = s.db.Write(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			entries, err := logdb.LockOutdated(ctx, tx)
			if n = len(entries); err != nil || n == 0 {
				return err
			}
			if err := indicatordb.DeriveAgain(ctx, tx, head, own, entries, at); err != nil {
				return err
			}
			if err := casedb.DeriveAgain(ctx, tx, head, own, entries, at); err != nil {
				return err
			}
			return logdb.DeriveAgain(ctx, tx, entries)
		})
	})
	return n, err
}
