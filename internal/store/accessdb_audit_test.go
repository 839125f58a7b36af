package store_test

import (
	"context"
	"fmt"
	"strconv"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
)

func TestAuditLogOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		auditLogIsSearchedInPages,
		auditLogIsSearchedByIDAtOrigin,
		auditLogIsOneChain,
		activityIsStoredOnceAndVerified,
		changedAuditLogIsDetected,
		rewrittenAuditLogIsDetected,
		concurrentAuditEntriesFormOneChain,
	)
}

func auditLogIsOneChain(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Equal(t, "an empty log", dbtest.Must(s.VerifyAudit(t.Context(), nil))(t), access.Verification{})
	dbtest.AppendAudit(t, s, "a", "b", "b")
	noted := dbtest.AppendAudit(t, s, "c")
	head := dbtest.AppendAudit(t, s, "b", "d") // b was sent again

	records := dbtest.Must(s.Audit(t.Context(), 0, 10))(t)
	var ids []string
	for _, r := range records {
		ids = append(ids, r.ID)
	}
	dbtest.Equal(t, "ids", ids, []string{"d", "c", "b", "a"})
	dbtest.Equal(t, "an entry", records[3].Entry, dbtest.AuditEntry("a").Clean())
	dbtest.Equal(t, "a page", dbtest.Must(s.Audit(t.Context(), 3, 1))(t), records[2:3])
	dbtest.Equal(t, "the head", dbtest.Must(s.AuditHead(t.Context()))(t), records[0].Head())
	dbtest.Equal(t, "checked", dbtest.Must(s.VerifyAudit(t.Context(), &noted))(t),
		access.Verification{Records: 4, Head: head})
}

func activityIsStoredOnceAndVerified(t *testing.T, f dbtest.Fixture) {
	s, e := f.Migrated(t), dbtest.AuditEntry("b")
	e.Activity = access.Activity{Verb: "close", Object: "alert"}.With("status", "resolved")
	dbtest.AppendAudit(t, s, "a") // without an activity, as by an older function
	for _, id := range []string{"first", "repeated"} {
		record := access.NewChangeRecord(e)
		if err := dbtest.DB(s).Piped(access.WithChangeRecord(t.Context(), record), "changing", func(context.Context, *sqldb.Pipe) error {
			record.SetObjectIDs("alert", id)
			record.SetObjectIDs("case", "other")
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Must(s.AppendAudit(t.Context(), []access.Entry{e}))(t) // as by a gateway that got no response
	head := dbtest.AppendAudit(t, s, "c")
	dbtest.Equal(t, "checked", dbtest.Must(s.VerifyAudit(t.Context(), nil))(t), access.Verification{Records: 3, Head: head})
	found, _, err := s.FindAudit(t.Context(), accessdb.AuditQuery{Text: "close alert"})
	if err != nil || len(found) != 1 || found[0].Activity != e.Of("first") {
		t.Fatalf("found %+v, %v", found, err)
	}
	older := found[0].Entry
	older.Activity = access.Activity{}
	dbtest.Equal(t, "the hash for an older version", access.Head{Seq: 1, Hash: found[0].Prev}.After(older).Hash, found[0].Hash)

	const undo = "UPDATE audit SET verb = 'close', object = 'alert', object_ids = 'first', details = 'status=resolved' WHERE seq = 2"
	for _, change := range []string{
		"verb = 'reopen' WHERE seq = 2", "object = 'case' WHERE seq = 2", "object_ids = 'x' WHERE seq = 2",
		"details = '' WHERE seq = 2", "verb = '', object = '', object_ids = '', details = ''", "verb = 'close' WHERE seq = 1",
	} {
		dbtest.Must(dbtest.DB(s).Writer.ExecContext(t.Context(), undo+"; UPDATE audit SET "+change))(t)
		if dbtest.Must(s.VerifyAudit(t.Context(), nil))(t).Broken == nil {
			t.Errorf("not detected: %s", change)
		}
	}
}

func changedAuditLogIsDetected(t *testing.T, f dbtest.Fixture) {
	for name, c := range map[string]struct {
		sql    string
		seq    int64
		reason string
	}{
		"a record is changed":  {"UPDATE audit SET who = 'k2' WHERE seq = 3", 3, "the content does not match its hash"},
		"a result is changed":  {"UPDATE audit SET result = 200 WHERE seq = 1", 1, "the content does not match its hash"},
		"a record is deleted":  {"DELETE FROM audit WHERE seq = 2", 3, "the previous record is missing"},
		"the first is deleted": {"DELETE FROM audit WHERE seq = 1", 2, "the previous record is missing"},
		"the last is deleted":  {"DELETE FROM audit WHERE seq = 5", 5, "the log ends before its head, record 5"},
		"two are exchanged": {
			"UPDATE audit SET seq = CASE seq WHEN 2 THEN -3 ELSE -2 END WHERE seq IN (2, 3); UPDATE audit SET seq = -seq WHERE seq < 0", 2, "the hash of the previous record does not match",
		},
		"the end is deleted": {
			"DELETE FROM audit WHERE seq > 3; UPDATE audit_head SET seq = 3, hash = (SELECT hash FROM audit WHERE seq = 3)", 4,
			"the log ends before the record that was noted, 5",
		},
		"only the head is changed": {"UPDATE audit_head SET seq = 9", 6, "the log ends before its head, record 9"},
	} {
		t.Run(name, func(t *testing.T) {
			s := f.Migrated(t)
			if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(),
				"DELETE FROM audit; UPDATE audit_head SET seq = 0, hash = ''"); err != nil {
				t.Fatal(err)
			}
			noted := dbtest.AppendAudit(t, s, "a", "b", "c", "d", "e")
			if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), c.sql); err != nil {
				t.Fatal(err)
			}
			v := dbtest.Must(s.VerifyAudit(t.Context(), &noted))(t)
			if v.Broken == nil || v.Broken.Seq != c.seq || v.Broken.Reason != c.reason ||
				v.Records != c.seq-1 && name != "a record is deleted" && name != "the first is deleted" {
				t.Errorf("%+v, broken %+v", v, v.Broken)
			}
		})
	}
}

func rewrittenAuditLogIsDetected(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	noted := dbtest.AppendAudit(t, s, "a", "b")
	if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(),
		"DELETE FROM audit; UPDATE audit_head SET seq = 0, hash = ''"); err != nil {
		t.Fatal(err)
	}
	dbtest.AppendAudit(t, s, "a", "x", "c")
	if v := dbtest.Must(s.VerifyAudit(t.Context(), nil))(t); v.Broken != nil {
		t.Errorf("without an earlier head: %+v", v.Broken)
	}
	if v := dbtest.Must(s.VerifyAudit(t.Context(), &noted))(t); v.Broken == nil || v.Broken.Seq != 2 {
		t.Errorf("with an earlier head: %+v", v.Broken)
	}
}

func concurrentAuditEntriesFormOneChain(t *testing.T, f dbtest.Fixture) {
	const each = 20
	stores := f.Replicas(t, 4)
	dbtest.AtOnce(t, len(stores), func(i int) (int, error) {
		for n := range each {
			if _, err := stores[i].AppendAudit(t.Context(), []access.Entry{dbtest.AuditEntry(fmt.Sprintf("%d-%d", i, n)),
				dbtest.AuditEntry(fmt.Sprintf("both-%d", n))}); err != nil {
				return 0, err
			}
		}
		return 0, nil
	})
	v := dbtest.Must(stores[0].VerifyAudit(t.Context(), nil))(t)
	if want := int64(len(stores)*each + each); v.Broken != nil || v.Records != want {
		t.Errorf("%+v, broken %+v; want %d records", v, v.Broken, want)
	}
}

func auditLogIsSearchedInPages(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for i, name := range []string{"Ana", "Ben", "ana", "Ana"} {
		e := dbtest.AuditEntry(strconv.Itoa(i))
		e.Name, e.Result = name, []int{401, 401, 403, 200}[i]
		dbtest.Must(s.AppendAudit(t.Context(), []access.Entry{e}))(t)
	}
	for before, want := range map[int64][]int64{0: {3, 3}, 3: {1, 0}} {
		found, next, err := s.FindAudit(t.Context(), accessdb.AuditQuery{Before: before, Limit: 1, Text: "ANA", Failed: true})
		if err != nil || len(found) != 1 {
			t.Fatalf("got %v, %v", found, err)
		}
		dbtest.Equal(t, "record and next", []int64{found[0].Seq, next}, want)
	}
}

func auditLogIsSearchedByIDAtOrigin(t *testing.T, f dbtest.Fixture) {
	s, atOrigin := f.Migrated(t), dbtest.NewID(t)
	a, e := dbtest.Received(t, atOrigin), dbtest.AuditEntry("a")
	receiveOne(t, s, a)
	e.Activity = access.Activity{Verb: "close", Object: "alert"}.Of(a.ID)
	dbtest.Must(s.AppendAudit(t.Context(), []access.Entry{e, dbtest.AuditEntry("b")}))(t)
	found, _, err := s.FindAudit(t.Context(), accessdb.AuditQuery{Text: atOrigin[len(atOrigin)-8:]})
	if err != nil || len(found) != 1 || found[0].Seq != 1 {
		t.Errorf("found %+v, %v", found, err)
	}
}
