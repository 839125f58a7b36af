package timeline

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// readersTimeout limits the wait for the function sitelog, so that timelines also work without it.
const readersTimeout = 2 * time.Second

// readers returns the peers with the entries that they have not read. ok is false if they are not available.
func (t timeline) readers(ctx context.Context, q ask.LogReadersQuery) (_ []federation.LogReader, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, readersTimeout)
	defer cancel()
	all, err := function.Ask(ctx, t.bus, t.bus.Site().ID, ask.LogReaders, q)
	if err != nil {
		t.log.WarnContext(ctx, "failed to read which sites lack entries", "error", err)
	}
	return all.Items, err == nil
}

// isOutgoing reports whether this site has written an entry for other sites.
func (t timeline) isOutgoing(e ask.TimelineEntry) bool {
	return e.Site == t.bus.Site().ID && e.TLP.Shareable()
}

// markPending adds to each entry the readers that lack it, or that they are not known.
func (t timeline) markPending(entries []ask.TimelineEntry, readers []federation.LogReader, areKnown bool) {
	lacking := map[string][]federation.SiteID{}
	for _, r := range readers {
		for _, id := range r.Unread {
			lacking[id] = append(lacking[id], r.Site)
		}
	}
	for i, e := range entries {
		if t.isOutgoing(e) {
			entries[i].PendingAt, entries[i].PendingUnknown = lacking[e.ID], !areKnown
		}
	}
}

// markPendingInCase adds to each entry of a case the participants that lack it.
func (t timeline) markPendingInCase(ctx context.Context, id string, entries []ask.TimelineEntry) error {
	if !slices.ContainsFunc(entries, t.isOutgoing) {
		return nil
	}
	readers, ok := t.readers(ctx, ask.LogReadersQuery{CaseID: id})
	if ok && !slices.ContainsFunc(readers, func(r federation.LogReader) bool { return len(r.Unread) > 0 }) {
		return nil
	}
	c, err := t.store.Case(ctx, id)
	if err != nil {
		return err
	}
	t.markPending(entries, slices.DeleteFunc(readers, func(r federation.LogReader) bool {
		return !c.Participates(r.Site)
	}), ok)
	return nil
}

// markPendingInAlert adds to the timeline of an alert which sites lack its entries, and whether its origin is away.
func (t timeline) markPendingInAlert(ctx context.Context, a federation.Alert, all *ask.AlertTimeline) error {
	if o := a.Origin; o != nil {
		link, _, err := t.store.FindLink(ctx, federation.LinkID(t.bus.Site().ID, o.SiteID))
		if err != nil {
			return err
		}
		rebuilt, err := t.store.Rebuilds(ctx)
		if err != nil {
			return err
		}
		if rebuilt.IsFormerAlert(o.SiteID, a.CreatedAt) {
			all.OriginAway = &federation.AwayOrigin{Site: o.SiteID, Rebuilt: true}
		} else if audience.IsAway(link) {
			all.OriginAway = &federation.AwayOrigin{Site: o.SiteID, Link: link.Status, LastHeartbeatAt: link.LastHeartbeatAt}
		}
	}
	if all.OriginAway == nil && !slices.ContainsFunc(all.Items, t.isOutgoing) {
		return nil
	}
	links, err := t.links(ctx)
	if err != nil {
		return err
	}
	readers, ok := t.readers(ctx, ask.LogReadersQuery{AlertID: a.ID})
	all.PendingUnknown = !ok
	t.markPending(all.Items, readers, ok)
	isDirect := map[federation.SiteID]bool{}
	for _, r := range readers {
		isDirect[r.Site] = !r.NeedsOrigin
		if len(r.Unread) > 0 && audience.IsAway(links[r.Site]) {
			all.Delayed = append(all.Delayed, r.Site)
		}
	}
	for _, site := range slices.Sorted(maps.Keys(links)) {
		switch o := all.OriginAway; {
		case o == nil, !ok, site == o.Site, audience.IsAway(links[site]):
		case isDirect[site]:
			o.Reached = append(o.Reached, site)
		default:
			o.Excluded = append(o.Excluded, site)
		}
	}
	return nil
}
