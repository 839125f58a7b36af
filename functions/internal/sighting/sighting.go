// Package sighting finds the present label of a sighting whose event has waited for its receiver.
package sighting

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Labeler holds the parts of the store that have the labels of sightings.
type Labeler struct {
	indicators store.IndicatorTables
	alerts     store.ListTables
}

// NewLabeler returns a labeler that reads st.
func NewLabeler(st *store.Store) Labeler { return Labeler{st.IndicatorTables, st.ListTables} }

// Label returns the strictest of the labels that a sighting had, and that its indicator and the matching alerts of the
// site own have now.
func (l Labeler) Label(ctx context.Context, own federation.SiteID,
	s federation.SightedIndicator) (federation.TLP, error) {
	stored, err := l.indicators.WithStoredLabels(ctx, s.AddedBy,
		[]federation.Indicator{{Type: s.Type, Value: s.Value}})
	if err != nil {
		return "", err
	}
	strictest := label.Strictest(s.TLP.OrDefault(), stored[0].TLP)
	if s.Site != own { // the alerts are those of a peer
		return strictest, nil
	}
	matches, err := l.alerts.FindMatches(ctx, "", match.Indicator(s.Type, s.Value), time.Time{})
	for _, a := range matches.Alerts {
		strictest = label.Strictest(strictest, a.TLP)
	}
	return strictest, err
}
