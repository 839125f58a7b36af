// Package restriction keeps the changes of a site's gates, keys and labels equal in its database and in JetStream. If
// either of them loses changes, it gets them from the other. docs/adr/0020-restrictions-survive-a-restore.md explains
// why.
package restriction

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// batchSize is the number of changes that are copied before the copies are read back.
const batchSize = 200

// requestTimeout limits one request to JetStream. A cluster drops the requests that arrive during an election, and the
// client would wait until the deadline of the whole start.
const requestTimeout = 5 * time.Second

// errJetStream marks the errors of JetStream, as opposed to those of the database.
var errJetStream = errors.New("accessing the copy of the restrictions")

// Wake lets the function sharing copy a new change at once. It is no error if that fails, because the function also
// runs on a schedule.
func Wake(ctx context.Context, bus *function.Bus, log *slog.Logger) {
	if err := bus.Wake(ask.Sharing); err != nil {
		log.WarnContext(ctx, "failed to wake a function", "function", ask.Sharing, "error", err)
	}
}

// Copy is the copy of the restrictions of one site.
type Copy struct {
	// ConfirmTimeout limits the time for which a request waits for the copy of its change.
	ConfirmTimeout time.Duration

	store struct {
		store.RestrictionTables
		store.MeshTables
		store.PolicyTables
		store.UpkeepTables
	}
	bus       *function.Bus
	federated bool
	now       func() time.Time
	syncing   chan struct{} // has a value during Sync, so that concurrent requests do not copy the same changes
}

// New returns the copy of the site to which bus is connected. A site that is not federated never holds its alerts.
func New(st *store.Store, bus *function.Bus, federated bool, now func() time.Time) Copy {
	c := Copy{ConfirmTimeout: 2 * time.Second, bus: bus, federated: federated, now: now, syncing: make(chan struct{}, 1)}
	c.store.RestrictionTables, c.store.MeshTables = st.RestrictionTables, st.MeshTables
	c.store.PolicyTables, c.store.UpkeepTables = st.PolicyTables, st.UpkeepTables
	return c
}

// Recover applies the changes that the database lacks, and lets the site hold its alerts if it cannot tell whether it
// lacks any. It returns the number of these changes. No function may use a database before this, because it may have
// gone back.
func (c Copy) Recover(ctx context.Context, log *slog.Logger) (applied int, err error) {
	applied, err = c.read(ctx, true)
	if applied > 0 {
		log.WarnContext(ctx, "restrictions applied that the database had lost", "changes", applied)
	}
	if errors.Is(err, errJetStream) {
		log.WarnContext(ctx, "failed to read the copy of the restrictions, trying again later", "error", err)
		err = c.holdIfCopied(ctx, federation.HoldUnchecked)
	}
	if err == nil && c.federated {
		_, err = c.store.CheckPolicyHold(ctx, c.bus.Site().ID, c.now())
	}
	return applied, err
}

// holdIfCopied begins a hold, unless the site is new or has just been upgraded, so that it has no copy to check.
func (c Copy) holdIfCopied(ctx context.Context, reason federation.HoldReason) error {
	last, err := c.store.LastCopy(ctx)
	if err == nil && last.Sequence > 0 && c.federated {
		_, err = c.store.SetHold(ctx, reason, true, c.now())
	}
	return err
}

// Sync applies the changes that the database lacks, and copies those that JetStream lacks. It reports whether it has
// changed anything.
func (c Copy) Sync(ctx context.Context) (isChanged bool, err error) {
	select {
	case c.syncing <- struct{}{}:
		defer func() { <-c.syncing }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	holds, err := c.store.Holds(ctx)
	if err != nil {
		return false, err
	}
	isUnchecked := federation.HoldUnchecked.In(holds)
	applied, err := c.read(ctx, isUnchecked)
	if err != nil {
		return applied > 0, err
	}
	if isChanged = applied > 0 || isUnchecked; isChanged && c.federated {
		if _, err := c.store.CheckPolicyHold(ctx, c.bus.Site().ID, c.now()); err != nil {
			return true, err
		}
	}
	if isUnchecked {
		if _, err := c.store.SetHold(ctx, federation.HoldUnchecked, false, c.now()); err != nil {
			return true, err
		}
	}
	if federation.HoldLost.In(holds) {
		isEnded, err := c.store.EndLostHold(ctx)
		if isChanged = isChanged || isEnded; err != nil {
			return isChanged, err
		}
	}
	if err := c.store.StartRestrictions(ctx, c.now()); err != nil {
		return isChanged, err
	}
	for {
		written, err := c.write(ctx)
		if err != nil || written == 0 {
			return isChanged, err
		}
		isChanged = true
		if _, err := c.read(ctx, false); err != nil { // stores the sequences of the new copies
			return true, err
		}
	}
}

// write copies the next changes that have no copy, and returns their number. It is harmless if two replicas copy the
// same change.
func (c Copy) write(ctx context.Context) (int, error) {
	all, err := c.store.Uncopied(ctx, batchSize)
	if err != nil {
		return 0, err
	}
	for _, r := range all {
		data, err := json.Marshal(r)
		if err != nil {
			return 0, fmt.Errorf("encoding the restriction %s: %w", r.Key, err)
		}
		if _, err := c.bus.JetStream().Publish(ctx, subject.Restriction(c.bus.Site().ID), data); err != nil {
			return 0, fmt.Errorf("%w: %w", errJetStream, err)
		}
	}
	return len(all), nil
}

// read stores the copies that the database has not seen, and returns how many of them it had to apply. With
// mayBeRestored, the loss of a copy begins a hold. Otherwise the database has been in use and is complete.
func (c Copy) read(ctx context.Context, mayBeRestored bool) (applied int, err error) {
	last, err := c.store.LastCopy(ctx)
	if err != nil {
		return 0, err
	}
	limited, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	s, err := c.bus.JetStream().Stream(limited, subject.RestrictionStream(c.bus.Site().ID))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		if last.Sequence == 0 {
			return 0, nil
		}
		return 0, c.forgetCopies(ctx, mayBeRestored)
	}
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errJetStream, err)
	}
	if last.Sequence > 0 {
		copied, err := readCopy(ctx, s, last.Sequence)
		if err == nil && copied.Number != last.Number {
			last, err = restrictiondb.Restriction{}, c.forgetCopies(ctx, mayBeRestored)
		}
		if err != nil {
			return 0, err
		}
	}
	state := s.CachedInfo().State
	for sequence := max(last.Sequence+1, state.FirstSeq); sequence <= state.LastSeq; sequence++ {
		r, err := readCopy(ctx, s, sequence)
		isApplied := false
		if err == nil && r.Number > 0 {
			isApplied, err = c.store.ImportRestriction(ctx, c.bus.Site().ID, r, c.now())
		}
		if err != nil {
			return applied, err
		}
		if isApplied {
			applied++
		}
	}
	return applied, nil
}

// readCopy returns the change with a sequence, or the zero value if there is none. It deletes any other message: a peer
// can direct an answer of the server to the stream.
func readCopy(ctx context.Context, s jetstream.Stream, sequence uint64) (r restrictiondb.Restriction, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	msg, err := s.GetMsg(ctx, sequence)
	if err == nil && (json.Unmarshal(msg.Data, &r) != nil || r.Number <= 0 || r.Key == "") {
		r, err = restrictiondb.Restriction{}, stream.DeleteMsg(ctx, s, sequence)
	}
	if err != nil && !errors.Is(err, jetstream.ErrMsgNotFound) {
		return r, fmt.Errorf("%w: %w", errJetStream, err)
	}
	r.Sequence = sequence
	return r, nil
}

// forgetCopies handles the loss of copies. Only a peer can confirm that a restored database is complete.
func (c Copy) forgetCopies(ctx context.Context, mayBeRestored bool) error {
	sites, err := c.store.Sites(ctx, c.bus.Site().ID)
	keepsTokens := func(s federation.Site) bool { return s.Sharing != nil }
	if err == nil && mayBeRestored && slices.ContainsFunc(sites, keepsTokens) {
		err = c.holdIfCopied(ctx, federation.HoldUnconfirmed)
	}
	if err != nil {
		return err
	}
	return c.store.ForgetCopies(ctx)
}
