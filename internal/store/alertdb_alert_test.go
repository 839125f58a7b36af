package store_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAlertOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		raisedAlertRoundTrips,
		labelsRoundTrip,
		rowsWithoutTLPBecomeAmber,
		receivedAlertRoundTrips,
		largestAlertFits,
		unknownAlertIsNotFound,
		rowsWithoutVersionBecomeVersionOne,
	)
}

func raisedAlertRoundTrips(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	observed := time.Date(1970, 1, 1, 0, 0, 0, 1000, time.UTC)
	for _, at := range []time.Time{
		dbtest.T0, dbtest.T0.Truncate(time.Second), dbtest.T0.Add(time.Microsecond),
		time.Date(2026, 7, 1, 1, 2, 3, 999_999_999, time.FixedZone("east", 5*3600+1800)),
		time.Date(9999, 12, 31, 23, 59, 59, 999_999_000, time.UTC),
	} {
		a := federation.NewAlert{
			Title: dbtest.Awkward + at.String(), Description: dbtest.Awkward, Severity: federation.Info, Source: dbtest.Awkward,
			AssetType: dbtest.Awkward, AffectedAssets: []string{dbtest.Awkward, "", `\u0000`},
			MitreTechniques: []string{"T1071.001"}, RawLog: federation.RawLog(dbtest.Awkward), ObservedAt: &observed,
			IOCs: federation.IOCInput{
				Items: []federation.IOC{
					{Type: federation.FilePath, Value: dbtest.Awkward}, {Type: federation.Mutex, Value: `C:\u0000`},
				},
			},
		}.Alert(dbtest.NewID(t), at)
		stored, created, err := s.RaiseAlert(t.Context(), a, nil)
		if err != nil || !created {
			t.Fatalf("created is %v, error %v", created, err)
		}
		dbtest.Equal(t, "the answer", stored, a)
		dbtest.Equal(t, "the row", dbtest.Must(s.Alert(t.Context(), a.ID))(t), a)
	}

	bare := federation.Alert{
		ID: dbtest.NewID(t), Severity: federation.Low, TLP: federation.TLPAmber, Status: federation.New, DedupHash: "bare",
		CreatedAt: dbtest.T0.In(time.Local).Add(7 * time.Nanosecond), UpdatedAt: dbtest.T0,
	}
	want := bare
	want.AffectedAssets, want.IOCs, want.MitreTechniques, want.CreatedAt = []string{}, []federation.IOC{},
		[]string{}, dbtest.T0
	want.FirstSeenAt, want.LastSeenAt = &dbtest.T0, &dbtest.T0
	stored, _, err := s.RaiseAlert(t.Context(), bare, nil)
	if err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "nil lists become empty, times have microseconds", stored, want)
	got := dbtest.Must(s.Alert(t.Context(), bare.ID))(t)
	if !cmp.Equal(got, want) || got.CreatedAt.Location() != time.UTC {
		t.Errorf("the row is %+v", got)
	}
}

func labelsRoundTrip(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for _, l := range federation.TLPs() {
		a := dbtest.AlertOf(t, "labelled "+string(l), dbtest.T0)
		a.TLP = l
		stored, _, err := s.RaiseAlert(t.Context(), a, nil)
		if err != nil {
			t.Fatal(err)
		}
		dbtest.Equal(t, "the answer", stored, a)
		dbtest.Equal(t, "the row", dbtest.Must(s.Alert(t.Context(), a.ID))(t), a)
		b := dbtest.Received(t, string(l))
		b.TLP = l
		dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{b}, nil))(t)
		dbtest.Equal(t, "the row from a peer", dbtest.Must(s.Alert(t.Context(), b.ID))(t), b)
	}
	bare := dbtest.AlertOf(t, "without a label", dbtest.T0)
	bare.TLP = ""
	stored, _, err := s.RaiseAlert(t.Context(), bare, nil)
	if err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "label of an alert without one", stored.TLP, federation.TLPAmber)
}

func rowsWithoutTLPBecomeAmber(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := dbtest.AlertOf(t, "from before", dbtest.T0)
	if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
		t.Fatal(err)
	}
	for _, back := range []string{
		"DROP INDEX alerts_shared", "DROP INDEX alerts_tlp", "DROP INDEX alerts_counts", "DROP INDEX alerts_work",
		"ALTER TABLE alerts DROP COLUMN tlp",
		"DELETE FROM auroramesh_migrations WHERE name = '0005_tlp'",
	} {
		if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), back); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Equal(t, "applied", dbtest.Must(s.Migrate(t.Context()))(t), []string{"0005_tlp"})
	dbtest.Equal(t, "the row", dbtest.Must(s.Alert(t.Context(), a.ID))(t), a)
	dbtest.Equal(t, "its label", a.TLP, federation.TLPAmber)
}

func receivedAlertRoundTrips(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := dbtest.Received(t, "0197-ü")
	a.Origin.SiteName = dbtest.Awkward
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{a, dbtest.Received(t, "other")}, nil))(t)
	dbtest.Equal(t, "the row", dbtest.Must(s.Alert(t.Context(), a.ID))(t), a)
}

// The largest valid alert can be stored together with the largest messages.
func largestAlertFits(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	a := dbtest.AlertOf(t, strings.Repeat("界", federation.MaxTitle), dbtest.T0)
	a.RawLog = strings.Repeat("界", federation.MaxRawLog)
	a.Description = strings.Repeat("'", federation.MaxDescription)
	for i := range federation.MaxIOCs {
		a.IOCs = append(a.IOCs, federation.IOC{
			Type: federation.UserAgent, Value: fmt.Sprint(i) + strings.Repeat("\\", federation.MaxIOCValue-4),
		})
	}
	out := []outboxdb.Outgoing{{MsgID: "m", Payload: make([]byte, 1<<20)}, {MsgID: "n", Payload: make([]byte, 1<<20)}}
	if _, _, err := s.RaiseAlert(t.Context(), a, out); err != nil {
		t.Fatalf("%.200s", err.Error())
	}
	if !cmp.Equal(dbtest.Must(s.Alert(t.Context(), a.ID))(t), a) {
		t.Error("the row differs")
	}
	batch := make([]federation.Alert, 20)
	for i := range batch {
		batch[i] = dbtest.Received(t, fmt.Sprint(i))
		batch[i].RawLog = a.RawLog
	}
	if _, err := s.ReceiveAlerts(t.Context(), batch, nil); err != nil {
		t.Fatalf("%.200s", err.Error())
	}
}

func unknownAlertIsNotFound(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	_, err := s.Alert(t.Context(), "no-such-'id")
	dbtest.IsFault(t, err, fault.NotFound, "no-such-'id")
	_, err = s.UpdateAlert(t.Context(), "", "nor-this", federation.AlertPatch{Status: federation.Triaged}, dbtest.T0, nil)
	dbtest.IsFault(t, err, fault.NotFound, "nor-this")
}

func rowsWithoutVersionBecomeVersionOne(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	mine, red, theirs := dbtest.AlertOf(t, "mine", dbtest.T0), dbtest.AlertOf(t, "red", dbtest.T0), dbtest.Received(t, "1")
	red.TLP, red.SharedSeverity = federation.TLPRed, ""
	for _, a := range []federation.Alert{mine, red} {
		if _, _, err := s.RaiseAlert(t.Context(), a, nil); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{theirs}, nil))(t)
	back := []string{"DROP INDEX alerts_shared", "DROP INDEX alerts_received", "DROP INDEX alerts_closed", "DROP INDEX alerts_rules",
		"DROP INDEX outbox_alert", "DROP INDEX alerts_closed_at_origin", "DROP INDEX alerts_work", "DROP INDEX alerts_ended",
		"DROP INDEX alerts_open_at_origin", "DROP INDEX alerts_retracted",
		"DELETE FROM auroramesh_migrations WHERE name = '0008_alert_versions'", "DROP TABLE published_alerts",
		"ALTER TABLE outbox DROP COLUMN peer", "ALTER TABLE outbox DROP COLUMN version",
		"ALTER TABLE outbox DROP COLUMN withdraws",
		"CREATE TABLE shared_alerts (alert_id text PRIMARY KEY, sequence bigint NOT NULL, shared_at " +
			dbtest.DB(s).Dialect.TimeType + " NOT NULL)",
		"INSERT INTO shared_alerts VALUES ('a-1', 7, " + dbtest.DB(s).Dialect.Now + ")"}
	for _, c := range []string{
		"version", "shared_severity", "retraction", "retracted_at", "origin_status", "origin_updated_at",
	} {
		back = append(back, "ALTER TABLE alerts DROP COLUMN "+c)
	}
	for _, b := range back {
		if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), b); err != nil {
			t.Fatal(b, err)
		}
	}
	dbtest.Equal(t, "applied", dbtest.Must(s.Migrate(t.Context()))(t), []string{"0008_alert_versions"})
	// added by a later migration
	later := map[string]string{"sqlite": "INTEGER NOT NULL DEFAULT 0", "postgres": "boolean NOT NULL DEFAULT false"}
	if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), "ALTER TABLE published_alerts ADD COLUMN passed "+
		later[dbtest.DB(s).Dialect.Name]); err != nil {
		t.Fatal(err)
	}
	for _, a := range []federation.Alert{mine, red, theirs} {
		dbtest.Equal(t, "the row", dbtest.Must(s.Alert(t.Context(), a.ID))(t), a)
	}
	if got := dbtest.Must(s.Sharing(t.Context(), "a-1", "site-b"))(t); got.Version != 1 || got.Sequence != 7 {
		t.Errorf("its sequence: %+v", got)
	}
}
