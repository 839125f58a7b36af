package dbtest

import (
	"testing"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// SensorRecord returns a record of a sensor that arrives at the given time.
func SensorRecord(t *testing.T, n federation.NewAlert, at time.Time) intake.NewRecord {
	t.Helper()
	if n.Source == "" {
		n.Source = "sensor"
	}
	if n.Severity == "" {
		n.Severity = federation.High
	}
	return intake.NewRecord{Record: Must(n.Record(uuid.NewV7().String(), at))(t)}
}

// SensorSite is a site that receives one sensor record per minute.
type SensorSite struct {
	*testing.T
	*store.Store
	Source string // the same for all records; it separates the tests, which share a database
	Now    time.Time
}

// Report stores a sensor record one minute after the last action.
func (s *SensorSite) Report(n federation.NewAlert) intake.StoredRecord {
	s.Helper()
	s.Now = s.Now.Add(time.Minute)
	n.Source = s.Source
	return Raise(s.T, s.Store, SensorRecord(s.T, n, s.Now)).Records[0]
}

// Edit changes an alert one minute after the last action.
func (s *SensorSite) Edit(id string, p federation.AlertPatch) {
	s.Helper()
	s.Now = s.Now.Add(time.Minute)
	Must(s.UpdateAlert(s.Context(), "", id, p, s.Now, nil))(s.T)
}

// Hostile returns a sensor record of a connection to a C2 server. All records name the same server.
func Hostile(finding, host string, severity federation.Severity) federation.NewAlert {
	return federation.NewAlert{
		Title: "C2 traffic", ExternalID: finding, AffectedAssets: []string{host}, Severity: severity,
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: "203.0.113.5"}}},
	}
}
