package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestNewStatusOfPeerOnEveryDatabase(t *testing.T) { dbtest.Run(t, newContentIsMoreThanNewStatus) }

// The targets do not see events that report only a status, but new content can match their queries.
func newContentIsMoreThanNewStatus(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for name, change := range map[string]func(*federation.Alert){
		"nothing else": func(*federation.Alert) {},
		"title":        func(a *federation.Alert) { a.Title = "ransomware" },
		"severity":     func(a *federation.Alert) { a.Severity = federation.Critical },
		"asset":        func(a *federation.Alert) { a.AffectedAssets, a.AssetsTotal = []string{"dc-1"}, 1 },
	} {
		a := noise(t, alertrule.Rule{Origin: "site-b", Sensor: "ids", Title: "scan"}, federation.High, "192.0.2.1", dbtest.T0)
		storeNoise(t, s, a)
		a.Version, a.UpdatedAt, a.Origin.Status = 2, dbtest.After(time.Minute), federation.Triaged
		change(&a)
		var got []bool
		must(s.ReceiveAlerts(t.Context(), []federation.Alert{a}, func(all []intake.ReceivedAlert) []outboxdb.Outgoing {
			got = append(got, all[0].IsWorkedOn)
			return nil
		}))(t)
		dbtest.Equal(t, "IsWorkedOn after a new status and "+name, got, []bool{name == "nothing else"})
	}
}
