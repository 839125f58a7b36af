package sources

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/source"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// reloadInterval is the time between two checks of the file with the sources.
const reloadInterval = time.Second

// started is a running worker.
type started struct {
	*worker
	stop context.CancelFunc
	done chan struct{}
}

// supervise runs one worker per source until ctx ends. It restarts a worker if its source or a mapping has changed.
func (s *sources) supervise(ctx context.Context) error {
	hostname, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("reading the name of the machine: %w", err)
	}
	replica := hostname + "/" + rand.Text()
	var running []started
	defer func() { stopAll(running) }()
	for {
		all, _ := s.configured()         // the list of the sources shows the error
		mappings, _ := s.mappings.Read() // /health shows the invalid ones
		var kept, outdated []started
		for _, r := range running {
			usesMappings := r.Kind() != federation.SourceIndicators
			if slices.ContainsFunc(all, r.runs) && (!usesMappings || slices.Equal(r.mappings, mappings)) {
				kept = append(kept, r)
			} else {
				outdated = append(outdated, r)
			}
		}
		stopAll(outdated) // first, because a new worker may need the same port
		running = kept
		for _, src := range all {
			if src.RunsOn(hostname) && !slices.ContainsFunc(running, func(r started) bool { return r.runs(src) }) {
				running = append(running, s.start(ctx, src, replica, mappings))
			}
		}
		if backoff.Sleep(ctx, backoff.Aligned(reloadInterval)) != nil {
			return nil
		}
	}
}

// runs reports whether the worker runs exactly this source.
func (r started) runs(src source.Source) bool { return reflect.DeepEqual(r.Source, src) }

func (s *sources) start(ctx context.Context, src source.Source, replica string, mappings []*sensor.Mapping) started {
	w := &worker{Source: src, site: s, replica: replica, mappings: mappings, log: s.log.With("source", src.Name)}
	w.report.Name = src.Name
	ctx, stop := context.WithCancel(ctx)
	r := started{w, stop, make(chan struct{})}
	go func() {
		defer close(r.done)
		w.run(ctx)
	}()
	return r
}

func stopAll(all []started) {
	for _, r := range all {
		r.stop()
	}
	for _, r := range all {
		<-r.done
	}
}

// retryDelay returns the pause after an attempt that has failed, counted from 0.
func retryDelay(attempt int) time.Duration {
	return backoff.Delay(attempt, 250*time.Millisecond, 5*time.Second)
}
