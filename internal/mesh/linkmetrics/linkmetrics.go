// Package linkmetrics collects the metrics of the links of a site from all its processes, so that the API serves them
// in every form of deployment.
//
// Each process that measures links answers a request over NATS with these metrics. Gauges come from the database and
// are equal in all processes, so the result contains them once. Counters and histograms belong to one process, and get
// the label "process": a sum over the processes would decrease when one of them stops, and Prometheus would count the
// rest as an increase.
package linkmetrics

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// timeout limits the wait for a function that does not answer. Reading its metrics takes up to a second.
	timeout = 1500 * time.Millisecond
	// replicaWait is the time for which further replicas can answer after each function has answered once.
	replicaWait = 100 * time.Millisecond

	headerProcess   = "Aurora-Process"
	headerFunctions = "Aurora-Functions"
)

var (
	// sources are the functions that have metrics of links.
	sources = []string{"topologyquery", "linkprobe"}
	// prefixes select the metrics of links, and of the sites at their ends.
	prefixes = []string{"aurora_link_", "aurora_site_"}
)

// Process is one process of a site.
type Process struct {
	// IsOneOfSeveral is set at a site on several machines. Prometheus scrapes each of them, so one that has all sources
	// serves only its own metrics.
	IsOneOfSeveral bool

	id        string
	registry  prometheus.Gatherer
	functions []string // the sources that run in this process
	log       *slog.Logger
}

// New returns the process that has the metrics in registry and runs the given functions.
func New(registry prometheus.Gatherer, functions []string, log *slog.Logger) *Process {
	return &Process{id: strings.ToLower(rand.Text()[:8]), registry: registry, functions: sourcesIn(functions), log: log}
}

func sourcesIn(functions []string) []string {
	return slices.DeleteFunc(slices.Clone(functions), func(name string) bool { return !slices.Contains(sources, name) })
}

// Serve answers the requests of other processes until stop is called. It does nothing if the process has no metrics of
// links. Call stop before the function of bus stops, because the function waits for all subscriptions to end.
func (p *Process) Serve(bus *function.Bus) (stop func(context.Context) error, err error) {
	if len(p.functions) == 0 {
		return func(context.Context) error { return nil }, nil
	}
	sub, err := bus.Conn().Subscribe(subject.LinkMetrics(bus.Site().ID), func(request *nats.Msg) {
		if request.Header.Get(headerProcess) == p.id {
			return
		}
		if err := p.answer(request); err != nil {
			p.log.Warn("metrics of links not sent", "error", err)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("subscribing to requests for the metrics of links: %w", err)
	}
	return func(context.Context) error {
		if err := sub.Unsubscribe(); !errors.Is(err, nats.ErrConnectionClosed) {
			return err
		}
		return nil
	}, nil
}

func (p *Process) answer(request *nats.Msg) error {
	families, err := p.registry.Gather()
	if err != nil {
		return err
	}
	var data bytes.Buffer
	for _, f := range families {
		if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(f.GetName(), prefix) }) {
			if _, err := protodelim.MarshalTo(&data, f); err != nil {
				return err
			}
		}
	}
	return request.RespondMsg(&nats.Msg{
		Header: nats.Header{headerProcess: {p.id}, headerFunctions: p.functions}, Data: data.Bytes(),
	})
}

// Gatherer returns all metrics of this process, and the metrics of links of the other processes. The parameter
// functions names all functions of the site. If other processes cannot be reached, their metrics are missing.
func (p *Process) Gatherer(bus *function.Bus, functions []string) prometheus.Gatherer {
	elsewhere := slices.DeleteFunc(sourcesIn(functions), func(name string) bool {
		return slices.Contains(p.functions, name)
	})
	if p.IsOneOfSeveral && len(elsewhere) == 0 {
		return p.registry
	}
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		answered := make(chan []*nats.Msg, 1)
		go func() {
			answers, err := p.ask(bus, slices.Clone(elsewhere))
			if err != nil {
				p.log.Warn("metrics of links not collected", "error", err)
			}
			answered <- answers
		}()
		families, err := p.registry.Gather()
		for _, answer := range <-answered {
			var invalid error
			if families, invalid = merge(families, answer); invalid != nil {
				p.log.Warn("invalid metrics of links ignored", "error", invalid)
			}
		}
		return families, err
	})
}

// ask returns the answers of the other processes. It waits until each of the missing functions has answered.
func (p *Process) ask(bus *function.Bus, missing []string) (answers []*nats.Msg, err error) {
	nc := bus.Conn()
	if !nc.IsConnected() { // aurora_component_up reports this
		return nil, nil
	}
	inbox, err := nc.SubscribeSync(nc.NewInbox())
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, inbox.Unsubscribe()) }()
	if err := nc.PublishMsg(&nats.Msg{
		Subject: subject.LinkMetrics(bus.Site().ID), Reply: inbox.Subject, Header: nats.Header{headerProcess: {p.id}},
	}); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	for {
		wait := timeout
		if len(missing) == 0 {
			wait = replicaWait
		}
		next, cancel := context.WithTimeout(ctx, wait)
		answer, err := inbox.NextMsgWithContext(next)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrNoResponders) {
			return answers, nil
		}
		if err != nil {
			return answers, err
		}
		answers = append(answers, answer)
		missing = slices.DeleteFunc(missing, func(name string) bool {
			return slices.Contains(answer.Header.Values(headerFunctions), name)
		})
	}
}

// merge adds the metrics in an answer to families. It skips a gauge that families has already.
func merge(families []*dto.MetricFamily, answer *nats.Msg) ([]*dto.MetricFamily, error) {
	process := &dto.LabelPair{Name: new("process"), Value: new(answer.Header.Get(headerProcess))}
	for data := bytes.NewReader(answer.Data); ; {
		f := &dto.MetricFamily{}
		if err := protodelim.UnmarshalFrom(data, f); errors.Is(err, io.EOF) {
			return families, nil
		} else if err != nil {
			return families, err
		}
		isGauge := f.GetType() == dto.MetricType_GAUGE
		if !isGauge {
			for _, m := range f.GetMetric() {
				m.Label = append(m.Label, process)
			}
		}
		i := slices.IndexFunc(families, func(known *dto.MetricFamily) bool { return known.GetName() == f.GetName() })
		switch {
		case i < 0:
			families = append(families, f)
		case !isGauge:
			families[i].Metric = append(families[i].Metric, f.GetMetric()...)
		}
	}
}
