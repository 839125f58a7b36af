package notify

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// settleTime is the time for which a link must keep a new status before the targets are notified. Within it, a silent
	// line is disconnected and the sites change to the standby, so that one fault gives one message.
	settleTime = 10 * time.Second
	// endTime is the same for the end of a fault. It is longer, because a bad line often works for some seconds.
	endTime = 30 * time.Second
)

// linkChange is a status of a link that differs from the reported one.
type linkChange struct {
	federation.Transition
	text    string
	finding *federation.MeshFinding // nil if the fault has ended
}

// linkWatch remembers since when this replica has seen each change.
type linkWatch struct {
	mu   sync.Mutex
	seen map[string]federation.Transition
}

// settled returns those changes that have lasted long enough, with the time at which they were first seen.
func (w *linkWatch) settled(changes []linkChange, now time.Time) (due []linkChange) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.seen
	w.seen = map[string]federation.Transition{}
	for _, c := range changes {
		if c.At = now; before[c.ID].To == c.To && before[c.ID].At.Before(now) {
			c.At = before[c.ID].At
		}
		wait := settleTime
		if c.finding == nil {
			wait = endTime
		}
		if w.seen[c.ID] = c.Transition; now.Sub(c.At) >= wait {
			due = append(due, c)
		}
	}
	return due
}

// linkChanges compares the findings with the reported changes. A link that follows another keeps its reported status.
func linkChanges(t federation.Topology, reported map[string]federation.Transition) (all []linkChange) {
	add := func(c linkChange, to federation.LinkStatus) {
		if c.From, c.To = cmp.Or(reported[c.ID].To, string(federation.Healthy)), string(to); c.From != c.To {
			all = append(all, c)
		}
	}
	exists := map[string]bool{}
	for _, l := range t.Links {
		exists[l.ID] = true
		c := linkChange{Transition: federation.Transition{ID: l.ID, Cause: l.Cause}}
		if l.HeartbeatAgeSeconds != nil {
			c.HeartbeatAgeSeconds = *l.HeartbeatAgeSeconds
		}
		if i := slices.IndexFunc(t.Findings, func(f federation.MeshFinding) bool { return f.LinkID == l.ID }); i >= 0 {
			f := &t.Findings[i]
			c.finding, c.text = f, f.Title+". "+f.Detail+" "+f.NextStep
			isSameFault := reported[l.ID].To == string(federation.Down) &&
				(f.Kind == federation.FindingLossy || f.Kind == federation.FindingSilent)
			if !isSameFault {
				add(c, f.Status)
			}
		} else if l.Follows == "" {
			c.text = fmt.Sprintf("The link to %s is healthy again.", l.Peer(t.SiteID))
			add(c, federation.Healthy)
		}
	}
	for id := range reported {
		if !exists[id] {
			text := fmt.Sprintf("The link %s was removed with its site.", id)
			add(linkChange{Transition: federation.Transition{ID: id}, text: text}, federation.Healthy)
		}
	}
	return all
}

// watchLinks stores one notification when a finding begins, and one when it ends.
func (n notify) watchLinks(ctx context.Context) (isPending bool, _ error) {
	file, err := n.file.read()
	if err != nil || !slices.ContainsFunc(file.Sorted(), func(t *target.Target) bool { return len(t.Links) > 0 }) {
		return false, nil //nolint:nilerr // as in send
	}
	topology, err := function.Ask(ctx, n.bus, n.bus.Site().ID, ask.Topology, ask.None{})
	if err != nil {
		return false, err
	}
	reported, err := n.store.ReportedLinks(ctx)
	if err != nil {
		return false, err
	}
	changes := linkChanges(topology, reported)
	for _, c := range n.links.settled(changes, n.now().UTC()) {
		if err := n.reportLink(ctx, file, c, reported[c.ID]); err != nil {
			return false, err
		}
	}
	return len(changes) > 0 || len(topology.Findings) > 0, nil
}

func (n notify) reportLink(ctx context.Context, file *target.File, c linkChange, last federation.Transition) error {
	var all []federation.Notification
	for _, t := range file.Sorted() {
		if !t.WantsLink(c.Transition) {
			continue
		}
		one, err := file.FindingNotification(t, c.Transition, c.text, c.finding)
		if err != nil {
			return err
		}
		// The key is the same at each replica and after a crash, so the notification is stored once.
		one.About = fmt.Sprintf("link/%s/%s/%d", c.ID, c.To, last.At.UnixMicro())
		all = append(all, one)
	}
	if err := n.queue(ctx, "", all); err != nil {
		return err
	}
	return n.store.SetReportedLink(ctx, c.Transition)
}
