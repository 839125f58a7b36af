package function

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/shared/internal/jsonschema"
)

// MetadataReplica is the key of the replica ID in the metadata of a micro service. A replica is one micro service.
const MetadataReplica = "replica"

// addService registers the replica as a micro service. Its metadata names the triggers that send no reply.
func (r *Running) addService() (err error) {
	site := r.bus.site
	config := micro.Config{
		Name: r.fn.Name, Version: site.Version, Description: r.fn.Description,
		StatsHandler: func(e *micro.Endpoint) any { return r.endpointData(e.Name) },
		Metadata: map[string]string{
			"site": string(site.ID), "tier": string(site.Tier), "version": site.Version,
			"server": ServerName(r.bus.nc), MetadataReplica: r.id,
		},
	}
	if r.bus.machine != "" {
		config.Metadata["machine"] = r.bus.machine
	}
	for _, m := range r.meters {
		if m.kind != "reply" {
			config.Metadata["trigger."+m.trigger] = m.kind + " " + m.detail
		}
	}
	r.service, err = micro.AddService(r.bus.nc, config)
	if errors.Is(err, micro.ErrConfigValidation) { // micro needs a semantic version, but a site may have any
		config.Version = "0.0.0"
		r.service, err = micro.AddService(r.bus.nc, config)
	}
	if err != nil {
		return fmt.Errorf("registering the micro service: %w", err)
	}
	return nil
}

// addEndpoint adds a trigger to the service. Up to workers calls of handle run at the same time.
func (r *Running) addEndpoint(m *meter, queue string, workers int, meta map[string]string,
	handle func(micro.Request)) error {
	handler := func(req micro.Request) { handle(request{req, r.bus.nc}) }
	if workers = max(workers, 1); workers > 1 {
		handler = r.startWorkers(workers, handler)
	}
	return r.join(func() error {
		err := r.service.AddEndpoint(m.trigger, micro.HandlerFunc(handler), micro.WithEndpointSubject(m.detail),
			micro.WithEndpointQueueGroup(queue), micro.WithEndpointMetadata(meta),
			micro.WithEndpointPendingLimits(workers*maxWaiting, workers*maxWaitingBytes))
		if err != nil {
			return fmt.Errorf("adding the endpoint %q: %w", m.trigger, err)
		}
		return nil
	})
}

// startWorkers starts n workers, because micro calls the handler of an endpoint for one request at a time. It returns
// a handler that gives each request to a free worker, and waits while all are busy.
func (r *Running) startWorkers(n int, handle func(micro.Request)) func(micro.Request) {
	requests := make(chan micro.Request)
	for range n {
		go func() {
			for {
				select {
				case req := <-requests:
					handle(req)
					r.atWorkers.Add(-1)
				case <-r.base.Done():
					return
				}
			}
		}()
	}
	return func(req micro.Request) {
		r.atWorkers.Add(1)
		select {
		case requests <- req:
		case <-r.base.Done():
			r.atWorkers.Add(-1)
		}
	}
}

// leaveService stops the service, if there is one. It returns before its subscriptions are drained.
func (r *Running) leaveService() (failed error) {
	if r.service != nil {
		failed = r.service.Stop()
	}
	for _, sub := range r.extraStats {
		failed = errors.Join(failed, sub.Unsubscribe())
	}
	r.service, r.extraStats = nil, nil
	return failed
}

// stopService stops the service. It waits until each request that the server has sent to this replica is answered or
// at a worker, or until ctx ends.
func (r *Running) stopService(ctx context.Context) error {
	if r.service == nil { // the start has failed, or the replica stands aside
		return nil
	}
	failed := r.leaveService()
	// After the flush, the client has all requests. The barrier follows them through the subscriptions.
	if r.bus.nc.IsConnected() {
		if err := r.bus.nc.FlushTimeout(flushTimeout(ctx)); r.bus.nc.IsConnected() {
			failed = errors.Join(failed, err)
		}
	}
	drained := make(chan struct{})
	if err := r.bus.nc.Barrier(func() { close(drained) }); errors.Is(err, nats.ErrConnectionClosed) {
		return nil // the subscriptions have ended with the connection
	}
	select {
	case <-drained:
	case <-ctx.Done():
	}
	return failed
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
