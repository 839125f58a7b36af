package store_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestBulkOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		batchStoresSameRowsAsSingleAlerts,
		concurrentlyStoredAlertIsReportedAsReplayed,
	)
}

// texts are values that are easily misread in the text format of an array.
var texts = []string{
	"", "NULL", "{}", `{"a",NULL}`, `"`, `\`, `a\`, `\x41`, `\u0000`, "'", "a,b", " a ", "?", "$1",
	"line\nbreak\ttab", dbtest.Awkward,
}

// awkwardAlerts returns alerts from a peer with each of these texts in every text field. Every second alert has no
// optional fields.
func awkwardAlerts(t *testing.T) []federation.Alert {
	t.Helper()
	as := make([]federation.Alert, 4*len(texts)) // enough for COPY
	for i := range as {
		text := texts[i%len(texts)]
		a := dbtest.Received(t, fmt.Sprintf("awkward-%d", i))
		a.Title, a.Description, a.RawLog, a.AssetType, a.Origin.SiteName = text+" title", text, text, text, text
		a.IOCs = append(a.IOCs, federation.IOC{Type: federation.FilePath, Value: text + "/x"},
			federation.IOC{Type: federation.UserAgent, Value: text})
		a.MitreTechniques, a.AffectedAssets = []string{"T1059", "T1059"}, []string{text, "b"}
		if (i+i/len(texts))%2 == 0 {
			at := dbtest.After(time.Duration(i) * time.Microsecond)
			a.ObservedAt = &at
			a.MitreTechniques, a.AffectedAssets = []string{}, []string{}
		}
		a.AssetsTotal = len(a.AffectedAssets)
		as[i] = a
	}
	as[len(as)/2].RawLog = strings.Repeat("x", 200_000) // larger than one message
	return as
}

// stored contains all rows that a batch of alerts creates, in an order that does not depend on how they were stored.
type stored struct {
	Alerts []alertdb.Row
	Marks  []alertdb.MarkRow
	Outbox []outboxdb.Row
}

func storedIn(t *testing.T, s *store.Store) (all stored) {
	t.Helper()
	for _, q := range []*bun.SelectQuery{
		dbtest.DB(s).Reader.NewSelect().Model(&all.Alerts).Order("id"), dbtest.DB(s).Reader.NewSelect().Model(&all.Marks).
			Order("alert_id", "kind", "value"),
		dbtest.DB(s).Reader.NewSelect().Model(&all.Outbox).Order("id"),
	} {
		if err := q.Scan(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for i := range all.Outbox {
		all.Outbox[i].ID = 0 // differs each time
	}
	return all
}

func batchStoresSameRowsAsSingleAlerts(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	as := awkwardAlerts(t)
	event := ofEach(func(a federation.Alert, _ intake.Arrival) outboxdb.Outgoing {
		return outboxdb.Outgoing{
			Subject: a.Description, MsgID: a.ID, Priority: 3, AlertID: a.ID, Version: a.Version, Peer: "site-c",
			Withdraws: a.ObservedAt != nil, Payload: append([]byte{0, 255, '\\'}, a.RawLog...),
		}
	})
	begin := func() {
		for _, table := range []string{"alerts", "alert_marks", "outbox"} {
			if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), "DELETE FROM "+table); err != nil {
				t.Fatal(err)
			}
		}
	}
	got := dbtest.Must(s.ReceiveAlerts(t.Context(), as, event))(t)
	for _, arrival := range got {
		dbtest.Equal(t, "in a batch", arrival, intake.Stored)
	}
	batch := storedIn(t, s)
	for _, a := range as {
		dbtest.Equal(t, "the row", dbtest.Must(s.Alert(t.Context(), a.ID))(t), a)
	}
	dbtest.Equal(t, "messages", len(batch.Outbox), len(as))

	begin()
	for _, a := range as {
		dbtest.Equal(t, "a single alert", dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{a}, event))(t),
			[]intake.Arrival{intake.Stored})
	}
	dbtest.Equal(t, "rows of single alerts", storedIn(t, s), batch)

	begin()
	err := dbtest.DB(s).Write(t.Context(), "storing by the query builder", func(ctx context.Context, tx bun.Tx) error {
		var hashes []string
		if err := sqldb.InsertRows(ctx, tx, batch.Alerts, sqldb.SkipExisting, "dedup_hash",
			sqldb.AppendTo(&hashes)); err != nil {
			return err
		}
		dbtest.Equal(t, "returned hashes", len(hashes), len(as))
		var returned []string // a statement that returns rows always comes from the query builder
		if err := sqldb.InsertRows(ctx, tx, batch.Marks, "", "kind", sqldb.AppendTo(&returned)); err != nil {
			return err
		}
		return sqldb.InsertRows(ctx, tx, batch.Outbox, "", "msg_id", sqldb.AppendTo(&returned))
	})
	if err != nil {
		t.Fatal(err)
	}
	dbtest.Equal(t, "rows of the query builder", storedIn(t, s), batch)
}

// COPY cannot skip existing rows. The batch must succeed even if another transaction stores one of its alerts at the
// same time.
func concurrentlyStoredAlertIsReportedAsReplayed(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	as := make([]federation.Alert, 2*intake.MinCopyRows) // enough for COPY
	for i := range as {
		as[i] = dbtest.Received(t, fmt.Sprint(i))
	}
	const theirs = intake.MinCopyRows
	var got []intake.Arrival
	var failure error
	done := make(chan struct{})
	err := dbtest.DB(s).Piped(t.Context(), "storing one of them", func(ctx context.Context, p *sqldb.Pipe) error {
		if _, err := alertdb.InsertNew(ctx, p,
			[]alertdb.Row{alertdb.RowOf(dbtest.Received(t, fmt.Sprint(theirs)))}); err != nil {
			return err
		}
		go func() {
			defer close(done)
			got, failure = s.ReceiveAlerts(t.Context(), as, nil)
		}()
		if dbtest.DB(s).Dialect.SupportsCopy {
			plaintest.Eventually(t, "the batch waits for this transaction", func() bool {
				n := 0
				err := dbtest.DB(s).Reader.NewRaw("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock' AND query LIKE 'COPY%'").Scan(ctx, &n)
				return err == nil && n == 1
			})
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	<-done
	if failure != nil {
		t.Fatal(failure)
	}
	for i, arrival := range got {
		dbtest.Equal(t, fmt.Sprint("result of alert ", i), arrival,
			map[bool]intake.Arrival{false: intake.Stored, true: intake.Replayed}[i == theirs])
	}
	dbtest.Equal(t, "rows", dbtest.Must(s.ListAlerts(t.Context(), federation.AlertFilter{}))(t).Total, len(as))
	dbtest.Equal(t, "marks", len(storedIn(t, s).Marks), len(alertdb.AllMarksOf(storedIn(t, s).Alerts)))
}
