package meshmap

import (
	"cmp"
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Limit returns a topology with at most n sites, for views that cannot show more. It keeps the local site, the sites
// with the worst links, and the links to these sites.
func Limit(t federation.Topology, n int) federation.Topology {
	if len(t.Sites) <= n {
		return t
	}
	severity := make(map[federation.SiteID]int, len(t.Links))
	for _, l := range t.Links {
		out, back := Halves(l)
		severity[l.Peer(t.SiteID)] = severityOf(Link{Out: out, Back: back}.Status())
	}
	severity[t.SiteID] = severityOf(federation.Down) + 1
	t.Sites = slices.Clone(t.Sites)
	slices.SortFunc(t.Sites, func(a, b federation.Site) int {
		return cmp.Or(cmp.Compare(severity[b.ID], severity[a.ID]), cmp.Compare(a.ID, b.ID))
	})
	t.Sites = t.Sites[:n]
	kept := make(map[federation.SiteID]bool, n)
	for _, s := range t.Sites {
		kept[s.ID] = true
	}
	t.Links = slices.DeleteFunc(slices.Clone(t.Links), func(l federation.Link) bool { return !kept[l.Peer(t.SiteID)] })
	return t
}
