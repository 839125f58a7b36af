package upkeep

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/mutedb"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// ImportRestriction stores a change that was read from JetStream or from a replaced database, and applies it if the
// database lacked it. It reports whether it has applied it.
func (s Tables) ImportRestriction(ctx context.Context, own federation.SiteID, r restrictiondb.Restriction,
	at time.Time) (isApplied bool, err error) {
	doing := "applying the restriction " + r.Key
	if writesLog(r) {
		err = s.db.Write(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
			return restrictiondb.Import(ctx, tx, r, func() error {
				isApplied = true
				return applyToLog(ctx, tx, own, r, at)
			})
		})
		return isApplied, err
	}
	err = s.db.Piped(ctx, doing, func(ctx context.Context, p *sqldb.Pipe) error {
		tx, err := p.Flush(ctx)
		if err != nil {
			return err
		}
		return restrictiondb.Import(ctx, tx, r, func() error {
			isApplied = true
			return applyRestriction(ctx, tx, p, r, at)
		})
	})
	return isApplied, err
}

// writesLog reports whether a restriction can add entries to the site log, which needs a transaction without a pipe.
func writesLog(r restrictiondb.Restriction) bool {
	kind, _, _ := strings.Cut(r.Key, "/")
	return slices.Contains([]string{
		restrictiondb.KeyPerson, restrictiondb.KeyErasure, restrictiondb.KeyIndicators, restrictiondb.KeyPublished,
	}, kind+"/")
}

// applyToLog is [applyRestriction] for a restriction for which [writesLog] is true.
func applyToLog(ctx context.Context, tx bun.Tx, own federation.SiteID, r restrictiondb.Restriction,
	at time.Time) error {
	switch kind, of, _ := strings.Cut(r.Key, "/"); kind + "/" {
	case restrictiondb.KeyPerson:
		return withState(r, func(p accessdb.PersonState) error { return restorePerson(ctx, tx, own, of, p, at) })
	case restrictiondb.KeyIndicators:
		return withState(r, func(d indicatordb.Decision) error { return indicatordb.Restore(ctx, tx, own, d, at) })
	case restrictiondb.KeyPublished:
		return withState(r, func(e federation.Entry) error {
			return logdb.WithHead(ctx, tx, func(head *logdb.Head) error { return logsync.StoreLost(ctx, tx, head, own, e, at) })
		})
	}
	return withState(r, func(e recordedErasure) error { return restoreErasure(ctx, tx, own, e, at) })
}

func applyRestriction(ctx context.Context, tx bun.IDB, p *sqldb.Pipe, r restrictiondb.Restriction,
	at time.Time) error {
	switch kind, of, _ := strings.Cut(r.Key, "/"); kind + "/" {
	case restrictiondb.KeyGate:
		return withState(r, func(g federation.GateSetting) error { return policydb.RestoreGate(ctx, tx, of, g, r.At()) })
	case restrictiondb.KeyPin:
		return withState(r, func(key string) error { return meshdb.SetPin(ctx, tx, federation.SiteID(of), key, r.At()) })
	case restrictiondb.KeyRoster + "/":
		return withState(r, func(roster meshdb.Roster) error { return meshdb.SetRoster(ctx, tx, roster) })
	case restrictiondb.KeyAPIKey:
		_, err := accessdb.Revoke(ctx, tx, of, r.At())
		return err
	case restrictiondb.KeySession:
		_, err := accessdb.DeleteSession(ctx, tx, of)
		return err
	case restrictiondb.KeyFunction:
		return withState(r, func(f *federation.OwnFunction) error { return functiondb.Restore(ctx, tx, of, f, r.At()) })
	case restrictiondb.KeyMute:
		return withState(r, func(rule *federation.MuteRule) error { return mutedb.Restore(ctx, p, of, rule, r.At()) })
	case restrictiondb.KeyStatement:
		return withState(r, func(signed federation.Entry) error { return audiencedb.SaveStatement(ctx, tx, signed) })
	case restrictiondb.KeyAlert:
		return withState(r, func(a federation.AlertRestriction) error { return intake.RestoreAlert(ctx, p, of, a, at) })
	}
	return nil // the owners of the other kinds read the newest change when they need it
}

// withState decodes the body of a change and passes it to apply.
func withState[State any](r restrictiondb.Restriction, apply func(State) error) error {
	var state State
	if err := json.Unmarshal(r.Body, &state); err != nil {
		return err
	}
	return apply(state)
}

// StartRestrictions records the gates, pinned keys and revoked API keys that an earlier version has stored, unless that
// was done before.
func (s Tables) StartRestrictions(ctx context.Context, at time.Time) error {
	const doing = "recording the restrictions"
	if _, isDone, err := restrictiondb.Newest[struct{}](ctx, s.db.Reader, restrictiondb.KeyStart); err != nil || isDone {
		return sqldb.Failed(doing, err)
	}
	return s.db.Write(ctx, doing, func(ctx context.Context, tx bun.Tx) error {
		// This takes the lock first, so that a change at the same time gets a higher number.
		if err := restrictiondb.Record(ctx, tx, restrictiondb.KeyStart, struct{}{}, at); err != nil {
			return err
		}
		return errors.Join(policydb.RecordGates(ctx, tx), meshdb.RecordPins(ctx, tx, at),
			accessdb.RecordRevocations(ctx, tx, at))
	})
}
