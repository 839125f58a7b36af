package store_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"
	"uuid"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// The test reports random records and changes their alerts in between. A red record must never be in an alert that may
// leave the site, a new host must never be only in a closed alert, and reading all records again must change nothing.
func TestAlertInvariantsHoldForRandomRecords(t *testing.T) {
	s := dbtest.Fixture{DSN: "sqlite:" + filepath.Join(t.TempDir(), "site.db")}.Migrated(t)
	run := 0
	rapid.Check(t, func(rt *rapid.T) {
		run++
		now := dbtest.T0
		report := func(n federation.NewAlert) intake.StoredRecord {
			now = now.Add(time.Second)
			record, err := n.Record(uuid.NewV7().String(), now)
			if err != nil {
				rt.Fatal(err)
			}
			raised, err := s.RaiseAlerts(t.Context(), dbtest.Own.ID, dbtest.EveryGate, []intake.NewRecord{{Record: record}})
			if err != nil {
				rt.Fatal(err)
			}
			return raised.Records[0]
		}
		change := func(id string, p federation.AlertPatch) {
			now, p.Seen = now.Add(time.Second), &federation.Seen{Severity: federation.Critical}
			if _, err := s.UpdateAlert(t.Context(), "", id, p, now, nil); err != nil {
				rt.Fatal(err)
			}
		}
		var records []federation.NewAlert
		var alerts []string
		assets := map[string][]string{} // by alert
		for range rapid.IntRange(1, 12).Draw(rt, "steps") {
			if len(alerts) > 0 && rapid.IntRange(0, 2).Draw(rt, "change") == 0 {
				id := rapid.SampledFrom(alerts).Draw(rt, "alert")
				change(id, rapid.SampledFrom([]federation.AlertPatch{
					{Status: federation.Resolved}, {Status: federation.FalsePositive}, {Status: federation.Investigating},
					{TLP: federation.TLPAmber}, {Severity: federation.Low},
				}).Draw(rt, "patch"))
				continue
			}
			host := rapid.SampledFrom([]string{"ws-1", "ws-2", "ws-3"}).Draw(rt, "host")
			n := dbtest.Hostile(rapid.SampledFrom([]string{"a", "b", "c"}).Draw(rt, "finding"), host,
				rapid.SampledFrom([]federation.Severity{federation.Low, federation.High, federation.Critical}).Draw(rt, "severity"))
			n.Source = fmt.Sprint("run ", run)
			n.TLP = rapid.SampledFrom([]federation.TLP{federation.TLPAmber, federation.TLPRed}).Draw(rt, "label")
			n.Closed = rapid.IntRange(0, 5).Draw(rt, "closed") == 0
			if minutes := rapid.IntRange(0, 9).Draw(rt, "observed"); minutes > 0 {
				at := dbtest.T0.Add(time.Duration(minutes) * time.Minute)
				n.ObservedAt = &at
			}
			r := report(n)
			records = append(records, n)
			if r.Alert.ID == "" || r.Outcome == federation.KnownAgain {
				continue
			}
			if n.TLP.Stricter(r.Alert.TLP) {
				rt.Fatalf("a %s record is in an alert with the label %s", n.TLP, r.Alert.TLP)
			}
			if r.Alert.IsClosed() && !n.Closed && !slices.Contains(assets[r.Alert.ID], host) {
				rt.Fatalf("the new host %s is only in the closed alert %s", host, r.Alert.ID)
			}
			if !slices.Contains(alerts, r.Alert.ID) {
				alerts = append(alerts, r.Alert.ID)
			}
			assets[r.Alert.ID] = r.Alert.AffectedAssets
		}
		before, err := s.AlertsOf(t.Context(), append(alerts, "none"))
		if err != nil {
			rt.Fatal(err)
		}
		for i, n := range records {
			if r := report(n); r.Outcome != federation.KnownAgain {
				rt.Fatalf("record %d has the outcome %s when it is read again", i, r.Outcome)
			}
		}
		after, err := s.AlertsOf(t.Context(), append(alerts, "none"))
		if err != nil {
			rt.Fatal(err)
		}
		for id, a := range before {
			if b := after[id]; a.Occurrences != b.Occurrences || !a.UpdatedAt.Equal(b.UpdatedAt) {
				rt.Fatalf("reading the records again changed the alert %s", id)
			}
		}
	})
}
