package drill

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// killedBy contains the faults that stop a hub, with the number of its site.
var killedBy = map[string]int{"kill-primary": 0, "kill-standby": 1}

// killHub stops the NATS server of site number i without notice to the peers, and starts it again after the duration of
// the fault. The drill raises no alerts at this site meanwhile.
func (r *run) killHub(ctx context.Context, i int, report *drillreport.Report) error {
	if err := r.gatherAt(ctx, i); err != nil {
		return err
	}
	r.sites[i].running.Lock()
	defer r.sites[i].running.Unlock()
	hub := r.started.Sites[i]
	report.Killed, report.FaultAt = hub.ID().ID, time.Now().UTC()
	hub.StopServer()
	r.killedAt = time.Now()
	r.Progress(fmt.Sprintf("%s killed for %v ...", report.Killed, r.For))
	ended := sleep(ctx, r.For)
	report.HealedAt = time.Now().UTC()
	if err := errors.Join(ended, hub.StartServer()); err != nil { // the functions need their server to stop quickly
		return err
	}
	r.Progress(fmt.Sprintf("%s restarted ...", report.Killed))
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return hub.Ready(ctx)
}

// gatherAt moves all sites that are no hubs to hub number i, so that they must fail over when it is killed.
func (r *run) gatherAt(ctx context.Context, i int) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	sites := r.started.Sites[2:]
	setOtherLines := func(mode linkproxy.LineMode) error {
		for _, s := range sites {
			line := federation.LinkID(demo.SiteID(1-i), s.ID().ID)
			if _, err := r.lines.Set(ctx, line, linkproxy.Setting{Mode: mode}); err != nil {
				return err
			}
		}
		return nil
	}
	if err := setOtherLines(linkproxy.LineCut); err != nil {
		return err
	}
	for waiting := sites; len(waiting) > 0; {
		hub, err := waiting[0].Hub()
		if err == nil {
			err = sleep(ctx, topologyInterval)
		}
		if err != nil {
			return fmt.Errorf("moving %s to %s: %w", waiting[0].ID().ID, demo.SiteID(i), err)
		}
		if hub == demo.SiteID(i) {
			waiting = waiting[1:]
		}
	}
	return setOtherLines(linkproxy.LinePass)
}

// failoverSeconds returns the value for [drillreport.Report.FailoverSeconds]. queues has the alerts of each site.
func (r *run) failoverSeconds(report *drillreport.Report, queues [][]federation.Alert) *float64 {
	var longest time.Duration
	for i, from := range r.sites {
		isNew := map[string]bool{} // by title
		for _, a := range queues[i] {
			isNew[a.Title] = a.Origin == nil && a.CreatedAt.After(r.killedAt)
		}
		for j, to := range r.sites {
			if from == to || from.id == report.Killed || to.id == report.Killed {
				continue
			}
			first := report.HealedAt
			for _, a := range queues[j] {
				if isNew[a.Title] && a.Origin.ReceivedAt.Before(first) {
					first = a.Origin.ReceivedAt
				}
			}
			if first.Equal(report.HealedAt) {
				return nil
			}
			longest = max(longest, first.Sub(report.FaultAt))
		}
	}
	return new(longest.Seconds())
}
