package search

import (
	"context"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// readQuestion returns the question of a search, and the value that it asks for in its canonical form. A text that
// nearly is an address or a hash is rejected as a typing error, unless a stored alert has an asset with this name.
func (s search) readQuestion(ctx context.Context, q ask.SearchQuery) (match.Question, federation.SearchTerm, error) {
	term, invalid := federation.ParseSearchTerm(q.Value)
	if invalid == nil {
		question, err := match.Read(q.Value, q.Match == federation.MatchExact)
		return question, term, err
	}
	asset := assetNamed(q.Value)
	peers, err := s.peers(ctx, ask.AllSites)
	if err != nil {
		return asset, term, err
	}
	for _, origin := range append([]federation.Site{{}}, peers...) { // the empty ID stands for this site
		if m, err := s.store.FindMatches(ctx, origin.ID, asset, time.Time{}); err != nil || len(m.Alerts) > 0 {
			return asset, asset.SearchTerm, err
		}
	}
	return asset, term, invalid
}

// assetNamed returns the question for the asset with exactly this name.
func assetNamed(name string) match.Question {
	return match.Search(federation.SearchTerm{Value: strings.TrimSpace(name)}, true)
}
