package function

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/shared/internal/jsonschema"
)

// MetadataReplica is the key of the replica ID in the metadata of a micro service. A replica is one micro service.
// Replicas of version 0.2.0 and older have several services with the same replica ID.
const MetadataReplica = "replica"

// serviceName matches the names that NATS micro allows for services and endpoints.
var serviceName = regexp.MustCompile(`^[\w-]+$`)

// addEndpoint lets a number of workers handle the messages of a trigger, each one message at a time.
func (r *Running) addEndpoint(m *meter, queue string, workers int, meta map[string]string,
	handle func(micro.Request)) error {
	if !serviceName.MatchString(m.trigger) {
		return fmt.Errorf("invalid endpoint name %q: use letters, digits, - and _", m.trigger)
	}
	m.endpoint = &micro.EndpointInfo{Name: m.trigger, Subject: m.detail, QueueGroup: queue, Metadata: meta}
	for range workers {
		sub, err := r.bus.nc.QueueSubscribe(m.detail, queue, func(msg *nats.Msg) {
			m.requests.Add(1)
			handle(request{msg})
		})
		if err == nil {
			r.subscriptions = append(r.subscriptions, sub)
			err = sub.SetPendingLimits(maxWaiting, maxWaitingBytes)
		}
		if err != nil {
			return fmt.Errorf("adding the endpoint %s: %w", m.trigger, err)
		}
	}
	return nil
}

// register answers the discovery of NATS micro for the started triggers. It does not use [micro.AddService], which
// lists an endpoint once per worker, and cannot count work that comes from streams and schedules.
func (r *Running) register() error {
	if !serviceName.MatchString(r.fn.Name) {
		return fmt.Errorf("invalid service name %q: use letters, digits, - and _", r.fn.Name)
	}
	info, started := r.describe(), time.Now().UTC()
	id := info.ServiceIdentity
	return errors.Join(
		answer(r, micro.InfoVerb, func() micro.Info { return info }),
		answer(r, micro.PingVerb, func() micro.Ping { return micro.Ping{ServiceIdentity: id, Type: micro.PingResponseType} }),
		answer(r, micro.StatsVerb, func() micro.Stats {
			return micro.Stats{ServiceIdentity: id, Type: micro.StatsResponseType, Started: started, Endpoints: r.statistics()}
		}),
	)
}

// answer subscribes to one kind of discovery request, for all services, for this function and for this replica.
func answer[Response any](r *Running, verb micro.Verb, response func() Response) error {
	subj := micro.APIPrefix
	for _, token := range []string{verb.String(), r.fn.Name, r.id} {
		subj += "." + token
		sub, err := r.bus.nc.Subscribe(subj, func(msg *nats.Msg) {
			if err := (request{msg}).RespondJSON(response()); err != nil {
				r.log.Debug("failed to answer the discovery", "error", err)
			}
		})
		if err != nil {
			return fmt.Errorf("registering the micro service: %w", err)
		}
		r.subscriptions = append(r.subscriptions, sub)
	}
	return nil
}

// describe returns the replica with its endpoints. The metadata names the other triggers.
func (r *Running) describe() micro.Info {
	site := r.bus.site
	info := micro.Info{Type: micro.InfoResponseType, Description: r.fn.Description}
	info.Name, info.ID, info.Version = r.fn.Name, r.id, site.Version
	info.Metadata = map[string]string{
		"site": string(site.ID), "tier": string(site.Tier), "version": site.Version,
		"server": ServerName(r.bus.nc), MetadataReplica: r.id,
	}
	for _, m := range r.meters {
		if m.kind != "reply" {
			info.Metadata["trigger."+m.trigger] = m.kind + " " + m.detail
		}
		if m.endpoint != nil {
			info.Endpoints = append(info.Endpoints, *m.endpoint)
		}
	}
	return info
}

// describeEndpoint returns the metadata of an endpoint. It omits a schema that cannot be generated.
func (r *Running) describeEndpoint(doc string, request, response reflect.Type) map[string]string {
	meta := map[string]string{"trigger": "reply", "description": doc}
	if r.schemas == nil {
		r.schemas = jsonschema.New()
	}
	for key, t := range map[string]reflect.Type{"request": request, "response": response} {
		schema, err := r.schemas.Of(t)
		var top struct{ Properties map[string]json.RawMessage }
		if err == nil {
			err = json.Unmarshal([]byte(schema), &top)
		}
		if err != nil {
			r.log.Warn("endpoint has no schema", "error", err)
			continue
		}
		if meta[key+"_schema"] = schema; len(top.Properties) > 0 {
			meta[key+"_fields"] = strings.Join(slices.Sorted(maps.Keys(top.Properties)), ", ")
		}
	}
	return meta
}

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

// statistics returns one row per trigger. The first is that of the health endpoint, whose data has further details
// about the triggers that send no reply.
func (r *Running) statistics() (rows []*micro.EndpointStats) {
	triggers := map[string]triggerCounts{}
	for _, m := range r.meters {
		h := m.health()
		row := &micro.EndpointStats{
			Name: h.Name, QueueGroup: r.queue(), NumRequests: int(h.Calls), NumErrors: int(h.Errors),
			ProcessingTime: time.Duration(m.busy.Load()),
			Subject:        m.kind + " " + m.detail, // the nats command rejects an empty subject
		}
		if n := m.requests.Load(); n > 0 {
			row.NumRequests = int(n)
		}
		if m.endpoint != nil {
			row.Subject, row.QueueGroup = m.endpoint.Subject, m.endpoint.QueueGroup
		}
		if h.Errors > 0 {
			row.LastError = lastError
		}
		row.AverageProcessingTime = row.ProcessingTime / time.Duration(max(row.NumRequests, 1))
		if rows = append(rows, row); h.Kind != "reply" {
			triggers[h.Name] = triggerCounts{h.Kind, h.Calls, h.Errors, h.InFlight, h.LastAt}
		}
	}
	var err error
	if rows[0].Data, err = json.Marshal(map[string]map[string]triggerCounts{"triggers": triggers}); err != nil {
		r.log.Warn("failed to encode the statistics", "error", err)
	}
	return rows
}
