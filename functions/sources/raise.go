package sources

import (
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/source/raisebatch"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	raiseTimeout = 30 * time.Second
	// maxInternalErrors is the number of internal errors after which an alert is rejected, so that it cannot block its
	// source for ever. The attempts take about a minute.
	maxInternalErrors = 16
)

// record is a record on its way to the database.
type record struct {
	sensor.Record
	where string // for a rejected record
	// isStranger is set for a rejected connection or sender, which does not show that the source is alive.
	isStranger bool
}

// encoded is the alert of a record as a request.
type encoded struct {
	*record
	request        []byte
	internalErrors int
}

// raise stores the alerts of records in their order, and counts all records. It waits during an outage. If ctx ends
// first, it returns the error of ctx and the number of alerts that may not be stored.
func (w *worker) raise(ctx context.Context, records []record) (unstored int, err error) {
	var waiting []encoded
	for i := range records {
		r := &records[i]
		if r.Record = w.Filter(r.Record); r.Alert == nil {
			w.count(r, federation.Skipped, r.Refused)
			continue
		}
		w.Label(r.Alert)
		request := ask.RaiseRequest{Alert: *r.Alert}
		if w.Kind() == federation.SourceSyslog { // its senders are not known, so they must not change other alerts
			request.Sender = "source:" + w.Name
		}
		if data, err := federation.Marshal(request); err != nil {
			w.count(r, federation.Rejected, err)
		} else {
			waiting = append(waiting, encoded{record: r, request: data})
		}
	}
	for failures := 0; len(waiting) > 0; {
		n := batchSize(waiting)
		failed, err := w.raiseBatch(ctx, waiting[:n])
		if waiting = append(failed, waiting[n:]...); err == nil {
			if failures > 0 {
				w.setProblem(nil)
			}
			failures = 0
			continue
		}
		if ctx.Err() == nil {
			w.setProblem(fmt.Errorf("the records wait, because the site cannot store them: %w", err))
		}
		if backoff.Sleep(ctx, retryDelay(failures)) != nil {
			return len(waiting), ctx.Err()
		}
		failures++
	}
	return 0, nil
}

// batchSize returns how many of the first alerts fit into one request.
func batchSize(all []encoded) (n int) {
	for size := 0; n < min(len(all), ask.MaxRaiseBatch); n++ {
		if size += len(all[n].request); n > 0 && size > ask.MaxRaiseBatchBytes {
			break
		}
	}
	return n
}

// raiseBatch sends one request. It returns the alerts that must be sent again, with the reason.
func (w *worker) raiseBatch(ctx context.Context, batch []encoded) (failed []encoded, err error) {
	ctx, cancel := context.WithTimeout(ctx, raiseTimeout)
	defer cancel()
	requests := make([][]byte, len(batch))
	for i, e := range batch {
		requests[i] = e.request
	}
	results, err := raisebatch.Send(ctx, w.site.bus, requests)
	if fault.Is(err, fault.TooLarge) && len(batch) == 1 {
		results, err = []ask.RaiseResult{{Problem: fault.Of(err)}}, nil
	}
	if err != nil {
		return append(failed, batch...), err
	}
	for i, result := range results {
		e, problem := batch[i], result.Problem
		if problem == nil {
			w.count(e.record, result.Outcome, nil)
			continue
		}
		if problem.Code == fault.Internal {
			e.internalErrors++
		}
		if raisebatch.IsTemporary(problem) || problem.Code == fault.Internal && e.internalErrors < maxInternalErrors {
			failed, err = append(failed, e), problem
			continue
		}
		e.Text = e.Alert.Title + "\n" + string(e.Alert.RawLog)
		w.count(e.record, federation.Rejected, problem)
	}
	return failed, err
}

// count counts a record. If reason is not nil, the record is rejected.
func (w *worker) count(r *record, outcome federation.Outcome, reason error) {
	w.note(func(report *federation.SourceReport, now time.Time) {
		if reason != nil {
			outcome = federation.Rejected
			report.Keep(federation.RejectedRecord{At: now, Where: r.where, Reason: reason.Error(), Text: r.Text})
		} else if r.Warning != "" || r.Unresolved != "" || r.Alert != nil && len(r.Alert.IOCs.Unreadable) > 0 {
			report.Activity.Warnings++
		}
		if reason == nil && r.Alert != nil {
			report.Activity.LastSensor = r.Alert.Source
		}
		last := report.Activity.LastRecordAt
		if report.Activity.Count(outcome, now); r.isStranger {
			report.Activity.LastRecordAt = last
		}
	})
}
