package meshmap

import (
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Matrix contains the latency between any two sites.
type Matrix struct {
	Sites []federation.SiteID
	// Rows[i][j] is the measurement of site i for its link to site j.
	Rows [][]Cell
}

// Cell is one direction of a link. Link is empty between a site and itself.
type Cell struct {
	Half
	From, To federation.SiteID
	Link     string
}

// NewMatrix combines the measurements of several sites. If peers does not contain the topology of a site, NewMatrix
// uses the last heartbeat of that site.
func NewMatrix(own federation.Topology, peers ...federation.Topology) Matrix {
	type direction struct{ from, to federation.SiteID }
	halves := map[direction]Half{}
	for _, l := range own.Links {
		peer := l.Peer(own.SiteID)
		halves[direction{own.SiteID, peer}], halves[direction{peer, own.SiteID}] = Halves(l)
	}
	for _, t := range peers {
		for _, l := range t.Links {
			halves[direction{t.SiteID, l.Peer(t.SiteID)}], _ = Halves(l)
		}
	}
	m := Matrix{}
	for _, s := range own.Sites {
		m.Sites = append(m.Sites, s.ID)
	}
	slices.Sort(m.Sites)
	for _, from := range m.Sites {
		row := make([]Cell, len(m.Sites))
		for i, to := range m.Sites {
			row[i] = Cell{From: from, To: to, Half: Half{Status: Unknown}}
			if from == to {
				continue
			}
			row[i].Link = federation.LinkID(from, to)
			if h, known := halves[direction{from, to}]; known {
				row[i].Half = h
			}
		}
		m.Rows = append(m.Rows, row)
	}
	return m
}
