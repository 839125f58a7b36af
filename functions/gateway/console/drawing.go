package console

import (
	"fmt"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/internal/mesh/meshtree"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// drawing is the map of the sites. The hubs and the wings are columns of the same height, each with equal rows. So the
// browser can wrap names of any length, and the ends of a line are still known as shares of that height.
type drawing struct {
	Hubs       []*siteCard
	West, East wing
	Roots      []*siteCard // the same cards as a tree, for narrow screens
	// Small are the sites without a card. Their group takes the place of the east wing.
	Small      []*siteCard
	SmallTitle string
	Left       int // number of sites that do not fit into the group
}

// wing contains the sites on one side of the hubs, and the lines to them.
type wing struct {
	Cards  []*siteCard
	Curves []curve
}

// curve is a line from a hub to a site, or to the group if Site is empty. From and To are percentages of the height.
type curve struct {
	Site     federation.SiteID
	State    federation.LinkStatus
	IsStrong bool
	From, To float32
}

// siteCard is a site or a relay on the map.
type siteCard struct {
	*meshtree.Node
	Href, Caption, Detail string
	Critical              string // number of open critical alerts, or empty
	Trouble               string // the worst problem of the site, or empty
	LineText              string
	Traffic               string // the alerts from and to a hub; other sites have them in Detail
	// Above and Below are the states of the lines to the neighbours of a hub. They are empty without a neighbour.
	Above, Below federation.LinkStatus
	Branches     []*siteCard
}

func newDrawing(m mesh) drawing {
	tree := meshtree.New(m.Topology)
	var d drawing
	for _, n := range tree.Hubs {
		d.addHub(m.hubCard(n))
	}
	cards := make([]*siteCard, len(tree.Leaves))
	for i, n := range tree.Leaves {
		cards[i] = m.card(n)
	}
	if len(m.Sites) <= mapCards {
		d.West, d.East = d.wingOf(cards[:len(cards)/2]), d.wingOf(cards[len(cards)/2:])
	} else {
		d.group(cards)
	}
	for _, c := range slices.Concat(d.Hubs, d.West.Cards, d.East.Cards) {
		if i := d.hubIndex(c); i >= 0 {
			d.Hubs[i].Branches = append(d.Hubs[i].Branches, c)
		} else {
			d.Roots = append(d.Roots, c)
		}
	}
	return d
}

// addHub adds a hub below the others.
func (d *drawing) addHub(c *siteCard) {
	if len(d.Hubs) > 0 {
		last := d.Hubs[len(d.Hubs)-1]
		switch {
		case c.Parent == last.Node:
			c.Above = c.Line
		case c.Role == meshtree.Relay && last.Role == meshtree.Relay && c.Works() && last.Works():
			c.Above = federation.Healthy
		default:
			c.Above = meshmap.Unknown
		}
		last.Below = c.Above
	}
	d.Hubs = append(d.Hubs, c)
}

// hubIndex returns the row of the hub of a card, or -1.
func (d *drawing) hubIndex(c *siteCard) int {
	return slices.IndexFunc(d.Hubs, func(h *siteCard) bool { return h.Node == c.Parent })
}

// middle returns the middle of row i of n as a percentage of the height.
func middle(i, n int) float32 { return (100*float32(i) + 50) / float32(n) }

func (d *drawing) wingOf(cards []*siteCard) wing {
	w := wing{Cards: cards}
	for i, c := range cards {
		w.Curves = append(w.Curves, curve{c.ID, c.Line, c.Local, middle(d.hubIndex(c), len(d.Hubs)), middle(i, len(cards))})
	}
	return w
}

// group puts the sites that need attention into the west wing, and the others into the group.
func (d *drawing) group(cards []*siteCard) {
	reasons := []func(*siteCard) bool{ // the most important first
		func(c *siteCard) bool { return c.Local || c.Role == federation.RolePrimary },
		func(c *siteCard) bool { return c.State == federation.Down },
		func(c *siteCard) bool { return c.State == federation.LinkDegraded || c.Trouble != "" },
		func(c *siteCard) bool { return c.Critical != "" },
	}
	isLarge := map[*siteCard]bool{}
	for _, applies := range reasons {
		for _, c := range cards {
			if len(isLarge) < mapCards/2 && applies(c) {
				isLarge[c] = true
			}
		}
	}
	d.West = d.wingOf(slices.DeleteFunc(slices.Clone(cards), func(c *siteCard) bool { return !isLarge[c] }))
	small := slices.DeleteFunc(cards, func(c *siteCard) bool { return isLarge[c] })
	d.Small, d.Left = limitRows(small, func(c *siteCard) bool { return c.Problem+c.Trouble+c.Critical != "" })

	byState, lines := map[federation.LinkStatus]int{}, map[*meshtree.Node]federation.LinkStatus{}
	for _, c := range small {
		byState[c.State]++
		if lines[c.Parent] != federation.Healthy {
			lines[c.Parent] = c.Line
		}
	}
	for i, h := range d.Hubs {
		if state, y := lines[h.Node], middle(i, len(d.Hubs)); state != "" {
			d.East.Curves = append(d.East.Curves, curve{State: state, IsStrong: true, From: y, To: y})
		}
	}
	var parts []string
	for _, s := range []federation.LinkStatus{
		federation.Healthy, federation.LinkDegraded, federation.Down, meshmap.Unknown,
	} {
		if n := byState[s]; n > 0 {
			parts = append(parts, plural(n, "connection")+" "+string(s))
		}
	}
	d.SmallTitle = strings.Join(parts, ", ")
}

func (m mesh) card(n *meshtree.Node) *siteCard {
	c := &siteCard{Node: n, Caption: upperFirst(strings.Join(n.Labels(), " · ")), Detail: n.Problem}
	if n.Local {
		c.Href = "/sites/" + string(n.ID)
	} else if n.Link.ID != "" {
		c.Href = "/links/" + n.Link.ID
	}
	if m.Open != nil {
		if open, mark := m.Open.Of(n.ID).Critical, marksOf(*m.Open).Critical; open > 0 || mark != "" {
			c.Critical = count(open) + mark
		}
	}
	switch ms := n.RoundTrip(); {
	case n.Parent == nil:
	case n.Line == federation.Down:
		c.LineText = "down"
	case ms != nil:
		c.LineText = meshmap.Milliseconds(ms)
	}
	found := problems.At(n.ID, m.Problems)
	if len(found) > 0 {
		c.Trouble = problems.Phrase(found[0].Kind)
	}
	waiting, _ := m.backlog(n.ID)
	switch sent := m.Deliveries[n.ID].LastDay; {
	case problems.Has(found, problems.Database): // the state of the link only follows
		c.Detail = c.Trouble
	case n.Problem != "" && waiting > 0:
		c.Detail += " · backlog: " + count(waiting)
	case n.Problem != "":
		c.Detail += m.sinceText(n.Link.Since)
	case c.Trouble != "":
		c.Detail = c.Trouble
	case sent != nil && m.Received != nil:
		c.Detail = fmt.Sprintf("%s received, %s sent", count(m.Received[n.ID]), count(sent.Stored))
	}
	return c
}

// hubCard returns the card of a hub. Unless there is more to say, it counts the sites of the hub.
func (m mesh) hubCard(n *meshtree.Node) *siteCard {
	c := m.card(n)
	connected := 0
	for _, child := range n.Children {
		if child.Works() {
			connected++
		}
	}
	switch {
	case n.Problem != "" || c.Trouble != "":
	case connected == 0 && n.Role == federation.RoleStandby:
		c.Traffic, c.Detail = c.Detail, "ready to take over"
	default:
		c.Traffic, c.Detail = c.Detail, plural(connected, "site")+" connected"
	}
	return c
}
