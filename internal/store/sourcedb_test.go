package store_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/sourcedb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestSources(t *testing.T) {
	dbtest.Run(t, oneWorkerHasClaimUntilItEnds, concurrentReportsAddUp, rejectedRecordsAreLimitedAndExpire)
}

func oneWorkerHasClaimUntilItEnds(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	claim := func(worker string, at time.Duration) bool {
		c := sourcedb.Claim{Source: "ids", Worker: worker, Until: dbtest.After(at + time.Minute), Problem: "of " + worker}
		return dbtest.Must(s.ClaimSource(t.Context(), c, dbtest.After(at)))(t)
	}
	got := []bool{claim("a", 0), claim("b", time.Second), claim("a", 30*time.Second), claim("b", 70*time.Second),
		claim("b", 90*time.Second), claim("a", 91*time.Second)}
	dbtest.Equal(t, "claims", got, []bool{true, false, true, false, true, false})
	dbtest.Equal(t, "sources", dbtest.Must(s.Sources(t.Context()))(t),
		[]sourcedb.Source{{Name: "ids", CreatedAt: dbtest.T0, ClaimedUntil: dbtest.After(150 * time.Second), Problem: "of b"}})
}

func concurrentReportsAddUp(t *testing.T, f dbtest.Fixture) {
	replicas := f.Replicas(t, 4)
	dbtest.AtOnce(t, len(replicas), func(i int) (bool, error) {
		r, cursor := federation.SourceReport{Name: "ids"}, ""
		r.Activity.Count(federation.Created, dbtest.After(time.Duration(i)*time.Second))
		if r.Activity.SetError("error "+strconv.Itoa(i), r.Activity.LastRecordAt); i == 1 {
			cursor = "line 7"
		}
		return true, replicas[i].ReportSource(t.Context(), r, cursor, dbtest.T0)
	})
	last := dbtest.After(3 * time.Second)
	dbtest.Equal(t, "sources", dbtest.Must(replicas[0].Sources(t.Context()))(t), []sourcedb.Source{{
		Name: "ids", CreatedAt: dbtest.T0, Cursor: "line 7",
		Activity: federation.SourceActivity{New: 4, LastRecordAt: last, LastError: "error 3", LastErrorAt: last},
	}})
}

func rejectedRecordsAreLimitedAndExpire(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	report := func(name string, from, to int, at time.Time) {
		r := federation.SourceReport{Name: name}
		for i := from; i < to; i++ {
			r.Keep(federation.RejectedRecord{At: at, Reason: strconv.Itoa(i), Text: "binary \x00\xff"})
		}
		if err := s.ReportSource(t.Context(), r, "", at); err != nil {
			t.Fatal(err)
		}
	}
	report("ids", 0, 15, dbtest.T0)
	report("ids", 15, 30, dbtest.T0)
	report("other", 0, 1, dbtest.After(time.Hour))
	all := dbtest.Must(s.RejectedRecords(t.Context(), "ids", dbtest.T0))(t)
	if len(all) != 20 || all[0].Reason != "29" || all[19].Reason != "10" {
		t.Errorf("got %+v, want the records 29 to 10", all)
	}
	nextDay := dbtest.After(federation.RejectedRecordAge + time.Minute)
	dbtest.Equal(t, "after a day", dbtest.Must(s.RejectedRecords(t.Context(), "", nextDay))(t),
		[]federation.RejectedRecord{{Source: "other", At: dbtest.After(time.Hour), Reason: "0", Text: "binary \uFFFD\uFFFD"}})
	dbtest.Equal(t, "deleted", dbtest.Must(s.DeleteRejectedRecords(t.Context(), dbtest.After(time.Minute), 100))(t), 20)
}
