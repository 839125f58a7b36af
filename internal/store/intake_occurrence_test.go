package store_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestOccurrenceOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		recordsAreGroupedIntoAlerts,
		concurrentRecordsAreCounted,
		newVersionsAreDelayedToCollectRecords,
	)
}

func recordsAreGroupedIntoAlerts(t *testing.T, f dbtest.Fixture) {
	closing := func(n federation.NewAlert) federation.NewAlert { n.Closed = true; return n }
	timed := func(n federation.NewAlert, at time.Time) federation.NewAlert { n.ObservedAt = &at; return n }
	incident := func(n federation.NewAlert) federation.NewAlert { n.Incident = true; return n }
	const low, high, critical = federation.Low, federation.High, federation.Critical
	for name, test := range map[string]func(s *dbtest.SensorSite, expect func(r intake.StoredRecord, want string)){
		"two hosts and one IOC are one alert": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			expect(s.Report(dbtest.Hostile("1", "ws-1", high)), "new new high ws-1 x1")
			expect(s.Report(dbtest.Hostile("2", "ws-2", high)), "occurrence new high ws-1,ws-2 x2")
		},
		"two hosts without an IOC are two alerts": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			expect(s.Report(federation.NewAlert{Title: "malware", AffectedAssets: []string{"ws-1"}}), "new new high ws-1 x1")
			expect(s.Report(federation.NewAlert{Title: "malware", AffectedAssets: []string{"ws-2"}}), "new new high ws-2 x1")
		},
		"a record that returns after the close is a new alert": func(s *dbtest.SensorSite,
			expect func(intake.StoredRecord, string)) {
			first := s.Report(federation.NewAlert{Title: "port open"})
			s.Edit(first.Alert.ID, federation.AlertPatch{Status: federation.Resolved})
			again := s.Report(federation.NewAlert{Title: "port open"})
			expect(again, "new new high  x1")
			dbtest.Equal(s.T, "previous alert", again.Alert.PreviousID, first.Alert.ID)
		},
		"the same record changes nothing": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			s.Report(dbtest.Hostile("1", "ws-1", low))
			s.Report(dbtest.Hostile("1", "ws-1", critical))
			expect(s.Report(dbtest.Hostile("1", "ws-1", low)), "known new critical ws-1 x2")
		},
		"an earlier record of a finding changes nothing": func(s *dbtest.SensorSite,
			expect func(intake.StoredRecord, string)) {
			s.Report(timed(dbtest.Hostile("1", "ws-1", critical), dbtest.T0.Add(time.Hour)))
			expect(s.Report(timed(dbtest.Hostile("1", "ws-1", low), dbtest.T0)), "known new critical ws-1 x1")
		},
		"a finding that rises after the close is a new alert": func(s *dbtest.SensorSite,
			expect func(intake.StoredRecord, string)) {
			first := s.Report(dbtest.Hostile("1", "ws-1", low))
			s.Edit(first.Alert.ID, federation.AlertPatch{Status: federation.Resolved})
			expect(s.Report(dbtest.Hostile("1", "ws-1", critical)), "new new critical ws-1 x1")
		},
		"one of two findings is closed": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			s.Report(dbtest.Hostile("1", "ws-1", critical))
			s.Report(dbtest.Hostile("2", "ws-2", high))
			expect(s.Report(closing(dbtest.Hostile("1", "ws-1", critical))), "occurrence new critical ws-1,ws-2 x3")
			expect(s.Report(closing(dbtest.Hostile("2", "ws-2", high))), "occurrence resolved critical ws-1,ws-2 x4")
		},
		"one of two findings becomes less severe": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			s.Report(dbtest.Hostile("1", "ws-1", critical))
			s.Report(dbtest.Hostile("2", "ws-2", high))
			expect(s.Report(dbtest.Hostile("1", "ws-1", low)), "occurrence new critical ws-1,ws-2 x3")
		},
		"the close of a finding arrives first": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			expect(s.Report(closing(timed(dbtest.Hostile("1", "ws-1", high), dbtest.T0.Add(time.Hour)))), "skipped")
			expect(s.Report(timed(dbtest.Hostile("1", "ws-1", high), dbtest.T0)), "known")
		},
		"other malware on a host with a false positive": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			first := s.Report(federation.NewAlert{Title: "malware", AffectedAssets: []string{"ws-1"}})
			s.Edit(first.Alert.ID, federation.AlertPatch{Status: federation.FalsePositive})
			expect(s.Report(federation.NewAlert{Title: "malware", AffectedAssets: []string{"ws-1"}}), "new new high ws-1 x1")
		},
		"a false positive with an IOC repeats": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			first := s.Report(dbtest.Hostile("", "ws-1", high))
			s.Edit(first.Alert.ID, federation.AlertPatch{Status: federation.FalsePositive})
			expect(s.Report(dbtest.Hostile("", "ws-1", high)), "occurrence false_positive high ws-1 x2")
			expect(s.Report(dbtest.Hostile("", "ws-2", high)), "new new high ws-2 x1")
		},
		"a new incident after a false positive": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			first := s.Report(incident(dbtest.Hostile("1", "ws-1", high)))
			s.Edit(first.Alert.ID, federation.AlertPatch{Status: federation.FalsePositive})
			expect(s.Report(incident(dbtest.Hostile("1", "ws-1", low))), "occurrence false_positive high ws-1 x2")
			expect(s.Report(dbtest.Hostile("2", "ws-1", high)), "occurrence false_positive high ws-1 x3")
			expect(s.Report(incident(dbtest.Hostile("", "ws-1", high))), "occurrence false_positive high ws-1 x4")
			expect(s.Report(incident(dbtest.Hostile("3", "ws-1", high))), "new new high ws-1 x1")
		},
		"a new incident that began before the close": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			report := func(id string, severity federation.Severity) intake.StoredRecord {
				return s.Report(incident(timed(dbtest.Hostile(id, "ws-1", severity), dbtest.T0)))
			}
			first := report("1", high)
			expect(report("2", high), "occurrence new high ws-1 x2")
			s.Edit(first.Alert.ID, federation.AlertPatch{Status: federation.Resolved})
			expect(report("2", low), "occurrence resolved high ws-1 x3")
			expect(report("3", high), "new new high ws-1 x1")
		},
		"a late record of an offline branch names a new host": func(s *dbtest.SensorSite,
			expect func(intake.StoredRecord, string)) {
			first := s.Report(timed(dbtest.Hostile("1", "ws-1", high), dbtest.T0))
			s.Edit(first.Alert.ID, federation.AlertPatch{Status: federation.Resolved})
			expect(s.Report(timed(dbtest.Hostile("2", "ws-1", high), dbtest.T0)), "occurrence resolved high ws-1 x2")
			expect(s.Report(timed(dbtest.Hostile("3", "ws-2", high), dbtest.T0)), "new new high ws-2 x1")
		},
		"a red record after its alert became amber": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			red := dbtest.Hostile("", "ws-1", high)
			red.TLP = federation.TLPRed
			first := s.Report(red)
			s.Edit(first.Alert.ID, federation.AlertPatch{TLP: federation.TLPAmber})
			red.AffectedAssets = []string{"ws-2"}
			expect(s.Report(red), "new new high ws-2 x1")
		},
		"a person has lowered the severity": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			first := s.Report(dbtest.Hostile("1", "ws-1", high))
			s.Edit(first.Alert.ID, federation.AlertPatch{Severity: low})
			expect(s.Report(dbtest.Hostile("2", "ws-1", high)), "occurrence new low ws-1 x2")
			expect(s.Report(dbtest.Hostile("1", "ws-1", critical)), "occurrence new critical ws-1 x3")
		},
		"a finding is open again in the same file": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			s.Report(timed(dbtest.Hostile("1", "ws-1", critical), dbtest.T0))
			expect(s.Report(closing(timed(dbtest.Hostile("1", "ws-1", critical), dbtest.T0.Add(time.Hour)))),
				"occurrence resolved critical ws-1 x2")
			expect(s.Report(timed(dbtest.Hostile("1", "ws-1", critical), dbtest.T0.Add(2*time.Hour))),
				"new new critical ws-1 x1")
		},
		"a second address of one of two findings": func(s *dbtest.SensorSite, _ func(intake.StoredRecord, string)) {
			s.Report(timed(dbtest.Hostile("1", "ws-1", high), dbtest.T0))
			s.Report(dbtest.Hostile("2", "ws-2", high))
			more := timed(dbtest.Hostile("1", "ws-1", high), dbtest.T0.Add(time.Hour))
			more.IOCs.Items = append(more.IOCs.Items, federation.IOC{Type: federation.IP, Value: "198.51.100.22"})
			dbtest.Equal(s.T, "IOCs", len(s.Report(more).Alert.IOCs), 2)
		},
		"a person has removed a host": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			first := s.Report(dbtest.Hostile("1", "ws-1", high))
			s.Report(dbtest.Hostile("2", "ws-2", high))
			s.Edit(first.Alert.ID, federation.AlertPatch{AffectedAssets: &[]string{"ws-1"}})
			expect(s.Report(dbtest.Hostile("3", "ws-2", high)), "occurrence new high ws-1 x3")
		},
		"a second host while somebody investigates": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			first := s.Report(dbtest.Hostile("1", "ws-1", high))
			s.Edit(first.Alert.ID, federation.AlertPatch{Status: federation.Investigating})
			more := s.Report(dbtest.Hostile("2", "ws-2", high))
			expect(more, "occurrence investigating high ws-1,ws-2 x2")
			dbtest.Equal(s.T, "attention", *more.Alert.Attention,
				federation.Attention{At: s.Now, Reason: federation.AttentionAsset})
			first20 := dbtest.Must(s.PageAlerts(s.Context(), federation.AlertQuery{}))(s.T).Attention
			if !slices.ContainsFunc(first20, func(a federation.Alert) bool { return a.ID == first.Alert.ID }) {
				s.Errorf("the alert does not return to the top of the queue: %v", first20)
			}
		},
		"101 hosts": func(s *dbtest.SensorSite, _ func(intake.StoredRecord, string)) {
			var last intake.StoredRecord
			for n := range 101 {
				last = s.Report(dbtest.Hostile(fmt.Sprint(n), fmt.Sprintf("far-%03d", n), high))
			}
			again := s.Report(dbtest.Hostile("again", "far-100", high))
			dbtest.Equal(s.T, "assets", []int{len(last.Alert.AffectedAssets), last.Alert.AssetsTotal, again.Alert.AssetsTotal},
				[]int{100, 101, 101})
			page := dbtest.Must(s.AlertAssets(s.Context(), last.Alert.ID, federation.Page{Skip: 100}))(s.T)
			dbtest.Equal(s.T, "last asset", []any{page.Total, page.Items[0].Asset}, []any{101, "far-100"})
			page = dbtest.Must(s.AlertAssets(s.Context(), last.Alert.ID, federation.Page{Limit: 100}))(s.T)
			dbtest.Equal(s.T, "next page", page.Next, "far-099")
			page = dbtest.Must(s.AlertAssets(s.Context(), last.Alert.ID, federation.Page{After: page.Next}))(s.T)
			dbtest.Equal(s.T, "last asset", []any{page.Total, len(page.Items), page.Items[0].Asset, page.Next},
				[]any{101, 1, "far-100", ""})
			records := dbtest.Must(s.Occurrences(s.Context(), last.Alert.ID))(s.T)
			dbtest.Equal(s.T, "records", []int{records.Total, len(records.Items), records.Items[0].Number}, []int{102, 100, 102})
			found := dbtest.Must(s.PageAlerts(s.Context(), federation.AlertQuery{Text: "FAR-100"}))(s.T)
			dbtest.Equal(s.T, "found by the hidden asset", len(found.Items), 1)
		},
		"101 hosts in one batch": func(s *dbtest.SensorSite, _ func(intake.StoredRecord, string)) {
			var batch []intake.NewRecord
			for n := range 101 {
				batch = append(batch,
					dbtest.SensorRecord(s.T, dbtest.Hostile(fmt.Sprint(n), fmt.Sprintf("deep-%03d", n), high), s.Now))
			}
			dbtest.Must(s.RaiseAlerts(s.Context(), dbtest.Own.ID, dbtest.EveryGate, batch))(s.T)
			found := dbtest.Must(s.PageAlerts(s.Context(), federation.AlertQuery{Text: "deep-100"}))(s.T)
			dbtest.Equal(s.T, "found by the hidden asset", len(found.Items), 1)
		},
		"a host in another letter case": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			malware := func(host string) federation.NewAlert {
				return federation.NewAlert{Title: "malware", Severity: high, AffectedAssets: []string{host}}
			}
			expect(s.Report(malware("ws-1")), "new new high ws-1 x1")
			expect(s.Report(malware("WS-1")), "occurrence new high ws-1 x2")
		},
		"a record with a time in the future": func(s *dbtest.SensorSite, expect func(intake.StoredRecord, string)) {
			future, now := s.Now.AddDate(10, 0, 0), s.Now.Add(2*time.Minute)
			first, second := dbtest.Hostile("1", "ws-1", federation.Low), dbtest.Hostile("1", "ws-1", federation.Critical)
			first.ObservedAt, second.ObservedAt = &future, &now
			expect(s.Report(first), "new new low ws-1 x1")
			expect(s.Report(second), "occurrence new critical ws-1 x2")
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := &dbtest.SensorSite{T: t, Store: f.Migrated(t), Source: name, Now: dbtest.T0.Add(2 * time.Hour)}
			test(s, func(r intake.StoredRecord, want string) {
				t.Helper()
				got := string(r.Outcome)
				if a := r.Alert; a.ID != "" {
					got = fmt.Sprintf("%s %s %s %s x%d", got, a.Status, a.Severity, strings.Join(a.AffectedAssets, ","), a.Occurrences)
					stored := dbtest.Must(s.Alert(t.Context(), a.ID))(t)
					dbtest.Equal(t, "as stored", stored, a)
				}
				dbtest.Equal(t, "the record", got, want)
			})
		})
	}
}

func concurrentRecordsAreCounted(t *testing.T, f dbtest.Fixture) {
	stores := f.Replicas(t, 2)
	const callers, records = 4, 25
	dbtest.AtOnce(t, callers, func(i int) (int, error) {
		for range records {
			if _, err := stores[i%2].RaiseAlerts(t.Context(), dbtest.Own.ID, dbtest.EveryGate,
				[]intake.NewRecord{dbtest.SensorRecord(t, federation.NewAlert{Title: "the same"}, dbtest.T0)}); err != nil {
				return 0, err
			}
		}
		return records, nil
	})
	all := dbtest.Must(stores[0].ListAlerts(t.Context(), federation.AlertFilter{}))(t)
	dbtest.Equal(t, "alerts and records", []int{len(all.Items), all.Items[0].Occurrences}, []int{1, callers * records})
}

func newVersionsAreDelayedToCollectRecords(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	share := func(_ federation.Gates, a federation.Alert) ([]outboxdb.Outgoing, error) {
		return []outboxdb.Outgoing{{MsgID: fmt.Sprint("version ", a.Version), AlertID: a.ID}}, nil
	}
	report := func(n federation.NewAlert, at time.Time) {
		r := dbtest.SensorRecord(t, n, at)
		r.Share = share
		dbtest.Raise(t, s, r)
	}
	due := func(at time.Time) int {
		return dbtest.Must(s.ShareDueAlerts(t.Context(), dbtest.Own.ID, dbtest.EveryGate, at, 10, share))(t)
	}
	versions := func() (all []string) {
		return slices.DeleteFunc(dbtest.Messages(t, s), func(m string) bool { return !strings.HasPrefix(m, "version") })
	}
	report(dbtest.Hostile("", "ws-1", federation.High), dbtest.T0)
	for i := range 60 { // one record per minute
		report(dbtest.Hostile("", "ws-1", federation.High), dbtest.After(time.Duration(i+1)*time.Minute))
		due(dbtest.After(time.Duration(i+1) * time.Minute))
	}
	if got := len(versions()); got > 7 {
		t.Errorf("60 equal records made %d versions", got)
	}
	before := len(versions())
	report(dbtest.Hostile("", "ws-2", federation.High), dbtest.After(2*time.Hour))
	dbtest.Equal(t, "versions right after a new asset", len(versions())+due(dbtest.After(2*time.Hour)), before)
	dbtest.Equal(t, "due after 10 s", due(dbtest.After(2*time.Hour+10*time.Second)), 1)
	report(dbtest.Hostile("", "ws-2", federation.Critical), dbtest.After(3*time.Hour))
	dbtest.Equal(t, "versions right after a higher severity", len(versions()), before+2)
	report(dbtest.Hostile("", "ws-3", federation.Critical), dbtest.After(4*time.Hour))
	dbtest.Equal(t, "due after the clock was set back", due(dbtest.After(4*time.Hour-10*time.Minute)), 1)
	dbtest.Equal(t, "versions after the clock was set back", len(versions()), before+3)
}
