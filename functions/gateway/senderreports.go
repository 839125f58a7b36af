package gateway

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// reportInterval is the time for which the counts of a sender are only in memory. After a report has failed, the next
	// one comes after reportRetry.
	reportInterval = time.Second
	reportRetry    = 5 * time.Second
	// reportTimeout is far longer than the function works on a report, so that a repeated one rarely counts twice.
	reportTimeout = time.Minute
	// maxKeptProblem is the size in bytes up to which an error response can become the reason of a rejection.
	maxKeptProblem = 8 << 10
)

// senderReports collects what the site has done with the records of each sender, and passes it to the function sources.
// While this function does not run, the reports add up in memory.
type senderReports struct {
	bus     *function.Bus
	log     *slog.Logger
	changed chan struct{}

	mu      sync.Mutex
	waiting map[string]*federation.SourceReport // by name
}

func newSenderReports(bus *function.Bus, log *slog.Logger) *senderReports {
	return &senderReports{
		bus: bus, log: log, changed: make(chan struct{}, 1), waiting: map[string]*federation.SourceReport{},
	}
}

// add adds a finished request.
func (s *senderReports) add(from sender, records requestRecords, state *requestState, now time.Time) {
	r := federation.SourceReport{Name: federation.SourceHTTPPrefix + from.name}
	if from.keyID != "" {
		r.Name = federation.SourceKeyPrefix + from.name
	}
	a, c := &r.Activity, records.counts
	a.New, a.Occurrences, a.Known, a.Skipped, a.Rejected = int64(c[0]), int64(c[1]), int64(c[2]), int64(c[3]), int64(c[4])
	if a.Warnings = records.kept.Activity.Warnings; c != (recordCounts{}) {
		a.LastRecordAt, a.LastSensor = now, records.kept.Activity.LastSensor
	}
	for _, rejected := range records.kept.Rejections {
		rejected.At, rejected.Where = now, "from "+state.address+", "+rejected.Where
		r.Keep(rejected)
	}
	isFinal := state.status >= http.StatusBadRequest && state.status < http.StatusInternalServerError &&
		state.status != http.StatusTooManyRequests // otherwise the sender repeats the request
	if isFinal && len(r.Rejections) == 0 {
		r.Keep(federation.RejectedRecord{At: now, Where: "from " + state.address, Reason: reasonOf(state)})
	}
	if state.status >= http.StatusBadRequest {
		a.SetError("a request has got the status "+strconv.Itoa(state.status)+" "+http.StatusText(state.status), now)
	}
	if a.Rejected > 0 || len(r.Rejections) > 0 {
		a.LastRejectedAt = now
	}
	s.queue(r, false)
}

// reasonOf returns the reason in an error response, which is a problem or an error of HEC.
func reasonOf(state *requestState) string {
	var p struct {
		Text, Detail string
		Errors       []fault.Field
	}
	if json.Unmarshal(state.problem, &p) != nil {
		return http.StatusText(state.status)
	}
	return (&fault.Error{Message: strings.Trim(p.Text+": "+p.Detail, ": "), Fields: p.Errors}).Error()
}

// queue adds a report to the waiting one of its sender. isOlder says whether it comes before that one.
func (s *senderReports) queue(r federation.SourceReport, isOlder bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch waiting := s.waiting[r.Name]; {
	case waiting == nil:
		s.waiting[r.Name] = &r
	case isOlder:
		r.Add(*waiting)
		*waiting = r
	default:
		waiting.Add(r)
	}
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// run sends the reports until ctx ends.
func (s *senderReports) run(ctx context.Context) error {
	for wait := reportInterval; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-s.changed:
		}
		if backoff.Sleep(ctx, wait) != nil {
			return nil
		}
		if wait = reportInterval; !s.send(ctx) {
			wait = reportRetry
		}
	}
}

// send sends the waiting reports, and reports whether the function has accepted all.
func (s *senderReports) send(ctx context.Context) bool {
	s.mu.Lock()
	all := s.waiting
	s.waiting = map[string]*federation.SourceReport{}
	s.mu.Unlock()
	var err error
	for _, r := range all {
		if err == nil {
			asking, cancel := context.WithTimeout(ctx, reportTimeout)
			_, err = function.Ask(asking, s.bus, s.bus.Site().ID, ask.ReportSender, *r)
			if cancel(); ctx.Err() != nil { // it is on its way, and must not count twice
				continue
			}
		}
		if err != nil {
			s.queue(*r, true)
		}
	}
	if err != nil {
		s.log.Debug("failed to report the senders", "error", err) // a site works without the function sources
	}
	return err == nil
}

// sendLast sends the waiting reports when the gateway stops.
func (s *senderReports) sendLast(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	s.send(ctx)
	return nil
}
