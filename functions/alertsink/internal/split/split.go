// Package split stores a large batch of alerts in several transactions.
package split

import (
	"context"
	"errors"
	"hash/maphash"
	"sync"

	"github.com/auroramesh/auroramesh/functions/alertsink/internal/inbound"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// MaxBatch is the maximum number of alerts in a batch.
	MaxBatch = 2 * maxHalf
	// maxHalf is the approximate number of alerts in one half of the largest batch.
	maxHalf = 1000
	// minSplit is the minimum number of alerts in a batch that is stored in two halves.
	minSplit = 1000
	// maxSplitting is the maximum number of batches, of all peers, that are stored in halves at the same time. Each of
	// them needs an additional database connection.
	maxSplitting = 2
	// maxExclusive is the number of alerts per transaction in SQLite, where an urgent notification waits for each one.
	maxExclusive = 500
)

// Splitter divides batches.
type Splitter struct {
	storeBatch func(context.Context, []inbound.Alert) error
	db         store.Database
	splitting  chan struct{} // holds one value for each batch that is being stored in halves
}

// New returns a splitter that passes each part to storeBatch, which may return a [function.Rejected].
func New(db store.Database, storeBatch func(context.Context, []inbound.Alert) error) Splitter {
	return Splitter{storeBatch: storeBatch, db: db, splitting: make(chan struct{}, maxSplitting)}
}

// Store stores a batch of alerts from one peer.
//
// It splits a large batch into two halves and stores them concurrently, each in its own transaction: while one
// transaction waits for the disk, the other uses the processor. This raises the peak rate by more than 10 %. If one
// half fails, the peer delivers the whole batch again, and the alerts of the stored half are dropped as replays.
func (s Splitter) Store(ctx context.Context, batch []inbound.Alert) error {
	if !s.db.SupportsConcurrentWrites() {
		return s.storeInParts(ctx, batch)
	}
	if len(batch) < minSplit {
		return s.storeBatch(ctx, batch)
	}
	select {
	case s.splitting <- struct{}{}:
		defer func() { <-s.splitting }()
	default: // maxSplitting other batches are being stored in halves
		return s.storeBatch(ctx, batch)
	}
	halves := halve(batch)
	var errs [2]error
	var stored sync.WaitGroup
	for i, h := range halves {
		stored.Go(func() { errs[i] = function.CatchPanic(func() error { return s.storeBatch(ctx, h.alerts) }) })
	}
	stored.Wait()
	return joinResults(halves[:], func(i int) error { return errs[i] })
}

// storeInParts stores a batch in several transactions, one after the other.
func (s Splitter) storeInParts(ctx context.Context, batch []inbound.Alert) error {
	if len(batch) <= maxExclusive {
		return s.storeBatch(ctx, batch)
	}
	parts := make([]part, (len(batch)+maxExclusive-1)/maxExclusive)
	for i, signed := range batch {
		parts[i/maxExclusive].add(i, signed)
	}
	return joinResults(parts, func(i int) error { return s.storeBatch(ctx, parts[i].alerts) })
}

// part is a part of a batch, with the index in the whole batch for each alert.
type part struct {
	alerts  []inbound.Alert
	indexes []int
}

func (p *part) add(index int, a inbound.Alert) {
	p.alerts, p.indexes = append(p.alerts, a), append(p.indexes, index)
}

var hashSeed = maphash.MakeSeed()

// halve distributes the alerts of a batch by the hash of their ID. All versions of an alert are in the same half,
// so that no two concurrent transactions write the same row.
func halve(batch []inbound.Alert) (halves [2]part) {
	for i := range halves {
		halves[i].alerts = make([]inbound.Alert, 0, len(batch)*11/20) // the halves differ a little
	}
	for i, signed := range batch {
		halves[maphash.String(hashSeed, signed.Said.OriginID)%2].add(i, signed)
	}
	return halves
}

// joinResults returns the result for the whole batch: the error of the first part that fails or, if all are stored, the
// reasons of all rejected alerts by their index in the batch.
func joinResults(parts []part, resultOf func(part int) error) error {
	all := function.Rejected{}
	for i, p := range parts {
		var reasons function.Rejected
		if err := resultOf(i); err != nil && !errors.As(err, &reasons) {
			return err
		}
		for index, reason := range reasons {
			all[p.indexes[index]] = reason
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all
}
