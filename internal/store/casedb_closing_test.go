package store_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func originObeysOnlyPermittedRequests(t *testing.T, f dbtest.Fixture) {
	s, ctx, own := f.Migrated(t), t.Context(), dbtest.Own.ID
	var entries []federation.Entry
	request := func(title string, severity federation.Severity, to federation.AlertStatus, inOwnCase bool) {
		a, caseID := dbtest.AlertOf(t, title, dbtest.T0), ""
		a.Severity, a.SharedSeverity = severity, severity
		if _, _, err := s.RaiseAlert(ctx, a, nil); err != nil {
			t.Fatal(err)
		}
		if inOwnCase {
			caseID = dbtest.OpenCase(t, s, dbtest.OpenedAs(title, severity), dbtest.Invited("site-b"),
				logdb.NewEntry{Kind: federation.EntryCaseAlert, Body: dbtest.Must(federation.NewCaseAlert(own, a))(t)},
				dbtest.ClosedCase(true))
		}
		entries = append(entries, federation.Entry{
			ID: dbtest.NewID(t), Site: "site-b", Kind: federation.EntryNote, About: federation.AboutAlert(own, a.ID), Order: 1,
			At: dbtest.T0, TLP: federation.TLPAmber, Body: fmt.Appendf(nil, `{"close":%q,"case":%q}`, to, caseID),
		})
	}
	request("permitted", federation.High, federation.Resolved, false)
	request("below the gate", federation.Low, federation.Resolved, false)
	request("open status", federation.High, federation.Triaged, false)
	request("not by the owner", federation.High, federation.Resolved, true)
	storeLog(t, s, entries)
	gates := dbtest.Must(s.Gates(ctx, own, federation.Outbound, federation.Gate{MinSeverity: federation.High}))(t)
	run := func(result error) (titles []string) {
		err := closeRequested(ctx, s, own, gates, func(_ federation.Entry, a federation.Alert, _ federation.AlertStatus) error {
			titles = append(titles, a.Title)
			return result
		})
		if !errors.Is(err, result) {
			t.Errorf("got %v, want %v", err, result)
		}
		return titles
	}
	dbtest.Equal(t, "failed attempt", run(errors.New("stopped")), []string{"permitted"})
	dbtest.Equal(t, "next attempt", run(nil), []string{"permitted"})
	dbtest.Equal(t, "afterwards", len(run(nil)), 0)
}

// closeRequested is DecideClosures for single alerts, at a site for which no peer covers.
func closeRequested(ctx context.Context, s *store.Store, own federation.SiteID, gates federation.Gates,
	closeAlert func(request federation.Entry, a federation.Alert, to federation.AlertStatus) error) error {
	settings := casedb.Deciding{Own: own, Closers: assignment.AnyPeer, Gates: gates, At: dbtest.T0}
	_, err := s.DecideClosures(ctx, settings, 1, func(c assignment.Closure) error {
		return closeAlert(c.Request, c.Alerts[0], c.To)
	})
	return err
}
