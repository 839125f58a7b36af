package console

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var tags = regexp.MustCompile(`<[^>]*>`)

func TestMeshPagesShowInvisibleCharactersOfSiteNames(t *testing.T) {
	m := guideMesh(8)
	for i := range m.Sites {
		m.Sites[i].Name = fmt.Sprintf("Site \u202e%d", i)
	}
	m.Summary = "" // so that the findings get these names
	m.setTopology(m.Topology)
	l := m.Links[0]
	link := newLinkPage(m, l, m.Histories[l.ID], 24)
	link.addDeliveries(guideDeliveriesOf(l.Peer.ID), m)
	k := New(Config{})
	for page, data := range map[string]any{
		"map": newMapPage(m, linkFilter{}), "wall": newWallPage(m), "site": newSitePage(m, m.Sites[1]), "link": link,
		"matrix":     matrixPage{Summary: m.Summary, Matrix: meshmap.NewMatrix(m.Topology), Names: siteNames(m.Topology)},
		"deliveries": newDeliveriesPage(federation.Deliveries{Deliveries: guideDeliveriesOf("site-01")}, m),
	} {
		text := tags.ReplaceAllString(string(k.part(page, "live", data, true)), "")
		if !strings.Contains(text, "Site U+202E") {
			t.Errorf("%s shows no site name", page)
		}
		if before, after, found := strings.Cut(text, "\u202e"); found {
			t.Errorf("%s contains a character that reverses text, between %q and %q", page,
				before[max(0, len(before)-60):], after[:min(20, len(after))])
		}
	}
}
