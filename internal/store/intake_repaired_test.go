package store_test

import (
	"encoding/json"
	"testing"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestRepairedIOCsOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, recordThatOlderVersionHasReadIsKnown)
}

func recordThatOlderVersionHasReadIsKnown(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	raise := func(title, iocs string) {
		n := federation.NewAlert{Title: title, Severity: federation.High, Source: "edr", ObservedAt: &dbtest.T0}
		if err := json.Unmarshal([]byte(iocs), &n.IOCs); err != nil {
			t.Fatal(err)
		}
		var sent federation.NewAlert // as the gateway sends it to the function
		if err := json.Unmarshal(dbtest.Must(json.Marshal(n))(t), &sent); err != nil {
			t.Fatal(err)
		}
		dbtest.Raise(t, s, dbtest.SensorRecord(t, sent, dbtest.T0))
	}
	raise("old", `["bad.example"]`) // version 0.2.0 has dropped the address
	raise("old", `["bad.example","192.0.2.50:4444"]`)
	dbtest.Equal(t, "after the log was read again", dbtest.Titles(t, s), []string{"old"})
	raise("new", `["192.0.2.50:4444"]`)
	raise("new", `["192.0.2.51:4444"]`)
	raise("new", `["192.0.2.51:4444"]`)
	dbtest.Equal(t, "alerts with two servers", len(dbtest.Titles(t, s)), 3)
}

func TestFormerFingerprintOnEveryDatabase(t *testing.T) {
	dbtest.Run(t, recordWithFingerprintOfStoredRecordIsKnown)
}

func recordWithFingerprintOfStoredRecordIsKnown(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	old := federation.NewAlert{Title: "295", Severity: federation.High, Source: "vault", ObservedAt: &dbtest.T0}
	dbtest.Raise(t, s, dbtest.SensorRecord(t, old, dbtest.T0))
	corrected := old
	corrected.Title, corrected.Former = "Secret read", dbtest.Must(old.Fingerprint())(t)
	dbtest.Raise(t, s, dbtest.SensorRecord(t, corrected, dbtest.T0))
	dbtest.Equal(t, "after the log was read again", dbtest.Titles(t, s), []string{"295"})

	old.RawLog = "another record"
	corrected.Former = dbtest.Must(old.Fingerprint())(t)
	dbtest.Raise(t, s, dbtest.SensorRecord(t, corrected, dbtest.T0))
	dbtest.Equal(t, "alerts after a new record", len(dbtest.Titles(t, s)), 2)

	corrected.Former = "a.b.c.1"
	dbtest.Equal(t, "a damaged fingerprint is rejected", corrected.Validate() != nil, true)
}
