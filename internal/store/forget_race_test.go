package store_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/fault"
)

func TestForgettingOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, heartbeatOfSiteThatIsBeingForgottenIsRecordedOrRejected)
}

func heartbeatOfSiteThatIsBeingForgottenIsRecordedOrRejected(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for n := range 50 {
		at := dbtest.After(time.Duration(n) * time.Second)
		dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", at), at)
		dbtest.AtOnce(t, 2, func(i int) (_ bool, err error) {
			if i == 0 {
				_, err = s.ForgetSite(t.Context(), dbtest.Own.ID, "site-b", at)
			} else if _, err = dbtest.RecordGossip(t.Context(), s, dbtest.GossipOf("site-b", at), at); fault.Is(err, fault.Unavailable) {
				err = nil
			}
			return true, err
		})
	}
}
