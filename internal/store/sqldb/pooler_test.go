package sqldb_test

import (
	"fmt"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestStoreWorksThroughPgBouncer(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"session", "transaction"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			f := dbtest.Fixture{DSN: dbtest.StartPgBouncer(t, postgrestest.Start(t), mode)}
			stores := []*store.Store{f.Migrated(t), f.Open(t)}
			dbtest.AtOnce(t, 8, func(i int) (int, error) {
				s := stores[i%2]
				for n := range 10 {
					e := dbtest.AuditEntry(fmt.Sprintf("%d-%d", i, n))
					a := dbtest.Raising(dbtest.AlertOf(t, e.ID, dbtest.T0))
					a.Audit, a.Share = &e, nil
					stored, err := s.RaiseAlerts(t.Context(), dbtest.Own.ID, federation.Gate{}, []intake.NewRecord{a})
					if err != nil {
						return 0, err
					}
					e.ID += "-changed"
					ctx := access.WithChangeRecord(t.Context(), access.NewChangeRecord(e))
					patch := federation.AlertPatch{Status: federation.Resolved}
					if _, err := s.UpdateAlert(ctx, "", stored.Records[0].Alert.ID, patch, dbtest.T0, nil); err != nil {
						return 0, err
					}
					if _, _, err := s.Inbound(t.Context(), dbtest.Own.ID, federation.Gate{}); err != nil {
						return 0, err
					}
				}
				return 0, nil
			})
			if v := dbtest.Must(stores[0].VerifyAudit(t.Context(), nil))(t); v.Broken != nil || v.Records != 160 {
				t.Errorf("%d audit records, broken %+v", v.Records, v.Broken)
			}
			if mode == "transaction" {
				return // PgBouncer shares the connections, so their settings are not those of one client
			}
			for name, want := range map[string]string{
				"statement_timeout": "30s", "lock_timeout": "10s", "idle_in_transaction_session_timeout": "10s",
			} {
				var got string
				if err := dbtest.DB(stores[0]).Reader.NewRaw("SHOW "+name).Scan(t.Context(), &got); err != nil || got != want {
					t.Errorf("%s is %q, %v, want %q", name, got, err, want)
				}
			}
		})
	}
}
