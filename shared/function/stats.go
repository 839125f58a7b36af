package function

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
)

// triggerCounts are the statistics of a trigger since the replica started. They contain no error texts, which may
// contain what a user typed.
type triggerCounts struct {
	Kind     string     `json:"kind"`
	Calls    uint64     `json:"calls"` // of the handler; one call may handle a batch of messages
	Errors   uint64     `json:"errors"`
	InFlight int        `json:"in_flight"`
	LastAt   *time.Time `json:"last_at,omitempty"`
}

// lastError replaces the error texts in the statistics of a service. Other sites may be able to read them, and an error
// text may contain what a user typed.
const lastError = "see the log of the function"

// endpointData has the statistics of an endpoint that micro cannot see.
type endpointData struct {
	Errors         uint64        `json:"errors"`
	ProcessingTime time.Duration `json:"processing_time"`
	InFlight       int           `json:"in_flight"`
	// Triggers has the triggers that send no reply. Only the health endpoint has this field.
	Triggers map[string]triggerCounts `json:"triggers,omitzero"`
}

// endpointData returns the field data in the statistics of an endpoint.
func (r *Running) endpointData(name string) (data endpointData) {
	if name == HealthEndpoint(r.fn.Name).Name {
		data.Triggers = map[string]triggerCounts{}
	}
	for _, m := range r.meters {
		switch {
		case m.trigger == name:
			h := m.health()
			data.Errors, data.ProcessingTime, data.InFlight = h.Errors, time.Duration(m.busy.Load()), h.InFlight
		case data.Triggers != nil && m.kind != "reply":
			h := m.health()
			data.Triggers[h.Name] = triggerCounts{h.Kind, h.Calls, h.Errors, h.InFlight, h.LastAt}
		}
	}
	return data
}

// subscribeExtraStats sends a second answer to requests for the statistics of all services or of this function, so that
// the totals of `nats micro stats` include all work. A request for one replica gets only the answer of micro, because
// its sender reads one answer.
func (r *Running) subscribeExtraStats() error {
	service, all := r.service, micro.APIPrefix+"."+micro.StatsVerb.String()
	for _, subj := range []string{all, all + "." + r.fn.Name} {
		sub, err := r.bus.nc.Subscribe(subj, func(msg *nats.Msg) {
			stats := r.uncounted(service)
			if len(stats.Endpoints) == 0 || service.Stopped() { // a stopped service has lost its counts
				return
			}
			data, err := json.Marshal(stats)
			if err == nil {
				err = msg.Respond(data)
			}
			if err != nil {
				r.log.Debug("failed to send the statistics", "error", err)
			}
		})
		if err != nil {
			return fmt.Errorf("subscribing to %s: %w", subj, err)
		}
		r.extraStats = append(r.extraStats, sub)
	}
	return nil
}

// uncounted returns the work that micro has not counted: the errors of endpoints, the time of their workers, and the
// calls of all other triggers. A trigger that has no subject gets that of the health endpoint, which describes it.
func (r *Running) uncounted(service micro.Service) micro.Stats {
	stats := service.Stats()
	counted := stats.Endpoints
	stats.Endpoints = nil
	healthSubject := untypedEndpoint(HealthEndpoint(r.fn.Name)).subjectAt(r.bus.site.ID)
	for _, m := range r.meters {
		h := m.health()
		row := &micro.EndpointStats{
			Name: h.Name, Subject: healthSubject, QueueGroup: r.queue(),
			NumRequests: int(h.Calls), NumErrors: int(h.Errors), ProcessingTime: time.Duration(m.busy.Load()),
		}
		switch i := slices.IndexFunc(counted, func(e *micro.EndpointStats) bool { return e.Name == h.Name }); {
		case i >= 0:
			row.Subject, row.QueueGroup, row.NumRequests = counted[i].Subject, counted[i].QueueGroup, 0
			row.ProcessingTime = max(row.ProcessingTime-counted[i].ProcessingTime, 0)
			if row.NumErrors == 0 && row.ProcessingTime == 0 {
				continue
			}
		case m.kind == "on":
			row.Subject = m.detail
		case m.kind == "http":
			row.NumRequests = int(m.requests.Load())
		}
		if row.NumErrors > 0 {
			row.LastError = lastError
		}
		row.AverageProcessingTime = row.ProcessingTime / time.Duration(max(row.NumRequests, int(h.Calls), 1))
		stats.Endpoints = append(stats.Endpoints, row)
	}
	return stats
}
