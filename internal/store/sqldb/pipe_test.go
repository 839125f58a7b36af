package sqldb_test

import (
	"context"
	"errors"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
)

func TestPipeOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		pipeCommitsAllOrNothing,
		lookupAloneAvoidsTableScans,
	)
}

// A transaction that is sent in several messages is committed as a whole or not at all. After a failed one, its
// connection can be used again.
func pipeCommitsAllOrNothing(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	errAbort := errors.New("abort")
	note := func(id string, then func(context.Context, *sqldb.Pipe) error) error {
		return dbtest.DB(s).Piped(t.Context(), "noting "+id, func(ctx context.Context, p *sqldb.Pipe) error {
			head := sqldb.LockAudit(p)
			if _, err := p.Flush(ctx); err != nil {
				return err
			}
			if err := sqldb.AppendRecords(p, *head, []access.Entry{dbtest.AuditEntry(id)}); err != nil {
				return err
			}
			return then(ctx, p)
		})
	}
	fine := func(context.Context, *sqldb.Pipe) error { return nil }
	for range 3 * store.DefaultLimits.MaxOpen { // more often than the pool has connections
		if err := note("rolled back", func(context.Context, *sqldb.Pipe) error { return errAbort }); !errors.Is(err,
			errAbort) {
			t.Fatalf("error before the statements are sent: %v", err)
		}
		if err := note("rolled back", func(ctx context.Context, p *sqldb.Pipe) error {
			_, err := p.Flush(ctx)
			return errors.Join(err, errAbort)
		}); !errors.Is(err, errAbort) {
			t.Fatalf("error after the statements were sent: %v", err)
		}
		if err := note("rolled back", func(ctx context.Context, p *sqldb.Pipe) error {
			tx, err := p.Flush(ctx)
			if err == nil {
				_, err = tx.ExecContext(ctx, "INSERT INTO audit_head (one, seq, hash) VALUES (1, 0, '')")
			}
			return err
		}); err == nil {
			t.Fatal("no error after a failed statement")
		}
		if err := note("rolled back", func(ctx context.Context, p *sqldb.Pipe) error {
			ended, end := context.WithCancel(ctx)
			end()
			_, err := p.Flush(ended)
			return err
		}); dbtest.DB(s).Dialect.SupportsPipelining && !errors.Is(err, context.Canceled) {
			t.Fatalf("after a cancelled context: %v", err)
		}
	}
	if err := note("rolled back", func(ctx context.Context, p *sqldb.Pipe) error {
		tx, err := p.Flush(ctx)
		if err == nil {
			_, _ = tx.ExecContext(ctx, "SELECT nothing") // ignores the error
		}
		return err
	}); dbtest.DB(s).Dialect.SupportsPipelining && err == nil {
		t.Error("no error although the transaction was not committed")
	}
	if dbtest.DB(s).Dialect.SupportsPipelining {
		dbtest.Equal(t, "records", len(dbtest.Must(s.Audit(t.Context(), 0, 10))(t)), 0)
	}
	if err := note("committed", fine); err != nil {
		t.Fatal(err)
	}
	if err := dbtest.DB(s).Piped(t.Context(), "doing nothing", fine); err != nil {
		t.Errorf("an empty pipe: %v", err)
	}
	dbtest.Equal(t, "the newest record", dbtest.Must(s.Audit(t.Context(), 0, 1))(t)[0].ID, "committed")
	if v := dbtest.Must(s.VerifyAudit(t.Context(), nil))(t); v.Broken != nil {
		t.Errorf("the chain is broken: %+v", v.Broken)
	}
}

func lookupAloneAvoidsTableScans(t *testing.T, f dbtest.Fixture) {
	db := dbtest.DB(f.Migrated(t))
	if !db.Dialect.SupportsPipelining {
		t.Skip("SQLite plans each query when it runs")
	}
	var got []string
	settings := sqldb.Statement{
		Query: "SELECT current_setting('enable_seqscan') || ' ' || current_setting('plan_cache_mode')",
		Row:   sqldb.AppendTo(&got),
	}
	err := db.ReadPiped(t.Context(), "reading settings", func(p *sqldb.Pipe) {
		p.AddLookup(settings)
		p.Add(settings)
	})
	if err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "settings during and after the lookup", got, []string{"off force_generic_plan", "on auto"})
}
