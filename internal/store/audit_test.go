package store_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAuditOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		changeAndAuditRecordAreCommittedTogether,
		failedChangeHasNoAuditRecord,
		requestWithSeveralChangesHasOneAuditRecord,
		concurrentChangesAndRaisedAlertsDoNotDeadlock,
	)
}

// auditedChanges returns every change that the API makes for a principal, in an order in which all succeed. alert is
// the ID of an alert.
func auditedChanges(t *testing.T, s *store.Store, alert string) []auditedChange {
	t.Helper()
	made := dbtest.Must(access.Make(access.NewKey{Name: "a", Scopes: []access.Scope{access.Admin}}, "ops", dbtest.T0))(t)
	user := access.Principal{Kind: access.KindSession, ID: "u-17", Name: "r.haas"}
	return []auditedChange{
		{"SetGate", func(ctx context.Context) error {
			_, err := s.SetGate(ctx, "site-b", federation.Outbound, federation.GateSetting{MinSeverity: federation.Critical},
				dbtest.T0)
			return err
		}},
		{"UpdateGate", func(ctx context.Context) error {
			_, err := s.UpdateGate(ctx, "site-b", federation.Outbound, federation.GatePatch{Sources: &[]string{"edr"}},
				dbtest.T0)
			return err
		}},
		{"DeleteGate", func(ctx context.Context) error {
			return s.DeleteGate(ctx, "site-b", federation.Outbound, dbtest.T0)
		}},
		{"PinKey", func(ctx context.Context) error {
			_, err := s.PinKey(ctx, "site-a", "site-b", "U1", dbtest.T0)
			return err
		}},
		{"UnpinKey", func(ctx context.Context) error {
			_, err := s.UnpinKey(ctx, "site-a", "site-b")
			return err
		}},
		{"SetAgents", func(ctx context.Context) error {
			_, err := s.SetAgents(ctx, federation.Identity{ID: "site-a"}, federation.Agents{Total: 5, Online: 4}, dbtest.T0)
			return err
		}},
		{"UpdateAlert", func(ctx context.Context) error {
			_, err := s.UpdateAlert(ctx, "", alert, federation.AlertPatch{Status: federation.Resolved}, dbtest.T0, nil)
			return err
		}},
		{"SaveDrill", func(ctx context.Context) error { return s.SaveDrill(ctx, drillreport.Report{Run: "r"}, dbtest.T0) }},
		{"CreateKey", func(ctx context.Context) error { return s.CreateKey(ctx, made.Key, access.Hash(made.Secret)) }},
		{"OpenSession", func(ctx context.Context) error {
			return s.OpenSession(ctx, "one", made.ID, dbtest.T0, dbtest.After(time.Hour))
		}},
		{"OpenIssuerSession", func(ctx context.Context) error {
			return s.OpenIssuerSession(ctx, "two", user, dbtest.T0, dbtest.After(time.Hour))
		}},
		{"CloseSession", func(ctx context.Context) error { return s.CloseSession(ctx, "one") }},
		{"RevokeKey", func(ctx context.Context) error {
			_, err := s.RevokeKey(ctx, made.ID, dbtest.T0)
			return err
		}},
	}
}

type auditedChange struct {
	name  string
	apply func(context.Context) error
}

// content returns the data that the changes in [auditedChanges] concern.
func content(t *testing.T, s *store.Store) []any {
	t.Helper()
	keys, err := s.Keys(t.Context(), federation.Page{})
	sites, sitesErr := s.Sites(t.Context(), "site-a")
	_, _, session := s.Session(t.Context(), "one")
	_, _, issuerSession := s.IssuerSession(t.Context(), "two")
	if err := errors.Join(err, sitesErr); err != nil {
		t.Fatal(err)
	}
	alerts := dbtest.Must(s.AlertsOf(t.Context(), []string{"changed"}))(t)
	return []any{
		dbtest.Must(s.PeerGates(t.Context()))(t), dbtest.Must(s.TrustedKeys(t.Context(), "site-a"))(t), keys, sites, alerts,
		dbtest.Must(s.Drills(t.Context()))(t), session == nil, issuerSession == nil,
	}
}

func changeAndAuditRecordAreCommittedTogether(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := dbtest.AlertOf(t, "changed", dbtest.T0)
	a.ID = "changed"
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	rename := func(from, to string) {
		t.Helper()
		if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), "ALTER TABLE "+from+" RENAME TO "+to); err != nil {
			t.Fatal(err)
		}
	}
	for i, c := range auditedChanges(t, s, a.ID) {
		record := access.NewChangeRecord(dbtest.AuditEntry(c.name))
		ctx := access.WithChangeRecord(t.Context(), record)
		before := content(t, s)
		rename("audit", "audit_gone")
		if err := c.apply(ctx); err == nil || record.Stored() {
			t.Errorf("%s without an audit log: stored %t, %v", c.name, record.Stored(), err)
		}
		rename("audit_gone", "audit")
		dbtest.Equal(t, "the data after "+c.name+" without an audit log", content(t, s), before)
		if err := c.apply(ctx); err != nil || !record.Stored() {
			t.Errorf("%s: stored %t, %v", c.name, record.Stored(), err)
		}
		newest := dbtest.Must(s.Audit(t.Context(), 0, 1))(t)
		if len(newest) != 1 || newest[0].ID != c.name || newest[0].Seq != int64(i+1) {
			t.Fatalf("the newest record after %s is %+v", c.name, newest)
		}
	}
	if v := dbtest.Must(s.VerifyAudit(t.Context(), nil))(t); v.Broken != nil {
		t.Errorf("the audit log is broken: %+v", v.Broken)
	}
}

func failedChangeHasNoAuditRecord(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	record := access.NewChangeRecord(dbtest.AuditEntry("failed"))
	ctx := access.WithChangeRecord(t.Context(), record)
	_, err := s.UpdateAlert(ctx, "", "none", federation.AlertPatch{Status: federation.Resolved}, dbtest.T0, nil)
	dbtest.IsFault(t, err, fault.NotFound, "none")
	_, err = s.RevokeKey(ctx, "none", dbtest.T0)
	dbtest.IsFault(t, err, fault.NotFound, "none")
	if h := dbtest.Must(s.AuditHead(t.Context()))(t); h.Seq != 0 || record.Stored() {
		t.Errorf("%d records", h.Seq)
	}
}

func requestWithSeveralChangesHasOneAuditRecord(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := dbtest.AlertOf(t, "changed", dbtest.T0)
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second time, the request was sent again because its response was lost
		ctx := access.WithChangeRecord(t.Context(), access.NewChangeRecord(dbtest.AuditEntry("one")))
		for _, status := range []federation.AlertStatus{federation.Investigating, federation.Resolved} {
			dbtest.Must(s.UpdateAlert(ctx, "", a.ID, federation.AlertPatch{Status: status}, dbtest.T0, nil))(t)
			dbtest.Must(s.SetGate(ctx, "site-b", federation.Inbound, federation.GateSetting{}, dbtest.T0))(t)
		}
		if _, _, err := s.Inbound(ctx, "site-a", federation.Gate{}); err != nil {
			t.Fatal(err)
		}
	}
	if v := dbtest.Must(s.VerifyAudit(t.Context(), nil))(t); v.Broken != nil || v.Records != 1 {
		t.Errorf("%+v, broken %+v", v, v.Broken)
	}
}

// Raised alerts lock the audit log before the rows of their alerts. If other changes did it the other way round, two
// transactions could wait for each other.
func concurrentChangesAndRaisedAlertsDoNotDeadlock(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 2)
	a := dbtest.AlertOf(t, "changed", dbtest.T0)
	if _, _, err := stores[0].RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	dbtest.AtOnce(t, 4, func(i int) (int, error) {
		for n := range 20 {
			e := dbtest.AuditEntry(fmt.Sprintf("%d-%d", i, n))
			var err error
			if i%2 == 0 {
				raised := dbtest.Raising(a)
				raised.Record.ExternalID, raised.Audit = e.ID, &e
				_, err = stores[0].RaiseAlerts(t.Context(), "site-a", federation.Gate{}, []intake.NewRecord{raised})
			} else {
				ctx := access.WithChangeRecord(t.Context(), access.NewChangeRecord(e))
				patch := federation.AlertPatch{Description: &e.ID}
				_, err = stores[1].UpdateAlert(ctx, "", a.ID, patch, dbtest.After(time.Duration(n)*time.Second), nil)
			}
			if err != nil {
				return 0, err
			}
		}
		return 0, nil
	})
	if v := dbtest.Must(stores[0].VerifyAudit(t.Context(), nil))(t); v.Broken != nil || v.Records != 80 {
		t.Errorf("%+v, broken %+v", v, v.Broken)
	}
}
