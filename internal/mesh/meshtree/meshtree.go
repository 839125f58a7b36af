// Package meshtree arranges the sites of a topology by their real connections: each site is below its hub. The map, the
// wall and "auroramesh topology" draw this tree.
package meshtree

import (
	"cmp"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Relay is the role of a hub that is no site.
const Relay federation.Role = "relay"

// Node is a site or a hub. The node without an ID stands for the hubs that the local site does not know.
type Node struct {
	federation.Site
	Parent   *Node
	Children []*Node // the standby first, then by ID
	// Link is the link from the local site. It is zero for that site itself and for a relay.
	Link federation.Link
	// State is that of the node, and Line that of the connection to its parent. Both are [meshmap.Unknown] if another
	// failure hides them.
	State, Line federation.LinkStatus
	// Problem describes a state that is not healthy in a few words.
	Problem string
}

// Tree contains each node once. The order depends neither on the states nor on the local site.
type Tree struct {
	Hubs   []*Node // the primary, the standby, the relays by name, and the unknown hub
	Leaves []*Node // by ID
}

// New returns the tree of a topology.
func New(t federation.Topology) Tree {
	t = findings.Explain(t)
	var tree Tree
	sites := make(map[federation.SiteID]*Node, len(t.Sites))
	hasRelays := slices.ContainsFunc(t.Sites, func(s federation.Site) bool {
		return s.Role == federation.RolePrimary && s.Hub != ""
	})
	for _, s := range t.Sites {
		n := newNode(s)
		sites[s.ID] = n
		if len(t.Sites) == 1 || s.Role != federation.RoleSecondary && !hasRelays {
			tree.Hubs = append(tree.Hubs, n)
		} else {
			tree.Leaves = append(tree.Leaves, n)
		}
	}
	for _, l := range t.Links {
		if n := sites[l.Peer(t.SiteID)]; n != nil {
			n.Link = l
		}
	}
	tree.connect(sites)
	tree.judge(t.Findings)
	return tree
}

func newNode(s federation.Site) *Node {
	s.Name = cmp.Or(s.Name, string(s.ID))
	return &Node{Site: s, State: federation.Healthy, Line: federation.Healthy}
}

// connect sorts the nodes, sets their parents, and adds the hubs that are no sites.
func (t *Tree) connect(sites map[federation.SiteID]*Node) {
	hubs := map[federation.SiteID]*Node{}
	for _, h := range t.Hubs {
		hubs[h.ID] = h
		if p := sites[h.Hub]; p != nil && p != h && p.Role == federation.RolePrimary {
			h.Parent, p.Children = p, append(p.Children, h)
		}
	}
	slices.SortFunc(t.Leaves, func(a, b *Node) int { return cmp.Compare(a.ID, b.ID) })
	for _, n := range t.Leaves {
		hub := federation.Site{ID: n.Hub, Role: Relay}
		if n.Hub == "" || hubs[n.Hub] == nil && sites[n.Hub] != nil { // for example, a former standby
			hub = federation.Site{Name: "Unknown hub"}
		}
		if hubs[hub.ID] == nil {
			hubs[hub.ID] = newNode(hub)
			t.Hubs = append(t.Hubs, hubs[hub.ID])
		}
		n.Parent = hubs[hub.ID]
		n.Parent.Children = append(n.Parent.Children, n)
	}
	order := []federation.Role{federation.RolePrimary, federation.RoleStandby, Relay, ""}
	slices.SortFunc(t.Hubs, func(a, b *Node) int {
		return cmp.Or(slices.Index(order, a.Role)-slices.Index(order, b.Role), cmp.Compare(a.ID, b.ID))
	})
}

// judge sets the states from the findings.
func (t *Tree) judge(found []federation.MeshFinding) {
	bySubject, byLink := map[federation.SiteID]federation.MeshFinding{}, map[string]federation.MeshFinding{}
	for _, f := range slices.Backward(found) { // the worst stays
		bySubject[f.Subject], byLink[f.LinkID] = f, f
	}
	isAlone := len(found) > 0 && found[0].Alone
	for _, n := range slices.Concat(t.Hubs, t.Leaves) {
		f, isSubject := bySubject[n.ID]
		switch {
		case isSubject && f.Kind != federation.FindingNoHub:
			n.State, n.Problem = f.Status, cmp.Or(problems[f.Kind], strings.ReplaceAll(string(f.Kind), "_", " "))
		case n.Local && isAlone && found[0].Kind == federation.FindingNoHub:
			n.State, n.Problem = found[0].Status, "no connection"
		case !n.Local && (isAlone || hidesSites(byLink[cmp.Or(n.Link.Follows, n.Link.ID)])):
			n.State, n.Problem = meshmap.Unknown, "unknown"
		}
		switch n.Line = n.State; {
		case n.Local && isAlone:
			n.Line = found[0].Status
		case n.Role == federation.RoleStandby && n.Parent != nil && n.Parent.State == federation.Down:
			n.Line = federation.Down
		}
	}
}

// problems contains the words for the kinds of findings whose names do not fit.
var problems = map[federation.MeshFindingKind]string{
	federation.FindingDuplicate: "runs twice", federation.FindingSilent: "no answer",
	federation.FindingLossy: "loses packets", federation.FindingClock: "clock differs",
}

// hidesSites reports whether the sites behind the subject of a finding do not answer.
func hidesSites(f federation.MeshFinding) bool {
	return f.Status == federation.Down || f.Kind == federation.FindingCutOff || f.Kind == federation.FindingSilent
}

// Works reports whether the connection of the node to its parent is known to work, although perhaps badly.
func (n *Node) Works() bool { return n.Line == federation.Healthy || n.Line == federation.LinkDegraded }

// RoundTrip returns the median time in milliseconds from the local site to the far end of the connection of the node,
// and back. It is nil if unknown.
func (n *Node) RoundTrip() *float64 {
	far := n
	if n.Parent != nil && (n.Local || slices.ContainsFunc(n.Children, func(c *Node) bool { return c.Local })) {
		far = n.Parent
	}
	if out, _ := meshmap.Halves(far.Link); out.Latency != nil && n.Works() {
		return out.Latency.MedianMs
	}
	return nil
}

// Labels returns the role of the node unless it is a secondary site, and "this site" for the local site.
func (n *Node) Labels() (labels []string) {
	if n.Role != "" && n.Role != federation.RoleSecondary {
		labels = append(labels, string(n.Role))
	}
	if n.Local {
		labels = append(labels, "this site")
	}
	return labels
}
