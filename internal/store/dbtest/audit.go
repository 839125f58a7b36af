package dbtest

import (
	"testing"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/access"
)

// AuditEntry returns an entry of the audit log with the given ID.
func AuditEntry(id string) access.Entry {
	return access.Entry{
		ID: id, At: T0, Kind: access.KindKey, Who: "k1", Name: Awkward, From: "192.0.2.7", Action: "POST /api/v1/alerts",
		Target: "/api/v1/alerts/" + id, Result: 201, RequestID: "r-" + id,
	}
}

// AppendAudit appends entries with the given IDs to the audit log and returns its head.
func AppendAudit(t *testing.T, s *store.Store, ids ...string) access.Head {
	t.Helper()
	var entries []access.Entry
	for _, id := range ids {
		entries = append(entries, AuditEntry(id))
	}
	return Must(s.AppendAudit(t.Context(), entries))(t)
}
