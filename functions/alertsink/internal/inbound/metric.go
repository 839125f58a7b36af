package inbound

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// outcomes are the label values of aurora_alerts_received_total.
var outcomes = []string{"stored", "updated", "replay", "refused", "echo"}

var arrivalOutcomes = map[intake.Arrival]string{
	intake.Stored: "stored", intake.Updated: "updated", intake.Replayed: "replay",
}

// Counts counts alerts by origin and outcome.
type Counts map[federation.SiteID]map[string]int

func (c Counts) add(origin federation.SiteID, outcome string) {
	if c[origin] == nil {
		c[origin] = map[string]int{}
	}
	c[origin][outcome]++
}

// Metric counts the alerts that a site has received.
type Metric struct{ received *prometheus.CounterVec }

// RegisterMetric registers the metric.
func RegisterMetric(reg prometheus.Registerer) Metric {
	received := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "aurora_alerts_received_total",
		Help: "Alerts received from a peer, by outcome: stored, updated (newer version of a stored alert), " +
			"replay (already stored), refused (rejected by the inbound gate for this peer) or echo (raised at this site)."},
		[]string{"origin", "outcome"})
	reg.MustRegister(received)
	return Metric{received}
}

// Add counts a stored batch. arrivals has an element for each accepted alert. Add also creates the series of the
// outcomes that did not occur, with the value 0.
func (m Metric) Add(batch Decided, arrivals []intake.Arrival) {
	for i, arrival := range arrivals {
		batch.Counts.add(batch.Accepted[i].Origin.SiteID, arrivalOutcomes[arrival])
	}
	for origin, n := range batch.Counts {
		for _, outcome := range outcomes {
			m.received.WithLabelValues(string(origin), outcome).Add(float64(n[outcome]))
		}
	}
}
