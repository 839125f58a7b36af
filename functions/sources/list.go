package sources

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/internal/indicator/indicatorimport"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/internal/source"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// listRetry is the longest pause after a download that has failed. Publishers block clients that ask too often.
	listRetry = 10 * time.Minute
	// refreshInterval is the longest time for which an unchanged list is not imported. An import extends its values.
	refreshInterval = 24 * time.Hour
)

// importList imports a list of indicators at each interval, until ctx ends.
func (w *worker) importList(ctx context.Context, c cursor) error {
	refresh := refreshInterval
	if w.Until != 0 {
		refresh = min(refresh, w.Until.Duration()/4)
	}
	var cache feed.Cache
	return w.repeat(ctx, c, listRetry, func(c cursor) (cursor, time.Duration, error) {
		now := w.site.now()
		if now.Sub(c.Covered).Abs() >= refresh {
			c.ETag = ""
		}
		d, err := w.Download(ctx, c.ETag, &cache, w.site.indicators, now)
		if err != nil || d.IsUnchanged {
			return c, d.Pause, err
		}
		d.Import.SharesRestricted = true // the values come from the feed, and reveal nothing about this site
		result, err := w.sendList(ctx, d.Import)
		if err == nil {
			c.ETag, c.Covered, c.Note = d.ETag, now, listNote(d, result)
			w.countList(d, result)
		}
		return c, 0, err
	})
}

// sendList replaces the indicators of a list. It waits while the function indicators is not available, as at the start
// of a site, so that the list is not downloaded again.
func (w *worker) sendList(ctx context.Context, n ask.IndicatorImport) (ask.IndicatorsImported, error) {
	bus := w.site.bus
	result, err := ask.ImportTransport{
		Upload: func(ctx context.Context, file []byte) (ask.File, error) {
			return whenAvailable(ctx, func() (ask.File, error) { return filetransfer.Write(ctx, bus, bytes.NewReader(file)) })
		},
		Import: func(ctx context.Context, n ask.IndicatorImport) (ask.IndicatorsImported, error) {
			return whenAvailable(ctx, func() (ask.IndicatorsImported, error) {
				ctx, cancel := context.WithTimeout(ctx, ask.ImportTimeout)
				defer cancel()
				return function.Ask(ctx, bus, bus.Site().ID, ask.ImportIndicators, n)
			})
		},
	}.Send(ctx, n)
	if fault.Is(err, fault.Conflict) {
		if problem, ok := strings.CutSuffix(fault.Of(err).Message, indicatorimport.HowToConfirm); ok {
			err = fmt.Errorf("%simport it once with: auroramesh indicators import URL --list %s --yes", problem, w.Name)
		}
	}
	return result, err
}

// whenAvailable repeats a request for some time while its function is not available.
func whenAvailable[T any](ctx context.Context, request func() (T, error)) (T, error) {
	const attempts = 8
	for attempt := 0; ; attempt++ {
		result, err := request()
		if !fault.Is(err, fault.Unavailable) || attempt == attempts || backoff.Sleep(ctx, retryDelay(attempt)) != nil {
			return result, err
		}
	}
}

// indicators returns a page of the indicators of the site.
func (s *sources) indicators(ctx context.Context, q federation.IndicatorQuery) (ask.List[federation.Indicator], error) {
	return whenAvailable(ctx, func() (ask.List[federation.Indicator], error) {
		return function.Ask(ctx, s.bus, s.bus.Site().ID, ask.ListIndicators, q)
	})
}

// listNote says which values an import has left out or kept out of block lists, and which setting changes that.
func listNote(d source.Download, result ask.IndicatorsImported) string {
	parts := indicatorimport.Notes(result, "private: true")
	for _, o := range d.Omitted {
		parts = append(parts, fmt.Sprintf("left out: %s: %d", source.FlagsAsSettings.Replace(o.What), o.Count))
	}
	for _, warning := range d.Warnings {
		parts = append(parts, source.FlagsAsSettings.Replace(warning))
	}
	return strings.Join(parts, "; ")
}

// countList counts the values of an imported list.
func (w *worker) countList(d source.Download, result ask.IndicatorsImported) {
	w.note(func(r *federation.SourceReport, now time.Time) {
		a := federation.SourceActivity{
			New: int64(result.Added), Known: int64(max(result.Values-result.Added-result.Excluded, 0)),
			Skipped: int64(d.Skipped + result.Excluded + result.Private), Rejected: int64(len(d.Rejected)),
			Warnings: int64(len(d.Unresolved)),
		}
		if result.Added+result.Withdrawn > 0 {
			a.LastRecordAt = now
		}
		r.Activity.Add(a) // without the time of a rejection: most lists always have some invalid lines
		for _, value := range d.Rejected[:min(len(d.Rejected), federation.MaxRejectedRecords)] {
			reason := "the value is " + value.Why
			r.Keep(federation.RejectedRecord{At: now, Where: value.Where, Reason: reason, Text: value.Value})
		}
	})
}
