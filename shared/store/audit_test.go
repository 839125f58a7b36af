package store

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func entry(id string) access.Entry {
	return access.Entry{
		ID: id, At: t0, Kind: access.KindKey, Who: "k1", Name: awkward, From: "192.0.2.7", Action: "POST /api/v1/alerts",
		Target: "/api/v1/alerts/" + id, Result: 201, RequestID: "r-" + id,
	}
}

func appended(t *testing.T, s *Store, ids ...string) access.Head {
	t.Helper()
	var entries []access.Entry
	for _, id := range ids {
		entries = append(entries, entry(id))
	}
	return must(s.AppendAudit(t.Context(), entries))(t)
}

func auditLogIsOneChain(t *testing.T, f fixture) {
	s := f.migrated(t)
	equal(t, "an empty log", must(s.VerifyAudit(t.Context(), nil))(t), access.Verification{})
	appended(t, s, "a", "b", "b")
	noted := appended(t, s, "c")
	head := appended(t, s, "b", "d") // b was sent again

	records := must(s.Audit(t.Context(), 0, 10))(t)
	var ids []string
	for _, r := range records {
		ids = append(ids, r.ID)
	}
	equal(t, "ids", ids, []string{"d", "c", "b", "a"})
	equal(t, "an entry", records[3].Entry, entry("a").Clean())
	equal(t, "a page", must(s.Audit(t.Context(), 3, 1))(t), records[2:3])
	equal(t, "the head", must(s.AuditHead(t.Context()))(t), records[0].Head())
	equal(t, "checked", must(s.VerifyAudit(t.Context(), &noted))(t), access.Verification{Records: 4, Head: head})
}

func changedAuditLogIsDetected(t *testing.T, f fixture) {
	for name, c := range map[string]struct {
		sql    string
		seq    int64
		reason string
	}{
		"a record is changed":      {"UPDATE audit SET who = 'k2' WHERE seq = 3", 3, "the content does not match its hash"},
		"a result is changed":      {"UPDATE audit SET result = 200 WHERE seq = 1", 1, "the content does not match its hash"},
		"a record is deleted":      {"DELETE FROM audit WHERE seq = 2", 3, "the previous record is missing"},
		"the first is deleted":     {"DELETE FROM audit WHERE seq = 1", 2, "the previous record is missing"},
		"the last is deleted":      {"DELETE FROM audit WHERE seq = 5", 5, "the log ends before its head, record 5"},
		"two are exchanged":        {"UPDATE audit SET seq = CASE seq WHEN 2 THEN -3 ELSE -2 END WHERE seq IN (2, 3); UPDATE audit SET seq = -seq WHERE seq < 0", 2, "the hash of the previous record does not match"},
		"the end is deleted":       {"DELETE FROM audit WHERE seq > 3; UPDATE audit_head SET seq = 3, hash = (SELECT hash FROM audit WHERE seq = 3)", 4, "the log ends before the record that was noted, 5"},
		"only the head is changed": {"UPDATE audit_head SET seq = 9", 6, "the log ends before its head, record 9"},
	} {
		t.Run(name, func(t *testing.T) {
			s := f.migrated(t)
			if _, err := s.db.writer.ExecContext(t.Context(), "DELETE FROM audit; UPDATE audit_head SET seq = 0, hash = ''"); err != nil {
				t.Fatal(err)
			}
			noted := appended(t, s, "a", "b", "c", "d", "e")
			if _, err := s.db.writer.ExecContext(t.Context(), c.sql); err != nil {
				t.Fatal(err)
			}
			v := must(s.VerifyAudit(t.Context(), &noted))(t)
			if v.Broken == nil || v.Broken.Seq != c.seq || v.Broken.Reason != c.reason || v.Records != c.seq-1 && name != "a record is deleted" && name != "the first is deleted" {
				t.Errorf("%+v, broken %+v", v, v.Broken)
			}
		})
	}
}

func rewrittenAuditLogIsDetected(t *testing.T, f fixture) {
	s := f.migrated(t)
	noted := appended(t, s, "a", "b")
	if _, err := s.db.writer.ExecContext(t.Context(), "DELETE FROM audit; UPDATE audit_head SET seq = 0, hash = ''"); err != nil {
		t.Fatal(err)
	}
	appended(t, s, "a", "x", "c")
	if v := must(s.VerifyAudit(t.Context(), nil))(t); v.Broken != nil {
		t.Errorf("without an earlier head: %+v", v.Broken)
	}
	if v := must(s.VerifyAudit(t.Context(), &noted))(t); v.Broken == nil || v.Broken.Seq != 2 {
		t.Errorf("with an earlier head: %+v", v.Broken)
	}
}

func concurrentAuditEntriesFormOneChain(t *testing.T, f fixture) {
	const each = 20
	stores := f.replicas(t, 4)
	atOnce(t, len(stores), func(i int) (int, error) {
		for n := range each {
			if _, err := stores[i].AppendAudit(t.Context(), []access.Entry{entry(fmt.Sprintf("%d-%d", i, n)), entry(fmt.Sprintf("both-%d", n))}); err != nil {
				return 0, err
			}
		}
		return 0, nil
	})
	v := must(stores[0].VerifyAudit(t.Context(), nil))(t)
	if want := int64(len(stores)*each + each); v.Broken != nil || v.Records != want {
		t.Errorf("%+v, broken %+v; want %d records", v, v.Broken, want)
	}
}

// auditedChanges returns every change that the API makes for a principal, in an order in which all succeed. alert is the
// ID of an alert.
func auditedChanges(t *testing.T, s *Store, alert string) []auditedChange {
	t.Helper()
	made := must(access.Make(access.NewKey{Name: "a", Scopes: []access.Scope{access.Admin}}, "ops", t0))(t)
	user := access.Principal{Kind: access.KindSession, ID: "u-17", Name: "r.haas"}
	return []auditedChange{
		{"SetGate", func(ctx context.Context) error {
			_, err := s.SetGate(ctx, "site-b", federation.Outbound, federation.GateSetting{MinSeverity: federation.Critical}, t0)
			return err
		}},
		{"UpdateGate", func(ctx context.Context) error {
			_, err := s.UpdateGate(ctx, "site-b", federation.Outbound, federation.GatePatch{Sources: &[]string{"edr"}}, t0)
			return err
		}},
		{"DeleteGate", func(ctx context.Context) error { return s.DeleteGate(ctx, "site-b", federation.Outbound, t0) }},
		{"PinKey", func(ctx context.Context) error {
			_, err := s.PinKey(ctx, "site-a", "site-b", "U1", t0)
			return err
		}},
		{"UnpinKey", func(ctx context.Context) error {
			_, err := s.UnpinKey(ctx, "site-a", "site-b")
			return err
		}},
		{"SetAgents", func(ctx context.Context) error {
			_, err := s.SetAgents(ctx, federation.Identity{ID: "site-a"}, federation.Agents{Total: 5, Online: 4}, t0)
			return err
		}},
		{"UpdateAlert", func(ctx context.Context) error {
			_, err := s.UpdateAlert(ctx, "", alert, federation.AlertPatch{Status: federation.Resolved}, t0, nil)
			return err
		}},
		{"SaveDrill", func(ctx context.Context) error { return s.SaveDrill(ctx, drillreport.Report{Run: "r"}, t0) }},
		{"CreateKey", func(ctx context.Context) error { return s.CreateKey(ctx, made.Key, access.Hash(made.Secret)) }},
		{"OpenSession", func(ctx context.Context) error { return s.OpenSession(ctx, "one", made.ID, t0, after(time.Hour)) }},
		{"OpenIssuerSession", func(ctx context.Context) error {
			return s.OpenIssuerSession(ctx, "two", user, t0, after(time.Hour))
		}},
		{"CloseSession", func(ctx context.Context) error { return s.CloseSession(ctx, "one") }},
		{"RevokeKey", func(ctx context.Context) error {
			_, err := s.RevokeKey(ctx, made.ID, t0)
			return err
		}},
	}
}

type auditedChange struct {
	name  string
	apply func(context.Context) error
}

// content returns the data that the changes in [auditedChanges] concern.
func content(t *testing.T, s *Store) []any {
	t.Helper()
	keys, err := s.Keys(t.Context(), federation.Page{})
	sites, sitesErr := s.Sites(t.Context(), "site-a")
	_, _, session := s.Session(t.Context(), "one")
	_, _, issuerSession := s.IssuerSession(t.Context(), "two")
	if err := errors.Join(err, sitesErr); err != nil {
		t.Fatal(err)
	}
	alerts := must(s.AlertsOf(t.Context(), []string{"changed"}))(t)
	return []any{
		must(s.PeerGates(t.Context()))(t), must(s.TrustedKeys(t.Context(), "site-a"))(t), keys, sites, alerts,
		must(s.Drills(t.Context()))(t), session == nil, issuerSession == nil,
	}
}

func changeAndAuditRecordAreCommittedTogether(t *testing.T, f fixture) {
	s := f.migrated(t)
	a := alertOf(t, "changed", t0)
	a.ID = "changed"
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	rename := func(from, to string) {
		t.Helper()
		if _, err := s.db.writer.ExecContext(t.Context(), "ALTER TABLE "+from+" RENAME TO "+to); err != nil {
			t.Fatal(err)
		}
	}
	for i, c := range auditedChanges(t, s, a.ID) {
		record := access.NewChangeRecord(entry(c.name))
		ctx := access.WithChangeRecord(t.Context(), record)
		before := content(t, s)
		rename("audit", "audit_gone")
		if err := c.apply(ctx); err == nil || record.Stored() {
			t.Errorf("%s without an audit log: stored %t, %v", c.name, record.Stored(), err)
		}
		rename("audit_gone", "audit")
		equal(t, "the data after "+c.name+" without an audit log", content(t, s), before)
		if err := c.apply(ctx); err != nil || !record.Stored() {
			t.Errorf("%s: stored %t, %v", c.name, record.Stored(), err)
		}
		newest := must(s.Audit(t.Context(), 0, 1))(t)
		if len(newest) != 1 || newest[0].ID != c.name || newest[0].Seq != int64(i+1) {
			t.Fatalf("the newest record after %s is %+v", c.name, newest)
		}
	}
	if v := must(s.VerifyAudit(t.Context(), nil))(t); v.Broken != nil {
		t.Errorf("the audit log is broken: %+v", v.Broken)
	}
}

func failedChangeHasNoAuditRecord(t *testing.T, f fixture) {
	s := f.migrated(t)
	record := access.NewChangeRecord(entry("failed"))
	ctx := access.WithChangeRecord(t.Context(), record)
	_, err := s.UpdateAlert(ctx, "", "none", federation.AlertPatch{Status: federation.Resolved}, t0, nil)
	isFault(t, err, fault.NotFound, "none")
	_, err = s.RevokeKey(ctx, "none", t0)
	isFault(t, err, fault.NotFound, "none")
	if h := must(s.AuditHead(t.Context()))(t); h.Seq != 0 || record.Stored() {
		t.Errorf("%d records", h.Seq)
	}
}

func requestWithSeveralChangesHasOneAuditRecord(t *testing.T, f fixture) {
	s := f.migrated(t)
	a := alertOf(t, "changed", t0)
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	for range 2 { // the second time, the request was sent again because its response was lost
		ctx := access.WithChangeRecord(t.Context(), access.NewChangeRecord(entry("one")))
		for _, status := range []federation.AlertStatus{federation.Investigating, federation.Resolved} {
			must(s.UpdateAlert(ctx, "", a.ID, federation.AlertPatch{Status: status}, t0, nil))(t)
			must(s.SetGate(ctx, "site-b", federation.Inbound, federation.GateSetting{}, t0))(t)
		}
		if _, _, err := s.Inbound(ctx, "site-a", federation.Gate{}); err != nil {
			t.Fatal(err)
		}
	}
	if v := must(s.VerifyAudit(t.Context(), nil))(t); v.Broken != nil || v.Records != 1 {
		t.Errorf("%+v, broken %+v", v, v.Broken)
	}
}

// Raised alerts lock the audit log before the rows of their alerts. If other changes did it the other way round, two
// transactions could wait for each other.
func concurrentChangesAndRaisedAlertsDoNotDeadlock(t *testing.T, f fixture) {
	stores := f.replicas(t, 2)
	a := alertOf(t, "changed", t0)
	if _, _, err := stores[0].RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	atOnce(t, 4, func(i int) (int, error) {
		for n := range 20 {
			e := entry(fmt.Sprintf("%d-%d", i, n))
			var err error
			if i%2 == 0 {
				raised := raising(a)
				raised.Record.ExternalID, raised.Audit = e.ID, &e
				_, err = stores[0].RaiseAlerts(t.Context(), "site-a", federation.Gate{}, []NewRecord{raised})
			} else {
				ctx := access.WithChangeRecord(t.Context(), access.NewChangeRecord(e))
				patch := federation.AlertPatch{Description: &e.ID}
				_, err = stores[1].UpdateAlert(ctx, "", a.ID, patch, after(time.Duration(n)*time.Second), nil)
			}
			if err != nil {
				return 0, err
			}
		}
		return 0, nil
	})
	if v := must(stores[0].VerifyAudit(t.Context(), nil))(t); v.Broken != nil || v.Records != 80 {
		t.Errorf("%+v, broken %+v", v, v.Broken)
	}
}
