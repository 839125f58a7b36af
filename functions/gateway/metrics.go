package gateway

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// metrics are the metrics of the gateway itself.
type metrics struct {
	requests *prometheus.CounterVec
	duration *prometheus.HistogramVec
	streams  prometheus.Gauge
}

func newMetrics(reg prometheus.Registerer, site federation.SiteID) *metrics {
	labels := prometheus.Labels{"site": string(site)} // all metrics of a site have this label
	return &metrics{
		requests: register(reg, prometheus.NewCounterVec(prometheus.CounterOpts{
			Name:        "aurora_http_requests_total",
			Help:        "HTTP requests, by route pattern, method and status code.",
			ConstLabels: labels,
		}, []string{"route", "method", "code"})),
		duration: register(reg, prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:        "aurora_http_request_duration_seconds",
			Help:        "Time from the arrival of an HTTP request to the end of its response, without event streams.",
			ConstLabels: labels,
			Buckets:     []float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10},
		}, []string{"route", "method"})),
		streams: register(reg, prometheus.NewGauge(prometheus.GaugeOpts{
			Name:        "aurora_http_event_streams",
			Help:        "Open event streams.",
			ConstLabels: labels,
		})),
	}
}

// register registers a metric and returns it. If an earlier gateway of this process has already registered the metric,
// it returns the existing one.
func register[C prometheus.Collector](reg prometheus.Registerer, c C) C {
	err := reg.Register(c)
	if already, ok := errors.AsType[prometheus.AlreadyRegisteredError](err); ok {
		if existing, ok := already.ExistingCollector.(C); ok {
			return existing
		}
	}
	if err != nil {
		panic(err) // another metric has this name: a mistake that every test finds
	}
	return c
}

var knownMethods = []string{
	http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete,
	http.MethodOptions,
}

func (m *metrics) record(route, method string, status int, duration time.Duration) {
	if !slices.Contains(knownMethods, method) { // clients can send any method; each would be a new time series
		method = "other"
	}
	m.requests.WithLabelValues(route, method, strconv.Itoa(status)).Inc()
	if route != eventsRoute {
		m.duration.WithLabelValues(route, method).Observe(duration.Seconds())
	}
}

// healthCollector exports the health of the site, which it checks at each scrape.
type healthCollector struct{ gateway *gateway }

// Describe implements prometheus.Collector.
func (c *healthCollector) Describe(descs chan<- *prometheus.Desc) {
	descs <- c.desc()
	descs <- c.problemsDesc()
}

func (c *healthCollector) problemsDesc() *prometheus.Desc {
	return prometheus.NewDesc("aurora_problems", "Problems of the site, by kind. /health returns their causes.",
		[]string{"kind"}, prometheus.Labels{"site": string(c.gateway.site.ID)})
}

func (c *healthCollector) desc() *prometheus.Desc {
	return prometheus.NewDesc("aurora_component_up",
		"1 if a component of the site works, 0 if it is down. /health returns the reason.",
		[]string{"component"}, prometheus.Labels{"site": string(c.gateway.site.ID)})
}

// Collect implements prometheus.Collector.
func (c *healthCollector) Collect(metrics chan<- prometheus.Metric) {
	h, counts := c.gateway.health(context.Background()), map[federation.ProblemKind]float64{}
	for _, p := range h.Problems {
		counts[p.Kind]++
	}
	for _, kind := range problems.Kinds {
		metrics <- prometheus.MustNewConstMetric(c.problemsDesc(), prometheus.GaugeValue, counts[kind], string(kind))
	}
	for _, p := range h.Parts {
		up := 1.0
		if p.Status == down {
			up = 0
		}
		metrics <- prometheus.MustNewConstMetric(c.desc(), prometheus.GaugeValue, up, p.Part)
	}
}
