package gateway

import (
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// senderLogInterval is the minimum time between two log lines with the same message about one sender.
const senderLogInterval = time.Minute

// outcomes are the outcomes of records, in the order of a [recordCounts].
var outcomes = [...]federation.Outcome{
	federation.Created, federation.Occurred, federation.KnownAgain, federation.Skipped, federation.Rejected,
}

// recordCounts contains the number of records for each of the [outcomes].
type recordCounts [len(outcomes)]int

// requestRecords says what the site did with the records of one request.
type requestRecords struct {
	counts       recordCounts
	rejectedLine int // of the first rejected record, or 0
	// kept has the last rejected records without their time, the number of records with a warning, and the sensor.
	kept federation.SourceReport
}

func (r *requestRecords) add(outcome federation.Outcome, line int) {
	for i, o := range outcomes {
		if o == outcome {
			r.counts[i]++
		}
	}
	if outcome == federation.Rejected && r.rejectedLine == 0 {
		r.rejectedLine = line
	}
}

// sender identifies a sender in metrics and logs. A key has its name and its ID, which is no secret. Other principals
// have only their kind as the name, because their number has no limit and their names are those of people.
type sender struct{ name, keyID string }

func senderOf(p access.Principal) sender {
	if p.Kind == access.KindKey {
		return sender{p.Name, p.ID}
	}
	return sender{name: string(p.Kind)}
}

// senders counts and logs the records of each sender, because most webhooks ignore the response. It never logs the
// reason for a rejection: a reason can quote the record, whose content may be restricted.
type senders struct {
	records *prometheus.CounterVec
	last    *prometheus.GaugeVec
	log     *slog.Logger
	now     func() time.Time
	reports *senderReports

	mu   sync.Mutex
	logs map[sender]*senderLog
}

// senderLog limits the log lines about a sender. Each line has the counts since the previous one.
type senderLog struct {
	counts   recordCounts
	requests int // rejected as a whole
	// The earliest times for the next lines. Rejections have their own, so that the first one is logged at once.
	nextReceived, nextRejected, nextRequest time.Time
}

func newSenders(c Config) *senders {
	labels := prometheus.Labels{"site": string(c.Site.ID)}
	return &senders{
		log: c.Log, now: c.Now, logs: map[sender]*senderLog{}, reports: newSenderReports(c.Bus, c.Log),
		records: register(c.Registry, prometheus.NewCounterVec(prometheus.CounterOpts{
			Name:        "aurora_ingest_records_total",
			Help:        "Records that arrived by HTTP, by the name and ID of the key and by outcome: new, occurrence, known, skipped or rejected.",
			ConstLabels: labels,
		}, []string{"sender", "key_id", "outcome"})),
		last: register(c.Registry, prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name:        "aurora_ingest_last_record_timestamp_seconds",
			Help:        "Unix time at which the last record of a sender arrived by HTTP, with any outcome.",
			ConstLabels: labels,
		}, []string{"sender", "key_id"})),
	}
}

// record counts and logs a finished request to a route that raises alerts.
func (s *senders) record(r *http.Request, state *requestState) {
	from, records, now := senderOf(state.principal), state.records, s.now()
	isInvalid := state.status == http.StatusBadRequest || state.status == http.StatusUnprocessableEntity
	if r.URL.Path == alertsPath && isInvalid && records.counts == (recordCounts{}) { // the handler was not called
		records.add(federation.Rejected, 1)
	}
	with := func(attrs ...slog.Attr) []slog.Attr {
		return append(attrs, slog.String("sender", from.name), slog.String("key_id", from.keyID),
			slog.String("address", state.address), slog.String("route", r.Pattern), slog.Int("status", state.status),
			slog.String("request_id", function.RequestID(r.Context())))
	}
	if state.principal.ID != "" { // otherwise anybody could make a source look broken
		s.reports.add(from, records, state, now)
	}
	isCounted := records.counts != recordCounts{}
	if isCounted {
		for i, o := range outcomes { // also 0, so that the first rejection is an increase
			s.records.WithLabelValues(from.name, from.keyID, string(o)).Add(float64(records.counts[i]))
		}
		s.last.WithLabelValues(from.name, from.keyID).Set(float64(now.Unix()))
		switch attrs, hasRejected := s.recordsLine(from, records, now); {
		case hasRejected:
			s.log.LogAttrs(r.Context(), slog.LevelWarn, "records rejected", with(attrs...)...)
		case attrs != nil:
			s.log.LogAttrs(r.Context(), slog.LevelInfo, "records received", with(attrs...)...)
		}
	}
	if state.status >= http.StatusInternalServerError || state.status >= http.StatusBadRequest && !isCounted {
		if n := s.failedRequests(from, now); n > 0 {
			s.log.LogAttrs(r.Context(), slog.LevelWarn, "request with records rejected", with(slog.Int("requests", n))...)
		}
	}
}

// recordsLine returns the attributes of the log line for the records of a request, and whether the line reports
// rejected records. It returns nil and false if it is too early for a line.
func (s *senders) recordsLine(from sender, records requestRecords, now time.Time) ([]slog.Attr, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.logOf(from)
	for i, n := range records.counts {
		l.counts[i] += n
	}
	next, hasRejected := &l.nextReceived, l.counts[len(outcomes)-1] > 0
	if hasRejected {
		next = &l.nextRejected
	}
	if now.Before(*next) {
		return nil, false
	}
	var attrs []slog.Attr
	for i, o := range outcomes {
		attrs = append(attrs, slog.Int(string(o), l.counts[i]))
	}
	if records.rejectedLine > 0 {
		attrs = append(attrs, slog.Int("first_rejected_line", records.rejectedLine))
	}
	l.counts, *next = recordCounts{}, now.Add(senderLogInterval)
	return attrs, hasRejected
}

// failedRequests counts a request that has failed as a whole. It returns their number since the last log line, or 0 if
// it is too early for a line. All requests without a valid credential count as one sender, so they cannot flood the
// log.
func (s *senders) failedRequests(from sender, now time.Time) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.logOf(from)
	if l.requests++; now.Before(l.nextRequest) {
		return 0
	}
	n := l.requests
	l.requests, l.nextRequest = 0, now.Add(senderLogInterval)
	return n
}

// logOf returns the log state of a sender. The caller must hold mu.
func (s *senders) logOf(from sender) *senderLog {
	if s.logs[from] == nil {
		s.logs[from] = &senderLog{}
	}
	return s.logs[from]
}
