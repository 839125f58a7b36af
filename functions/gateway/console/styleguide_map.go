package console

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// guideMaps returns the map for meshes of each size and shape.
func (k *Console) guideMaps() guideSection {
	withStandby := func(i int, s *federation.Site) { s.Standby = i == 1 }
	section := guideSection{Name: "Shapes of the mesh"}
	for _, c := range []struct {
		name string
		mesh mesh
	}{
		{"long names", guideShape(5, nil, func(i int, s *federation.Site) {
			s.Name = []string{
				"Security Operations Centre Frankfurt am Main", strings.Repeat("W", federation.MaxSiteName),
				"São Paulo, Centro de Distribuição Norte", s.Name, "<b>Research & Development</b>",
			}[i]
		})},
		{"with a standby", guideShape(12, []int{10}, withStandby)},
		{"standby in use", guideShape(5, []int{0}, func(i int, s *federation.Site) {
			if withStandby(i, s); i > 1 {
				s.Hub = "site-001"
			}
		})},
		{"this site cut off", guideShape(5, []int{0, 1, 3, 4}, withStandby)},
		{"relays and a site without a known hub", guideShape(mapCards, nil, func(i int, s *federation.Site) {
			if i < mapCards-1 {
				s.Hub = []federation.SiteID{"relay-eu", "relay-us"}[i/6%2]
			}
		})},
		{"many sites", guideShape(200, []int{17, 88}, withStandby)},
	} {
		section.Parts = append(section.Parts, guidePart{
			Name: fmt.Sprintf("%d sites, %s: %s", len(c.mesh.Sites), c.name, c.mesh.Summary),
			HTML: k.part("map", "drawing", newDrawing(c.mesh), false),
		})
	}
	return section
}

// guideShape returns a mesh of n sites as the third one sees it. down contains the numbers of the unreachable sites.
func guideShape(n int, down []int, adjust func(int, *federation.Site)) mesh {
	names := strings.Fields("frankfurt london chicago johannesburg-plant madrid mumbai paris sao-paulo singapore " +
		"sydney tokyo warsaw")
	t := federation.Topology{SiteID: "site-002", GeneratedAt: guideTime}
	m := mesh{
		now: guideTime, Open: &federation.OpenAlertsList{}, Received: map[federation.SiteID]int{},
		Deliveries: map[federation.SiteID]federation.Delivery{},
	}
	for i := range n {
		s := federation.Site{ID: federation.SiteID(fmt.Sprintf("site-%03d", i)), Name: fmt.Sprintf("store-%03d", i)}
		if i < len(names) {
			s.Name = names[i]
			m.Open.Items = append(m.Open.Items, federation.OpenAlerts{Site: s.ID, Critical: []int{3, 0, 0, 1, 0, 0, 0}[i%7]})
		}
		s.Local = s.ID == t.SiteID
		adjust(i, &s)
		if t.Sites = append(t.Sites, s); s.Local {
			continue
		}
		l := federation.NewLink(t.SiteID, s.ID, guideTime)
		l.Latency = &federation.Latency{MedianMs: new(float64(11 + i*37%200))}
		if slices.Contains(down, i) {
			l.Status, l.Cause, l.Since = federation.Down, federation.TransportDisconnected, guideTime.Add(-time.Hour)
		}
		t.Links = append(t.Links, l)
		m.Received[s.ID], m.Deliveries[s.ID] = i*7%23, federation.Delivery{LastDay: &federation.AlertCounts{Stored: 12}}
	}
	t.Sites[0].Tier = federation.Primary
	m.setTopology(t)
	return m
}
