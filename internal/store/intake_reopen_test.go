package store_test

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestReopeningOnEveryDatabase(t *testing.T) { dbtest.Run(t, newestStateOfIncidentCounts) }

func newestStateOfIncidentCounts(t *testing.T, f dbtest.Fixture) {
	// A step is a record with its time of change, relative to the start of the test, or the decision of an analyst.
	for name, test := range map[string]struct{ steps, outcomes string }{
		"reopened":              {"open:-3h closed:-2h open:-1h", "new occurrence new"},
		"log read twice":        {"open:-3h closed:-2h open:-3h closed:-2h", "new occurrence known known"},
		"closed again":          {"open:-4h closed:-3h open:-2h closed:-1h open:-2h", "new occurrence new occurrence known"},
		"late closing":          {"open:-3h open:-1h closed:-2h", "new known known"},
		"newest first":          {"closed:-2h open:-3h", "skipped known"},
		"stored without a time": {"open closed open:-4h open:-3h closed:-2h open:1h", "new occurrence known known known new"},
		"wrong clock":           {"open:999h closed:-2h open:999h", "new occurrence known"},
		"changed after verdict": {"open:-3h analyst open:1h", "new known"},
		"reopened before it":    {"open:-3h analyst closed:-2h open:-1h", "new skipped occurrence"},
		"reopened after it":     {"open:-3h analyst closed:1h open:2h", "new skipped new"},
	} {
		t.Run(name, func(t *testing.T) {
			s := &dbtest.SensorSite{T: t, Store: f.Migrated(t), Source: name, Now: dbtest.T0}
			start, id := s.Now.Add(700*time.Nanosecond), "" // finer than the database
			var outcomes []string
			for step := range strings.FieldsSeq(test.steps) {
				if step == "analyst" {
					s.Edit(id, federation.AlertPatch{Status: federation.FalsePositive})
					continue
				}
				state, offset, _ := strings.Cut(step, ":")
				n := dbtest.Hostile("1", "ws-1", federation.High)
				n.Incident, n.Closed, n.ObservedAt = true, state == "closed", new(start.Add(-9*time.Hour))
				if d, err := time.ParseDuration(offset); err == nil {
					n.ChangedAt = new(start.Add(d))
				}
				r := s.Report(n)
				id, outcomes = r.Alert.ID, append(outcomes, string(r.Outcome))
			}
			dbtest.Equal(t, "outcomes", strings.Join(outcomes, " "), test.outcomes)
		})
	}
}
