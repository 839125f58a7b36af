package store_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/internal/store/upkeep"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestTwoFindingsStayApartOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		innerRecordsAreSeparateAlerts,
		alertWithOuterKeyTakesOnlyItsInnerTitle,
		innerIncidentIsNewOnce,
		endOfSeriesClosesEarlierEvents,
		alertShowsDifferentDescriptions,
	)
}

// logReader reports the records of a sensor to a site.
type logReader struct{ *dbtest.SensorSite }

func newLogReader(t *testing.T, f dbtest.Fixture, source string) logReader {
	return logReader{&dbtest.SensorSite{T: t, Store: f.Migrated(t), Source: source, Now: dbtest.T0.Add(time.Hour)}}
}

func (s logReader) convert(record string) federation.NewAlert {
	s.Helper()
	r := sensor.Convert([]byte(record), sensor.Options{})
	if r.Alert == nil {
		s.Fatalf("%s: %+v", record, r)
	}
	return *r.Alert
}

// expect reports an alert, and requires an outcome and the status of its alert.
func (s logReader) expect(n federation.NewAlert, want string) federation.Alert {
	s.Helper()
	r := s.Report(n)
	dbtest.Equal(s.T, n.ExternalID, strings.TrimSpace(fmt.Sprint(r.Outcome, " ", r.Alert.Status)), want)
	return r.Alert
}

func minute(n int) string { return dbtest.T0.Add(time.Duration(n) * time.Minute).Format(time.RFC3339) }

// wazuh returns an alert of Wazuh with the given minute as its ID.
func (s logReader) wazuh(at int, fields string) federation.NewAlert {
	return s.convert(fmt.Sprintf(`{"timestamp":%q,"id":"%d","rule":{"level":6,"description":"IDS event."},%s}`, minute(at), at, fields))
}

func (s logReader) ids(at int, signature string) federation.NewAlert {
	return s.wazuh(at, `"full_log":"Jan  4 10:00:00 fw-1 suricata[1]: [1:1:1] `+signature+` [Priority: 1] {TCP} 203.0.113.20:5000 -> 10.1.0.7:443"`)
}

func innerRecordsAreSeparateAlerts(t *testing.T, f dbtest.Fixture) {
	s := newLogReader(t, f, "inner")
	scan := s.expect(s.ids(1, "Scan"), "new new")
	s.Edit(scan.ID, federation.AlertPatch{Status: federation.FalsePositive})
	s.expect(s.ids(2, "Exploit"), "new new")
	s.expect(s.ids(3, "Scan"), "occurrence false_positive")
	s.expect(s.ids(4, "Exploit"), "occurrence new")
}

func alertWithOuterKeyTakesOnlyItsInnerTitle(t *testing.T, f dbtest.Fixture) {
	s := newLogReader(t, f, "outer")
	released := s.ids(1, "Port Scan")
	released.Inner = federation.InnerRecord{} // as version 0.6.0 reads it
	old := s.expect(released, "new new")
	s.expect(s.ids(1, "Port Scan"), "known new")
	dbtest.Equal(t, "alert", s.expect(s.ids(2, "Port Scan"), "occurrence new").ID, old.ID)
	dbtest.Equal(t, "alert", s.expect(s.ids(3, "Port Scan"), "occurrence new").ID, old.ID)
	s.expect(s.ids(4, "Scan"), "new new")

	eraseAlert(t, s.Store, old.ID, s.Now)
	dbtest.Must(s.DeleteFindings(t.Context(), s.Now.Add(time.Hour), 100))(t)
	s.expect(s.ids(1, "Port Scan"), "known")
}

func innerIncidentIsNewOnce(t *testing.T, f dbtest.Fixture) {
	s := newLogReader(t, f, "incident")
	defender := func(at int, id, status string) federation.NewAlert {
		return s.wazuh(at, fmt.Sprintf(`"data":{"ms-graph":{"id":%q,"title":"Backdoor","status":%q,"severity":"high",`+
			`"createdDateTime":%q,"evidence":[{"deviceDnsName":"pc-1.corp"}]}}`, id, status, minute(0)))
	}
	first := s.expect(defender(1, "a", "new"), "new new")
	s.Edit(first.ID, federation.AlertPatch{Status: federation.Resolved})
	s.expect(defender(2, "a", "inProgress"), "occurrence resolved")
	s.expect(defender(200, "b", "resolved"), "occurrence resolved")
	s.expect(defender(3, "c", "new"), "new new")
}

func endOfSeriesClosesEarlierEvents(t *testing.T, f dbtest.Fixture) {
	// event returns an alert of Alertmanager. It is resolved if it has an end.
	event := func(s logReader, disk, start, end string) federation.NewAlert {
		status := "resolved"
		if end == "" {
			status, end = "firing", "0001-01-01T00:00:00Z"
		}
		return s.convert(fmt.Sprintf(`{"status":%q,"labels":{"alertname":"Full","instance":"db-1"},"annotations":{"summary":%[2]q},`+
			`"startsAt":%q,"endsAt":%q,"fingerprint":"%[2]x"}`, status, disk, start, end))
	}
	t.Run("restart", func(t *testing.T) {
		s := newLogReader(t, f, t.Name())
		s.expect(event(s, "/var", minute(0), ""), "new new")
		s.expect(event(s, "/var", minute(5), minute(10)), "occurrence resolved")
		s.expect(event(s, "/var", minute(0), ""), "known resolved")
		s.expect(event(s, "/var", minute(5), ""), "known")
		s.expect(event(s, "/var", minute(30), ""), "new new")
		s.expect(event(s, "/var", minute(35), ""), "occurrence new")
		s.expect(event(s, "/var", minute(6), minute(10)), "skipped") // a late copy
		s.expect(event(s, "/var", minute(35), minute(40)), "occurrence resolved")
	})
	t.Run("other zone", func(t *testing.T) {
		s := newLogReader(t, f, t.Name())
		s.expect(event(s, "/var", dbtest.T0.In(time.FixedZone("", 8*3600)).Format(time.RFC3339), ""), "new new")
		s.expect(event(s, "/var", minute(0), minute(10)), "occurrence resolved")
	})
	t.Run("two disks", func(t *testing.T) {
		s := newLogReader(t, f, t.Name())
		s.expect(event(s, "/var", minute(0), ""), "new new")
		s.expect(event(s, "/opt", minute(1), ""), "occurrence new")
		a := s.expect(event(s, "/var", minute(5), minute(10)), "occurrence new")
		dbtest.Equal(t, "description", a.Description, "/var\n\nAnother record: /opt")
		s.expect(event(s, "/opt", minute(5), minute(11)), "occurrence resolved")
	})
	t.Run("stored by version 0.6.0", func(t *testing.T) {
		s := newLogReader(t, f, t.Name())
		released := event(s, "/var", minute(0), "")
		released.Series = ""
		s.expect(released, "new new")
		s.expect(event(s, "/opt", minute(5), minute(10)), "skipped")
		s.expect(event(s, "/var", minute(5), minute(10)), "occurrence resolved")
	})
	t.Run("longer than a finding is kept", func(t *testing.T) {
		s := newLogReader(t, f, t.Name())
		s.expect(event(s, "/var", minute(0), ""), "new new")
		s.expect(event(s, "/var", minute(0), ""), "known new")
		dbtest.Must(s.DeleteFindings(t.Context(), s.Now, 100))(t)
		s.expect(event(s, "/var", minute(0), minute(10)), "occurrence resolved")
	})
}

func alertShowsDifferentDescriptions(t *testing.T, f dbtest.Fixture) {
	s := newLogReader(t, f, "descriptions")
	report := func(description string) intake.StoredRecord {
		n := dbtest.Hostile("", "ws-1", federation.High)
		n.Description = description
		return s.Report(n)
	}
	for port := range 30 {
		report(fmt.Sprint("probe from port ", port))
	}
	a := report("ransomware").Alert
	dbtest.Equal(t, "descriptions", strings.Split(a.Description, "\n\nAnother record: "),
		[]string{"probe from port 0", "probe from port 1", "probe from port 2", "ransomware"})
	search := querydb.Selection{Own: dbtest.Own.ID, Query: dbtest.Must(query.ParseStored("ransomware", s.Now))(t), Time: time.Hour}
	dbtest.Equal(t, "alerts that a search finds", dbtest.Must(s.QueryAlerts(t.Context(), search, querydb.PageRequest{}))(t).Total, 1)
	for words := range 30 {
		a = report(strings.Repeat("word ", words+1)).Alert
	}
	dbtest.Equal(t, "further descriptions", strings.Count(a.Description, "Another record"), 19)
	dbtest.Equal(t, "notes of omission", strings.Count(a.Description, "see their raw logs"), 1)

	dbtest.Must(s.Erase(t.Context(), dbtest.Own.ID, upkeep.NewErasure{Target: federation.EraseRawLog, ID: a.ID, Reason: "r"}, s.Now))(t)
	dbtest.Equal(t, "after the erasure of the raw logs", report("a password").Alert.Description, "probe from port 0")
}
