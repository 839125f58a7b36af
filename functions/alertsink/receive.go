package alertsink

import (
	"context"
	"errors"
	"hash/maphash"
	"sync"

	"github.com/auroramesh/auroramesh/shared/function"
)

const (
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

// receive stores a batch of alerts from one peer.
//
// It splits a large batch into two halves and stores them concurrently, each in its own transaction: while one
// transaction waits for the disk, the other uses the processor. This raises the peak rate by more than 10 %. If one
// half fails, the peer delivers the whole batch again, and the alerts of the stored half are dropped as replays.
func (s sink) receive(ctx context.Context, batch []signedAlert) error {
	if !s.store.SupportsConcurrentWrites() {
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
	halves := split(batch)
	var errs [2]error
	var stored sync.WaitGroup
	for i, h := range halves {
		stored.Go(func() { errs[i] = function.CatchPanic(func() error { return s.storeBatch(ctx, h.alerts) }) })
	}
	stored.Wait()
	return joinResults(halves, errs)
}

// storeInParts stores a batch in several transactions, one after the other.
func (s sink) storeInParts(ctx context.Context, batch []signedAlert) error {
	all := function.Rejected{}
	for start := 0; start < len(batch); start += maxExclusive {
		var reasons function.Rejected
		err := s.storeBatch(ctx, batch[start:min(start+maxExclusive, len(batch))])
		if err != nil && !errors.As(err, &reasons) {
			return err
		}
		for index, reason := range reasons {
			all[start+index] = reason
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all
}

// half is one half of a batch, with the index in the whole batch for each alert.
type half struct {
	alerts  []signedAlert
	indexes []int
}

var hashSeed = maphash.MakeSeed()

// split distributes the alerts of a batch by the hash of their ID. All versions of an alert are in the same half,
// because they must be stored in order.
func split(batch []signedAlert) (halves [2]half) {
	for i := range halves {
		halves[i].alerts = make([]signedAlert, 0, len(batch)*11/20) // the halves differ a little
	}
	for i, signed := range batch {
		h := &halves[maphash.String(hashSeed, signed.Said.OriginID)%2]
		h.alerts, h.indexes = append(h.alerts, signed), append(h.indexes, i)
	}
	return halves
}

// joinResults returns the result for the whole batch: the error of a half that failed or, if both are stored, the
// reasons of all rejected alerts by their index in the batch.
func joinResults(halves [2]half, errs [2]error) error {
	all := function.Rejected{}
	for i, err := range errs {
		var reasons function.Rejected
		if err != nil && !errors.As(err, &reasons) {
			return err
		}
		for index, reason := range reasons {
			all[halves[i].indexes[index]] = reason
		}
	}
	if len(all) == 0 {
		return nil
	}
	return all
}
