package store_test

import (
	"strconv"
	"testing"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestHiddenAlertsDoNotChangeAnswerForPeer(t *testing.T) {
	dbtest.Run(t, moreHiddenAlertsThanTheLimit)
}

func moreHiddenAlertsThanTheLimit(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	var all []intake.NewRecord
	for n := range 2*federation.MaxFound + 10 { // the oldest one is shared
		a := federation.NewAlert{Title: strconv.Itoa(n), Severity: federation.High, Source: "edr", AffectedAssets: []string{"pc"}}
		if n%2 == 1 {
			a.TLP = federation.TLPRed
		} else if n > 0 {
			a.Source = "hr"
		}
		r, err := a.Record(uuid.New().String(), dbtest.After(time.Duration(n)*time.Second))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, intake.NewRecord{Record: r})
	}
	gate := federation.Gate{MinSeverity: federation.High, ExceptSources: []string{"hr"}}
	if _, err := s.RaiseAlerts(t.Context(), "", gate, all); err != nil {
		t.Fatal(err)
	}
	got, err := s.FindForPeer(t.Context(), dbtest.Own.ID, gate, false, match.Indicator(federation.Asset, "pc"), time.Time{})
	if err != nil || got.State != federation.SearchComplete || got.Alerts != 1 || got.NotShared != nil {
		t.Errorf("got %+v, %v, want a complete answer with one alert", got, err)
	}

}
