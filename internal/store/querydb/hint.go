package querydb

import (
	"context"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// explainNoMatch returns hints for a query without matches, such as one about a name that the site does not know.
func (p *plan) explainNoMatch(ctx context.Context) ([]string, error) {
	hints := slices.Concat(p.hints, p.Query.HintsForNoMatch())
	for _, t := range p.Query.Of(query.Source, query.Origin) {
		known := p.sources
		if t.Field == query.Origin {
			var sites []string
			if err := p.tx.NewSelect().Model((*meshdb.SiteRow)(nil)).Column("id").Scan(ctx, &sites); err != nil {
				return nil, err
			}
			known = slices.Concat(sites, []string{federation.OriginLocal, federation.OriginPeers})
		}
		if t.Not || len(known) == 0 || slices.ContainsFunc(known, func(name string) bool {
			return t.HasName(name) || t.HasName(federation.OriginSitePrefix+name)
		}) {
			continue
		}
		known = slices.Compact(slices.Sorted(slices.Values(known)))
		hints = append(hints, "This site does not know "+t.Text+". It knows, for example, "+
			strings.Join(known[:min(len(known), 12)], ", "))
	}
	return hints, nil
}
