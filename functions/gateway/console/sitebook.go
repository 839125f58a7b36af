package console

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// siteBook contains the sites that this site knows.
type siteBook struct {
	own   federation.SiteID
	names map[federation.SiteID]string
	away  map[federation.SiteID]*time.Time // the last heartbeat of each site whose link is down
	down  []federation.SiteID              // like away, without the links that only the peer reports as down
	// pending contains the sites that lack an entry, by its ID.
	pending map[string][]federation.SiteID
	// isComplete is false if the known sites could not be read.
	isComplete bool
}

// siteBook returns the known sites. If they are not available, it contains only this site.
func (k *Console) siteBook(r *http.Request) siteBook {
	b := siteBook{
		own: k.Site.ID, names: map[federation.SiteID]string{k.Site.ID: k.Site.Name}, away: map[federation.SiteID]*time.Time{},
	}
	t, err := call(r.Context(), k, ask.Topology, ask.None{})
	if err != nil {
		k.OnInternalError(r.Context(), err)
	}
	b.isComplete = err == nil
	for _, s := range t.Sites {
		b.names[s.ID] = s.Name
	}
	for _, l := range meshmap.Links(t) {
		if l.Status() == federation.Down {
			b.away[l.Peer.ID] = l.LastHeartbeatAt
		}
		if l.Link.Status == federation.Down {
			b.down = append(b.down, l.Peer.ID)
		}
	}
	return b
}

// addPending adds which sites lack the entries of a case.
func (b *siteBook) addPending(entries []ask.TimelineEntry) {
	b.pending = map[string][]federation.SiteID{}
	for _, e := range entries {
		b.pending[e.ID] = e.PendingAt
	}
}

// name returns the name of a site, or its ID if the site is unknown here.
func (b siteBook) name(id federation.SiteID) string { return nameOf(b.names, id) }

// subject returns the name of a site for the start of a sentence.
func (b siteBook) subject(id federation.SiteID) string {
	if id == b.own {
		return "This site"
	}
	return b.name(id)
}

// peers returns the IDs of the other sites in the order of their names.
func (b siteBook) peers() []federation.SiteID {
	all := slices.Collect(maps.Keys(b.names))
	all = slices.DeleteFunc(all, func(id federation.SiteID) bool { return id == b.own })
	slices.SortFunc(all, func(x, y federation.SiteID) int {
		return cmp.Or(cmp.Compare(b.name(x), b.name(y)), cmp.Compare(x, y))
	})
	return all
}

// others returns the names of the given sites without this site and without the site except.
func (b siteBook) others(ids []federation.SiteID, except federation.SiteID) []string {
	var names []string
	for _, id := range ids {
		if id != b.own && id != except {
			names = append(names, b.name(id))
		}
	}
	return names
}

// isRemoved reports whether a site is not among the sites of the mesh.
func (b siteBook) isRemoved(id federation.SiteID) bool {
	_, isKnown := b.names[id]
	return b.isComplete && !isKnown
}

// isAway reports whether the link to a site is down.
func (b siteBook) isAway(id federation.SiteID) bool { _, away := b.away[id]; return away }

// unreachable returns that a site is unreachable, and since when if this is known.
func (b siteBook) unreachable(id federation.SiteID) string {
	if at := b.away[id]; at != nil {
		return b.name(id) + " is unreachable since " + momentInText(at)
	}
	return b.name(id) + " is unreachable"
}
