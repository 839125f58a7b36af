package listdb

import (
	"cmp"
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/internal/store/sourcedb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// KnownSensors returns the names of the sensors of the stored alerts, of the sources and of the own functions.
func (s Tables) KnownSensors(ctx context.Context) (sensorname.Known, error) {
	own, ofPeers, errAlerts := querydb.Sensors(ctx, s.db.Reader)
	sources, errSources := sourcedb.New(s.db).Sources(ctx)
	functions, errFunctions := functiondb.New(s.db).OwnFunctions(ctx)
	if err := cmp.Or(errAlerts, errSources, errFunctions); err != nil {
		return sensorname.Known{}, err
	}
	bySource := map[string]string{}
	for _, source := range sources {
		if bySource[source.Name] = source.Activity.LastSensor; source.Activity.LastSensor != "" {
			own = append(own, source.Activity.LastSensor)
		}
	}
	for _, f := range functions {
		own = append(own, federation.FunctionPrefix+f.Name)
	}
	all := slices.Concat(own, ofPeers)
	slices.Sort(own)
	slices.Sort(all)
	return sensorname.Known{Own: slices.Compact(own), All: slices.Compact(all), BySource: bySource}, nil
}
