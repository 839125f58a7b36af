package linkprobe

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// recheckTimeout limits an echo that is sent because of a report. An answer that takes longer is ignored; the regular
	// echoes then determine the state of the link.
	recheckTimeout = 150 * time.Millisecond
	// maxRechecks limits the echoes to a peer after one report, and recheckPause is the time between them. The server
	// updates its subscriptions shortly after the report, and an unhealthy link recovers with the third answered echo.
	maxRechecks, recheckPause = 10, 50 * time.Millisecond
	// maxLate is the number of unanswered echoes in a round above which the mesh is too busy for further rechecks.
	maxLate = 4
	// reportBatch is the maximum number of reports that are handled together. When a primary restarts, the server sends a
	// report about each leafnode and each function that connects.
	reportBatch = 1000
)

// Reasons for which a report is dropped. They are label values of a metric.
const (
	notLeafnode = "not a leafnode" // the connection of a function or a person, like most connections
	unknownSite = "an unknown site"
)

// report is the server's report about one of its connections.
type report struct {
	Client struct {
		Kind string `json:"kind"`
		// Name of a leafnode is the name of its server. The server of a site has the ID of the site as its name.
		Name string `json:"name"`
		// User is the user name from the certificate of a leafnode, so it proves the site. See [authority.User].
		User string `json:"user,omitempty"`
		Host string `json:"host,omitempty"`
		// Start and Stop are the times at which the connection was opened and closed.
		Start time.Time `json:"start,omitzero"`
		Stop  time.Time `json:"stop,omitzero"`
	} `json:"client"`
	// Reason is why the server closed the connection.
	Reason string `json:"reason,omitempty"`
}

func (r report) isLeafnode() bool { return r.Client.Kind == natsprivate.Leafnode }

// leafnodes returns the names of the reported leafnodes, and drops all other reports.
func leafnodes(reports []function.Received[report]) (names []federation.SiteID, dropped function.MessageErrors) {
	dropped = function.MessageErrors{}
	for i, r := range reports {
		switch name := machines.SiteOf(r.Value.Client.Name); {
		case !r.Value.isLeafnode():
			dropped[i] = function.Drop(notLeafnode)
		case !slices.Contains(names, name):
			names = append(names, name)
		}
	}
	return names, dropped
}

// onDisconnected probes the peers that may have become unreachable.
func (p prober) onDisconnected(ctx context.Context, reports []function.Received[report]) error {
	start := p.now()
	return p.followReports(ctx, reports, false, func(l federation.Link) bool {
		return !l.Probe.Outcome().Unreachable() && l.Probe.At.Before(start)
	})
}

// onConnected probes the peers that may have become reachable.
func (p prober) onConnected(ctx context.Context, reports []function.Received[report]) error {
	return p.followReports(ctx, reports, true, notAnswered)
}

func (p prober) followReports(ctx context.Context, reports []function.Received[report], isConnected bool,
	selected func(federation.Link) bool) error {
	names, dropped := leafnodes(reports)
	if len(names) == 0 {
		return dropped
	}
	if err := errors.Join(p.recordViolations(ctx, reports, names), p.recordDuplicates(ctx, reports)); err != nil {
		return err
	}
	links, err := p.affectedLinks(ctx, names, isConnected)
	if err == nil {
		err = p.probeUntilNone(ctx, links, selected)
	}
	if err != nil && ctx.Err() == nil {
		return err
	}
	return dropped
}

// recheck probes the peers after gossip contradicted the measured link state, and returns their number.
func (p prober) recheck(ctx context.Context) (peers int, err error) {
	s, links, err := p.readStar(ctx)
	own := p.bus.Site().ID
	var working, failed []federation.Link
	for _, l := range links {
		switch {
		case notAnswered(l) && !l.Probe.Path.Applies():
			failed = append(failed, l)
		case !s.behind[l.Peer(own)]:
			working = append(working, l)
		}
	}
	if err == nil {
		_, err = p.probeLinks(ctx, working, "")
	}
	if err != nil && ctx.Err() == nil {
		return len(links), err
	}
	return len(links), p.probeUntilNone(ctx, failed, notAnswered)
}

// publishRejected informs all sites that the local server rejected a leafnode. It publishes the name, but neither the
// address nor the credentials.
func (p prober) publishRejected(_ context.Context, r report) error {
	if !r.isLeafnode() {
		return function.Drop(notLeafnode)
	}
	site := machines.SiteOf(r.Client.Name)
	if !site.Valid() {
		return function.Drop(unknownSite)
	}
	var public report
	public.Client.Kind, public.Client.Name = r.Client.Kind, string(site)
	body, err := json.Marshal(public)
	if err != nil {
		return fmt.Errorf("encoding a rejected connection: %w", err)
	}
	return p.bus.Conn().Publish(subject.RefusedSite(site), body)
}

// recordRejected records that a primary or a relay rejected the leafnodes of peers. It does so only for unreachable
// peers, because anyone can connect with the name of a peer and a wrong password.
func (p prober) recordRejected(ctx context.Context, reports []function.Received[report]) error {
	names, dropped := leafnodes(reports)
	own := p.bus.Site().ID
	links, err := p.store.LinksTo(ctx, own, names)
	if err == nil {
		_, err = p.probeLinks(ctx, links, federation.Refused)
	}
	if err != nil && ctx.Err() == nil {
		return err
	}
	for i, r := range reports {
		isPeer := func(l federation.Link) bool { return l.Peer(own) == machines.SiteOf(r.Value.Client.Name) }
		if r.Value.isLeafnode() && !slices.ContainsFunc(links, isPeer) {
			dropped[i] = function.Drop(unknownSite)
		}
	}
	return dropped
}

func notAnswered(l federation.Link) bool { return l.Probe.Outcome() != federation.Answered }

// affectedLinks returns the links that may have changed because leafnodes with these names connected or disconnected.
//
// At a primary, these are the links to the sites with these names. It returns all links if there are no names or if one
// is not a known site, for example a relay. It also returns all links at a secondary, because its only leafnode leads
// to all peers, except for those that follow the link to its hub.
func (p prober) affectedLinks(ctx context.Context, names []federation.SiteID,
	isConnected bool) ([]federation.Link, error) {
	if p.bus.Site().Tier == federation.Primary && len(names) > 0 {
		links, err := p.store.LinksTo(ctx, p.bus.Site().ID, names)
		if err != nil || len(links) == len(names) {
			return links, err
		}
	}
	s, links, err := p.readStar(ctx)
	return slices.DeleteFunc(links, func(l federation.Link) bool {
		peer := l.Peer(p.bus.Site().ID)
		return s.behind[peer] && !slices.Contains(names, peer) && (!isConnected || !s.hubs[peer])
	}), err
}

// probeUntilNone repeatedly probes those of the links for which selected returns true. It stops when there is no such
// link, when many echoes are late, or after maxRechecks times. If ctx ends, it returns no error, because the regular
// echoes continue.
func (p prober) probeUntilNone(ctx context.Context, links []federation.Link,
	selected func(federation.Link) bool) (err error) {
	own := p.bus.Site().ID
	for round, late := 0, 0; round < maxRechecks && late <= maxLate && err == nil; round++ {
		if links = slices.DeleteFunc(links, func(l federation.Link) bool { return !selected(l) }); len(links) == 0 {
			break
		}
		peers := make([]federation.SiteID, len(links))
		for i, l := range links {
			peers[i] = l.Peer(own)
		}
		if late, err = p.probeLinks(ctx, links, ""); err == nil && backoff.Sleep(ctx, recheckPause) == nil {
			links, err = p.store.LinksTo(ctx, own, peers)
		}
		if ctx.Err() != nil {
			return nil
		}
	}
	return err
}

// sendRecheck sends one echo. Without an answer, ok is false, because it is too early to count the echo as lost.
func (p prober) sendRecheck(ctx context.Context, peer federation.SiteID) (e federation.Echo, ok bool) {
	e = p.send(ctx, peer, recheckTimeout)
	return e, e.Outcome != federation.Lost
}

// probeLinks sends one echo over each link and records the results. The parameter unreachable is the outcome to record
// for a disconnected peer. If it is empty, probeLinks records [federation.Disconnected], unless the peer is already
// known to be unreachable. It returns the number of echoes without a result.
func (p prober) probeLinks(ctx context.Context, links []federation.Link, unreachable federation.EchoOutcome) (
	late int, err error) {
	known := make(map[federation.SiteID]federation.EchoOutcome, len(links))
	for _, l := range links {
		known[l.Peer(p.bus.Site().ID)] = l.Probe.Outcome()
	}
	results := p.sendAll(ctx, slices.Sorted(maps.Keys(known)), p.sendRecheck)
	late = len(known) - len(results)
	for peer, e := range results {
		switch {
		case e.Outcome != federation.Disconnected:
		case unreachable != "":
			e.Outcome = unreachable
			results[peer] = e
		case known[peer].Unreachable():
			delete(results, peer)
		}
	}
	if len(results) == 0 {
		return late, nil
	}
	_, err = p.record(ctx, results)
	return late, err
}
