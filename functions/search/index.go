package search

import (
	"context"
	"errors"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

const (
	// indexInterval is the time between two checks for alerts that are not indexed.
	indexInterval = 10 * time.Second
	// indexTime is how long one run adds keys. The rest of the interval is left to other work.
	indexTime = 8 * time.Second
	// indexBatch is the number of search marks in one transaction.
	indexBatch = 1000
	// wordBlocks is the number of blocks of the index of words in one transaction.
	wordBlocks = 4
	// wordPause is the pause after such a transaction, as a multiple of its time. So intake loses at most 5 %.
	wordPause = 19
)

// index brings the indexes of rules, storms, values and words up to date.
func (s search) index(ctx context.Context) error {
	end := time.Now().Add(indexTime)
	if err := errors.Join(s.indexRules(ctx, end), s.addKeys(ctx)); err != nil {
		return err
	}
	for began := time.Now(); began.Before(end); began = time.Now() {
		n, err := s.store.IndexWords(ctx, wordBlocks)
		if ctx.Err() != nil {
			break // the function stops
		}
		if err != nil || n < wordBlocks || backoff.Sleep(ctx, min(wordPause*time.Since(began), time.Until(end))) != nil {
			return err
		}
	}
	return nil
}

// indexRules names the rules of the alerts that an older version has stored, and records storms.
func (s search) indexRules(ctx context.Context, end time.Time) (err error) {
	for n := 1; n > 0 && time.Now().Before(end); {
		if n, err = s.store.NameRules(ctx); err != nil {
			return err
		}
	}
	return s.store.RecordStorms(ctx, s.bus.Site().ID, s.now())
}

// addKeys adds keys to the search marks that an older version has stored. After the last one, the stored alerts are
// searched again for the indicators.
func (s search) addKeys(ctx context.Context) error {
	began, total := time.Now(), 0
	for time.Since(began) < indexTime {
		n, err := s.store.AddMarkKeys(ctx, indexBatch)
		if err != nil {
			return err
		}
		if total += n; n > 0 {
			s.hasIndexed.Store(true)
			continue
		}
		if s.hasIndexed.Load() {
			s.log.InfoContext(ctx, "values of older alerts indexed")
			err = s.store.SearchIndicatorsAgain(ctx, s.now())
			s.hasIndexed.Store(err != nil)
		}
		return err
	}
	s.log.InfoContext(ctx, "indexing values of older alerts", "values", total)
	return nil
}
