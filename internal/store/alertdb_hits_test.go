package store_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestHitsOnEveryDatabase(t *testing.T) { dbtest.Run(t, commonNetworkHasItsNewestHitsAtAnyAge) }

func commonNetworkHasItsNewestHitsAtAnyAge(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	all := make([]federation.Alert, 400)
	for i := range all { // the older half is in one network, and the newer half in another; the newest address is lowest
		all[i] = dbtest.Received(t, fmt.Sprint(i))
		all[i].CreatedAt = dbtest.After(time.Duration(i) * time.Second)
		all[i].IOCs = []federation.IOC{{Type: federation.IP, Value: fmt.Sprintf("10.%d.0.%d", i/200, 200-i%200)}}
	}
	dbtest.Must(s.ReceiveAlerts(t.Context(), all, nil))(t)
	for network, newest := range map[string]int{"10.0.0.0/24": 199, "10.1.0.0/24": 399} {
		hits := dbtest.Must(alertdb.FindHits(t.Context(), dbtest.DB(s).Reader, match.Indicator("ip", network),
			alertdb.HitFilter{}, 2))(t)
		var ids []string
		for _, h := range hits {
			ids = append(ids, h.AlertID)
		}
		dbtest.Equal(t, network, ids, []string{all[newest].ID, all[newest-1].ID})
	}
}
