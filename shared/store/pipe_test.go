package store

import (
	"context"
	"errors"
	"testing"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// A transaction that is sent in several messages is committed as a whole or not at all. After a failed one, its
// connection can be used again.
func pipeCommitsAllOrNothing(t *testing.T, f fixture) {
	s := f.migrated(t)
	errAbort := errors.New("abort")
	note := func(id string, then func(context.Context, *pipe) error) error {
		return s.db.piped(t.Context(), "noting "+id, func(ctx context.Context, p *pipe) error {
			head := lockAudit(p)
			if _, err := p.flush(ctx); err != nil {
				return err
			}
			if err := appendRecords(p, *head, []access.Entry{entry(id)}); err != nil {
				return err
			}
			return then(ctx, p)
		})
	}
	fine := func(context.Context, *pipe) error { return nil }
	for range 3 * DefaultLimits.MaxOpen { // more often than the pool has connections
		if err := note("rolled back", func(context.Context, *pipe) error { return errAbort }); !errors.Is(err, errAbort) {
			t.Fatalf("error before the statements are sent: %v", err)
		}
		if err := note("rolled back", func(ctx context.Context, p *pipe) error {
			_, err := p.flush(ctx)
			return errors.Join(err, errAbort)
		}); !errors.Is(err, errAbort) {
			t.Fatalf("error after the statements were sent: %v", err)
		}
		if err := note("rolled back", func(ctx context.Context, p *pipe) error {
			tx, err := p.flush(ctx)
			if err == nil {
				_, err = tx.ExecContext(ctx, "INSERT INTO audit_head (one, seq, hash) VALUES (1, 0, '')")
			}
			return err
		}); err == nil {
			t.Fatal("no error after a failed statement")
		}
		if err := note("rolled back", func(ctx context.Context, p *pipe) error {
			ended, end := context.WithCancel(ctx)
			end()
			_, err := p.flush(ended)
			return err
		}); s.db.dialect.supportsPipelining && !errors.Is(err, context.Canceled) {
			t.Fatalf("after a cancelled context: %v", err)
		}
	}
	if err := note("rolled back", func(ctx context.Context, p *pipe) error {
		tx, err := p.flush(ctx)
		if err == nil {
			_, _ = tx.ExecContext(ctx, "SELECT nothing") // ignores the error
		}
		return err
	}); s.db.dialect.supportsPipelining && err == nil {
		t.Error("no error although the transaction was not committed")
	}
	if s.db.dialect.supportsPipelining {
		equal(t, "records", len(must(s.Audit(t.Context(), 0, 10))(t)), 0)
	}
	if err := note("committed", fine); err != nil {
		t.Fatal(err)
	}
	if err := s.db.piped(t.Context(), "doing nothing", fine); err != nil {
		t.Errorf("an empty pipe: %v", err)
	}
	equal(t, "the newest record", must(s.Audit(t.Context(), 0, 1))(t)[0].ID, "committed")
	if v := must(s.VerifyAudit(t.Context(), nil))(t); v.Broken != nil {
		t.Errorf("the chain is broken: %+v", v.Broken)
	}
}

// A new gate applies to all alerts that any replica raises afterwards.
func newGateAppliesImmediately(t *testing.T, f fixture) {
	stores := f.replicas(t, 2)
	for i, least := range []federation.Severity{federation.Critical, federation.Low, federation.High} {
		must(stores[0].SetGate(t.Context(), "site-b", federation.Outbound, federation.GateSetting{MinSeverity: least}, after(0)))(t)
		raised := raise(t, stores[1], NewRecord{Record: federation.Record{Alert: alertOf(t, string(least), t0)}, Share: func(g federation.Gates, _ federation.Alert) ([]Outgoing, error) {
			return []Outgoing{{MsgID: string(g.For("site-b").MinSeverity)}}, nil
		}})
		equal(t, "the gate", raised.Gates.For("site-b").MinSeverity, least)
		equal(t, "messages", messages(t, stores[1])[2*i], string(least)) // an event follows each
	}
}
