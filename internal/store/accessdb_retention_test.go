package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

func TestAuditRetentionOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, chainStaysVerifiableAfterDeletion, chainIsValidWithDeletedRecordsRestored)
}

func chainIsValidWithDeletedRecordsRestored(t *testing.T, f dbtest.Fixture) {
	s, now, row := f.Migrated(t), dbtest.After(time.Hour), sqldb.AuditRow{Seq: 2}
	dbtest.AppendAudit(t, s, "a", "b", "c")
	if err := dbtest.DB(s).Reader.NewSelect().Model(&row).WherePK().Scan(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		dbtest.Must(s.DeleteAudit(t.Context(), now, now, 1))(t)
	}
	dbtest.Must(dbtest.DB(s).Writer.NewInsert().Model(&row).Exec(t.Context()))(t)
	if v := dbtest.Must(s.VerifyAudit(t.Context(), nil))(t); v.Broken != nil || v.Deleted != 1 {
		t.Errorf("got %+v, broken %+v", v, v.Broken)
	}
}

func chainStaysVerifiableAfterDeletion(t *testing.T, f dbtest.Fixture) {
	s, now := f.Migrated(t), dbtest.After(time.Hour)
	first := dbtest.AppendAudit(t, s, "a")
	last := dbtest.AppendAudit(t, s, "b", "c", "d", "e")
	dbtest.Equal(t, "deleted before their time", dbtest.Must(s.DeleteAudit(t.Context(), dbtest.T0, now, 2))(t), 0)
	dbtest.Equal(t, "deleted", dbtest.Must(s.DeleteAudit(t.Context(), now, now, 2))(t), 2)
	if v := dbtest.Must(s.VerifyAudit(t.Context(), &last))(t); v.Broken != nil || v.Deleted != 2 || v.Records != 4 {
		t.Errorf("got %+v, want 2 deleted records, 3 old ones and that of the deletion", v)
	}
	if v := dbtest.Must(s.VerifyAudit(t.Context(), &first))(t); v.Broken == nil {
		t.Error("a deleted record counts as checked")
	}

	dbtest.Must(dbtest.DB(s).Writer.NewDelete().Model(&sqldb.AuditRow{Seq: 3}).WherePK().Exec(t.Context()))(t)
	if v := dbtest.Must(s.VerifyAudit(t.Context(), nil))(t); v.Broken == nil || v.Broken.Seq != 4 {
		t.Errorf("got %+v, want a break after the record that somebody else deleted", v)
	}
	if _, err := s.DeleteAudit(t.Context(), now, now, 2); err == nil {
		t.Error("retention has hidden the break")
	}
}
