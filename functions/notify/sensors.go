package notify

import (
	"context"
	"maps"
	"slices"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
)

// unknownSensors returns a warning for each name of a sensor in the file that matches nothing.
func (n notify) unknownSensors(ctx context.Context, file *target.File) (all []string, _ error) {
	known, err := n.store.KnownSensors(ctx)
	if err != nil {
		return nil, err
	}
	check := sensorname.Check{Known: known, HideOthers: true}
	for _, t := range file.Sorted() {
		in := "targets." + t.Name
		all = append(all, check.Exact(in+".silent_sources", known.Own, slices.Sorted(maps.Keys(t.SilentSources)))...)
		if t.Alerts == nil {
			continue
		}
		terms, err := query.ParseStored(t.Alerts.Query, n.now())
		if err != nil {
			return nil, err
		}
		sensors := query.OfSensors(t.Alerts.MinSeverity, t.Alerts.Sources, nil)
		all = slices.Concat(all, check.Query(in+".alerts.sources", sensors), check.Query(in+".alerts.query", terms))
	}
	return all, nil
}
