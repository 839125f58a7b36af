package store_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/jackc/pgx/v5"
	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPlanOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		everyCallUsesIndexes,
	)
}

// big is the number of rows of each table that grows over time.
const big = 10_000

// bigTables contains the tables that grow over time, each with its alias in queries.
var bigTables = map[string]string{
	"alerts": "a", "outbox": "o", "published_alerts": "p", "transitions": "t", "refused_alerts": "r", "refusals": "r",
	"resends": "r", "alert_marks": "m", "link_minutes": "lm", "audit": "au",
	"findings": "f", "occurrences": "oc", "alert_assets": "aa", "site_log": "sl",
	"alert_fields": "af", "function_results": "fr", "signed_alerts": "sa",
}

// grown returns, by table and column, the SQL expressions for the values that differ between the copies of a row. In
// them, i is the number of the copy, and later stands for an expression that adds i seconds to a time. If the
// expression is empty, the database sets the column.
func grown() map[reflect.Type]map[string]string {
	return map[reflect.Type]map[string]string{
		reflect.TypeFor[alertdb.Row](): {
			"id": "id || i", "dedup_hash": "dedup_hash || i", "match_key": "match_key || i",
			"origin_alert_id": "origin_alert_id || i",
			"created_at":      "created_at later", "updated_at": "updated_at later", "raised_at": "raised_at later",
			"severity": "CASE i % 100 WHEN 1 THEN 'high' ELSE 'low' END",
			"status":   "CASE i % 100 WHEN 2 THEN 'new' WHEN 5 THEN 'resolved' ELSE 'triaged' END",
			"source":   "CASE i % 100 WHEN 3 THEN 'wazuh' ELSE 'edr' END",
			"tlp":      "CASE i % 100 WHEN 4 THEN 'green' ELSE 'amber' END",
		},
		reflect.TypeFor[meshdb.MinuteRow](): {
			"link_id": "CASE i % 50 WHEN 1 THEN link_id ELSE link_id || i % 50 END", "minute": "minute + i",
		},
		reflect.TypeFor[alertdb.MarkRow](): {
			"alert_id": "alert_id || i", "value": "value || i", "head": "CASE i % 100 WHEN 1 THEN head ELSE 'x' || i END",
			"created_at": "created_at later", "key": "CASE i % 100 WHEN 1 THEN key ELSE 'x' || i END",
		},
		reflect.TypeFor[outboxdb.Row](): {
			"id": "", "alert_id": "alert_id || i", "msg_id": "msg_id || i", "priority": "i % 5", "queued_at": "queued_at later",
		},
		reflect.TypeFor[outboxdb.PublishedRow](): {
			"alert_id": "alert_id || i", "sequence": "i", "published_at": "published_at later", "passed": "i % 2 = 1",
		},
		reflect.TypeFor[meshdb.TransitionRow](): {
			"id": "", "at": "at later", "what": "CASE i % 50 WHEN 1 THEN what ELSE what || i % 50 END",
		},
		reflect.TypeFor[deliverydb.RejectedRow](): {
			"origin_alert_id": "origin_alert_id || i", "raised_at": "raised_at later", "at": "at later",
		},
		reflect.TypeFor[deliverydb.PeerRejectionRow](): {
			"sequence": "i", "alert_id": "alert_id || i", "published_at": "published_at later", "at": "at later",
		},
		reflect.TypeFor[sqldb.AuditRow](): {"seq": "seq + i", "id": "id || i"},
		reflect.TypeFor[alertdb.FindingRow](): {
			"id": "id || i", "alert_id": "alert_id || i", "seen_at": "seen_at later",
		},
		reflect.TypeFor[alertdb.OccurrenceRow](): {"alert_id": "alert_id || i"},
		reflect.TypeFor[alertdb.AssetRow]():      {"alert_id": "alert_id || i"},
		reflect.TypeFor[logdb.Row](): {
			"id": "id || i", "position": "position + i * 100", "about": "about || i",
			"about_id": "about_id || i", "at": "at later",
		},
		reflect.TypeFor[deliverydb.ResendRow](): {"alert_id": "alert_id || i", "at": "at later"},
	}
}

// grow copies the rows of each table until it has [big] rows.
func grow(t *testing.T, s *store.Store) {
	t.Helper()
	later := "+ i * 1000000"
	if dbtest.DB(s).Dialect.Name == "postgres" {
		later = "+ i * interval '1 second'"
	}
	for row, values := range grown() {
		table := dbtest.DB(s).Writer.Table(row)
		var columns, copies []string
		for _, f := range table.Fields {
			value, ok := values[f.Name]
			switch {
			case ok && value == "":
				continue
			case !ok:
				value = f.Name
			}
			columns, copies = append(columns, f.Name), append(copies, strings.Replace(value, "later", later, 1))
		}
		var rows int
		if err := dbtest.DB(s).Writer.NewRaw("SELECT count(*) FROM ?", bun.Ident(table.Name)).
			Scan(t.Context(), &rows); err != nil || rows == 0 {
			t.Fatalf("%s has %d rows to be copied: %v", table.Name, rows, err)
		}
		if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), fmt.Sprintf(
			"INSERT INTO %s (%s) WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < %d) SELECT %s FROM %s, n",
			table.Name, strings.Join(columns, ", "), big/rows, strings.Join(copies, ", "), table.Name)); err != nil {
			t.Fatalf("growing %s: %v", table.Name, err)
		}
	}
	for _, results := range []string{ // one per alert; few are of finance or malicious
		"INSERT INTO alert_fields SELECT id, 'owner', '', 'team', CASE severity WHEN 'high' THEN 'finance' ELSE id END FROM alerts",
		"INSERT INTO function_results SELECT id, 'owner', '', created_at, CASE severity WHEN 'high' THEN 'malicious' ELSE 'safe' END, '{}', '' FROM alerts",
		"INSERT INTO signed_alerts (origin, raised_at, alert_id, version, rank, size, stored_at, audience, proof, payload) " +
			"SELECT 'site-b', created_at, id, 1, 3, 800, created_at, '{}', '{}', raw_log FROM alerts",
	} {
		dbtest.Must(dbtest.DB(s).Writer.ExecContext(t.Context(), results))(t)
	}
	analyse(t, s)
}

// analyse updates the statistics of the query planner. PostgreSQL reads an index alone only after VACUUM has found that
// all transactions can see the rows. Other open transactions and commits that are not flushed yet delay this.
func analyse(t *testing.T, s *store.Store) {
	t.Helper()
	statements := []string{"ANALYZE"}
	if dbtest.DB(s).Dialect.Name == "postgres" {
		statements = []string{
			"DO $$ BEGIN SET LOCAL synchronous_commit = on; PERFORM pg_current_xact_id(); END $$", "VACUUM ANALYZE",
		}
	}
	for end := time.Now().Add(30 * time.Second); ; {
		for _, statement := range statements {
			if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), statement); err != nil {
				t.Fatal(err)
			}
		}
		if dbtest.DB(s).Dialect.Name != "postgres" {
			return
		}
		var unseen int
		err := dbtest.DB(s).Writer.NewRaw(
			"SELECT count(*) FROM pg_class WHERE relkind = 'r' AND relname IN ? AND relallvisible < relpages / 2",
			bun.Tuple(slices.Collect(maps.Keys(bigTables)))).Scan(t.Context(), &unseen)
		if err != nil || time.Now().After(end) {
			t.Fatalf("%d tables have rows that other transactions cannot see: %v", unseen, err)
		}
		if unseen == 0 {
			return
		}
	}
}

// statements records the queries that are sent to the database, through the query builder or a [sqldb.Pipe].
type statements struct {
	mu   sync.Mutex
	sent []sentQuery
}

type sentQuery struct {
	query string
	args  []any
}

func (*statements) BeforeQuery(ctx context.Context, _ *bun.QueryEvent) context.Context { return ctx }

func (n *statements) AfterQuery(_ context.Context, e *bun.QueryEvent) {
	n.note(sentQuery{query: e.Query})
}

func (*statements) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

func (*statements) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

func (*statements) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	return ctx
}

func (n *statements) TraceBatchQuery(_ context.Context, _ *pgx.Conn, q pgx.TraceBatchQueryData) {
	n.note(sentQuery{q.SQL, q.Args})
}

func (*statements) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

func (n *statements) note(a sentQuery) {
	n.mu.Lock()
	defer n.mu.Unlock()
	op, _, _ := strings.Cut(strings.ToUpper(strings.TrimLeft(a.query, "( ")), " ")
	if slices.Contains([]string{"SELECT", "INSERT", "UPDATE", "DELETE", "WITH"}, op) {
		n.sent = append(n.sent, a)
	}
}

func (n *statements) take() []sentQuery {
	n.mu.Lock()
	defer n.mu.Unlock()
	sent := n.sent
	n.sent = nil
	return sent
}

// watched returns another store for the database of s, whose queries are recorded in sent.
func watched(t *testing.T, f dbtest.Fixture, s *store.Store, sent *statements) *store.Store {
	t.Helper()
	w := f.Open(t)
	if dbtest.DB(s).Dialect.SupportsPipelining {
		config := dbtest.Must(pgx.ParseConfig(f.DSN))(t)
		config.DefaultQueryExecMode, config.Tracer = pgx.QueryExecModeExec, sent
		traced, unused := sqldb.OverPostgres(config, store.DefaultLimits), dbtest.DB(w).Writer
		dbtest.DB(w).Writer, dbtest.DB(w).Reader = traced.Writer, traced.Reader
		if err := unused.Close(); err != nil {
			t.Fatal(err)
		}
	}
	dbtest.DB(w).Writer, dbtest.DB(w).Reader = dbtest.DB(w).Writer.WithQueryHook(sent),
		dbtest.DB(w).Reader.WithQueryHook(sent)
	return w
}

// moreCalls contains further calls like those of [calls]. plancalls_test.go adds them.
var moreCalls = map[string][]func(context.Context, *store.Store) error{}

// calls returns calls of every method of the store that runs for requests or periodically, by name. The test fails if a
// method is missing.
func calls(alert, other federation.Alert) map[string][]func(context.Context, *store.Store) error {
	one := func(f func(context.Context, *store.Store) error) []func(context.Context, *store.Store) error {
		return []func(context.Context, *store.Store) error{f}
	}
	list := func(f federation.AlertFilter) func(context.Context, *store.Store) error {
		return func(ctx context.Context, s *store.Store) error {
			defer smallWindows(s)()
			_, err := s.ListAlerts(ctx, f)
			return err
		}
	}
	page := func(q federation.AlertQuery) func(context.Context, *store.Store) error {
		return func(ctx context.Context, s *store.Store) error {
			defer smallWindows(s)()
			_, err := s.PageAlerts(ctx, q)
			return err
		}
	}
	work := func(q federation.WorkQuery) func(context.Context, *store.Store) error {
		return func(ctx context.Context, s *store.Store) error {
			defer smallWindows(s)()
			_, err := s.PageWork(ctx, q)
			return err
		}
	}
	var ordered []func(context.Context, *store.Store) error
	for _, f := range orderedLists {
		ordered = append(ordered, list(f))
	}
	const peer = federation.SiteID("site-b")
	span := federation.Span{
		After: federation.Mark{At: dbtest.After(time.Hour), ID: "x"}, Until: dbtest.After(2 * time.Hour),
	}
	late := dbtest.After(1000 * time.Hour)
	return map[string][]func(context.Context, *store.Store) error{
		"Alert": one(func(ctx context.Context, s *store.Store) error { _, err := s.Alert(ctx, alert.ID); return err }),
		"ListAlerts": append(ordered, listOpen(""), listOpen("beacon"),
			list(federation.AlertFilter{}), list(federation.AlertFilter{Severity: federation.High}),
			list(federation.AlertFilter{Status: federation.New}),
			list(federation.AlertFilter{Source: "wazuh"}), list(federation.AlertFilter{TLP: federation.TLPGreen}),
			list(federation.AlertFilter{Severity: federation.High, Source: "wazuh"}),
			list(federation.AlertFilter{Text: "beacon"}), list(federation.AlertFilter{
				IOC: "203.0.113.7", Severity: federation.High,
			}),
			list(federation.AlertFilter{Changed: federation.Cursor{At: late, ID: "0"}, Settled: late.Add(time.Hour)}),
			list(federation.AlertFilter{
				Changed: federation.Cursor{At: late, ID: "0"}, Settled: late.Add(time.Hour), Severity: federation.High,
			}),
		),
		"CountAlertsOf": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.CountAlertsOf(ctx, []federation.SiteID{"site-b", "site-c"})
			return err
		}),
		"OpenAlerts": one(func(ctx context.Context, s *store.Store) error {
			defer smallWindows(s)()
			_, err := s.OpenAlerts(ctx, dbtest.Own.ID)
			return err
		}),
		"CountWork": one(func(ctx context.Context, s *store.Store) error {
			defer smallWindows(s)()
			_, err := s.CountWork(ctx)
			return err
		}),
		"PageWork": {
			work(federation.WorkQuery{State: federation.WorkOpen, BySeverity: true}),
			work(federation.WorkQuery{State: federation.WorkOpen}),
			work(federation.WorkQuery{
				State: federation.WorkClosedAtOrigin, Severity: federation.High, After: federation.CursorOf(other),
			}),
			work(federation.WorkQuery{Origin: "site:site-b", BySeverity: true}),
		},
		"CountShareable": one(func(ctx context.Context, s *store.Store) error {
			_, _, err := s.CountShareable(ctx, dbtest.After(5000*time.Second))
			return err
		}),
		"CountUnacknowledged": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.CountUnacknowledged(ctx, dbtest.After(5000*time.Second), deliverydb.Acknowledged{
				Severities: []federation.Severity{federation.High}, Sequence: 7, Recipients: []federation.SiteID{"", peer},
			})
			return err
		}),
		"CountReceived": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.CountReceived(ctx, dbtest.After(5000*time.Second), []federation.SiteID{peer, "site-c"})
			return err
		}),
		"OldestQueuedAlert": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.OldestQueuedAlert(ctx)
			return err
		}),
		"CountRejectedByPeers": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.CountRejectedByPeers(ctx, dbtest.After(5000*time.Second))
			return err
		}),
		"PageAlerts": {
			page(federation.AlertQuery{Text: "beacon"}),
			page(federation.AlertQuery{Text: "no such thing", Severity: federation.High}), page(federation.AlertQuery{
				Text: "203.0.113.7", Status: federation.New, Before: federation.CursorOf(other),
			}),
			page(federation.AlertQuery{Severity: federation.High, Status: federation.New, Origin: federation.OriginPeers}),
			page(federation.AlertQuery{}), page(federation.AlertQuery{Severity: federation.High}),
			page(federation.AlertQuery{Status: federation.New}),
			page(federation.AlertQuery{Origin: federation.OriginLocal}),
			page(federation.AlertQuery{Origin: federation.OriginPeers}), page(federation.AlertQuery{Origin: "site:site-b"}),
			page(federation.AlertQuery{After: federation.CursorOf(other)}), page(federation.AlertQuery{
				Before: federation.CursorOf(other), Severity: federation.High,
			}),
			page(federation.AlertQuery{Text: "203.0.113."}),
			page(federation.AlertQuery{Since: late, Until: late.Add(time.Hour)}),
		},
		"LinkMinutes": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.LinkMinutes(ctx, dbtest.LinkAB, dbtest.T0, dbtest.After(time.Hour), 1)
			return err
		}),
		"Campaigns": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.Campaigns(ctx, federation.CampaignQuery{Limit: 5}, dbtest.After(big*time.Second-time.Minute))
			return err
		}),
		"RaiseAlert": one(func(ctx context.Context, s *store.Store) error {
			_, _, err := s.RaiseAlert(ctx, alert, nil) // a duplicate
			return err
		}),
		"RaiseAlerts": one(func(ctx context.Context, s *store.Store) error {
			records := []intake.NewRecord{{Record: federation.Record{Alert: alert}}, {Record: federation.Record{
				Alert: federation.NewAlert{Title: "new", AffectedAssets: []string{"ws-1"}}.Alert(uuid.New().String(), late),
				ID:    "finding", Hash: strings.Repeat("a", 64),
			}}}
			for range 2 { // the second call finds the alert of the finding
				if _, err := s.RaiseAlerts(ctx, dbtest.Own.ID, federation.Gate{}, records); err != nil {
					return err
				}
			}
			return nil
		}),
		"AlertsOf": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.AlertsOf(ctx, []string{alert.ID, other.ID})
			return err
		}),
		"UpdateAlert": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.UpdateAlert(ctx, "", alert.ID, federation.AlertPatch{Status: federation.Investigating}, late,
				func(_, _ federation.Alert) ([]outboxdb.Outgoing, error) { return nil, nil })
			return err
		}),
		"ReceiveAlerts": one(func(ctx context.Context, s *store.Store) error {
			newer := other
			newer.Version = 9
			_, err := s.ReceiveAlerts(ctx, []federation.Alert{newer}, nil, deliverydb.RejectedAlert{
				OriginSite: peer, OriginID: "n", Version: 1, RaisedAt: late, At: late,
			})
			return err
		}),
		"AlertsByOrigin": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.AlertsByOrigin(ctx, peer, []string{other.Origin.AlertID})
			return err
		}),
		"LocalVersions": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.LocalVersions(ctx, []string{alert.ID})
			return err
		}),
		"RecoverAlerts": one(func(ctx context.Context, s *store.Store) error {
			newer := alert
			newer.Version, newer.UpdatedAt = federation.MaxVersion, late
			_, err := s.RecoverAlerts(ctx, dbtest.Own.ID, []federation.Record{{Alert: newer}}, late)
			return err
		}),
		"AlertByOrigin": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.AlertByOrigin(ctx, peer, other.Origin.AlertID)
			return err
		}),
		"SaveRejectedAlerts": one(func(ctx context.Context, s *store.Store) error {
			return s.SaveRejectedAlerts(ctx, deliverydb.RejectedAlert{
				OriginSite: peer, OriginID: "m", Version: 1, RaisedAt: late, At: late,
			})
		}),
		"RejectedAlerts": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.RejectedAlerts(ctx, "site-c")
			return err
		}),
		"FindStored": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.FindStored(ctx, []string{other.DedupHash})
			return err
		}),
		"Outbox":      one(func(ctx context.Context, s *store.Store) error { _, err := s.Outbox(ctx, 100); return err }),
		"OutboxDepth": one(func(ctx context.Context, s *store.Store) error { _, _, err := s.OutboxDepth(ctx); return err }),
		"Places": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.Places(ctx, alert.ID, 2)
			return err
		}),
		"Sharing": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.Sharing(ctx, alert.ID, peer)
			return err
		}),
		"OwnSharing": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.OwnSharing(ctx, alert.ID, peer)
			return err
		}),
		"Sharings": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.Sharings(ctx, []string{alert.ID, "x"}, "", peer)
			return err
		}),
		"EachShared": one(func(ctx context.Context, s *store.Store) error {
			return s.EachShared(ctx, span, 100, func(federation.Alert) {})
		}),
		"EachReceived": one(func(ctx context.Context, s *store.Store) error {
			return s.EachReceived(ctx, peer, span, 100, func(federation.Held) {})
		}),
		"ForgetResends": one(func(ctx context.Context, s *store.Store) error {
			return s.ForgetResends(ctx, dbtest.T0.Add(-time.Hour))
		}),
		"Reconciliations": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.Reconciliations(ctx)
			return err
		}),
		"ReceivedVersions": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.ReceivedVersions(ctx, peer, []string{"1", "2"})
			return err
		}),
		"CountSharedBetween": one(func(ctx context.Context, s *store.Store) error {
			_, _, err := s.CountSharedBetween(ctx, dbtest.After(5000*time.Second), late,
				[]federation.Severity{federation.Critical, federation.High})
			return err
		}),
		"NewestShared": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.NewestShared(ctx, dbtest.After(5000*time.Second),
				[]federation.Severity{federation.Critical, federation.High})
			return err
		}),
		"Published": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.Published(ctx, late, []outboxdb.Confirmed{
				{Queued: outboxdb.Queued{ID: 1, Outgoing: outboxdb.Outgoing{AlertID: alert.ID, Version: 1}}, Sequence: 1},
			})
			return err
		}),
		"Resend": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.Resend(ctx, peer, []string{alert.ID}, late, func(a federation.Alert) (outboxdb.Outgoing, bool, error) {
				return outboxdb.Outgoing{AlertID: a.ID, Version: 9, Peer: peer}, true, nil
			})
			return err
		}),
		"ConfirmReconciliations": one(func(ctx context.Context, s *store.Store) error {
			of := deliverydb.PeerDirection{Peer: peer, Direction: federation.Outbound}
			result := federation.Reconciliation{At: dbtest.T0, From: dbtest.T0, Until: dbtest.T0}
			return errors.Join(s.RecordReconciliation(ctx, peer, of.Direction, result),
				s.ConfirmReconciliations(ctx, map[deliverydb.PeerDirection]time.Time{of: late}))
		}),
		"LastReconciliation": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.LastReconciliation(ctx, peer, federation.Inbound)
			return err
		}),
		"RecordReconciliation": one(func(ctx context.Context, s *store.Store) error {
			return s.RecordReconciliation(ctx, peer, federation.Inbound,
				federation.Reconciliation{At: late, From: dbtest.T0, Until: late})
		}),
		"RecordPeerRejections": one(func(ctx context.Context, s *store.Store) error {
			return s.RecordPeerRejections(ctx, []deliverydb.PeerRejection{
				{Peer: peer, Sequence: 1, PublishedAt: late, At: dbtest.After(deliverydb.PeerRejectionAge)},
			})
		}),
		"PeerRejections": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.PeerRejections(ctx, alert.ID, 1)
			return err
		}),
		"DeletePeerRejections": one(func(ctx context.Context, s *store.Store) error {
			return s.DeletePeerRejections(ctx, "site-c", dbtest.T0, dbtest.After(time.Hour))
		}),
		"RejectingPeers": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.RejectingPeers(ctx, 1, 50)
			return err
		}),
		"CountPeerRejections": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.CountPeerRejections(ctx, peer, deliverydb.StreamPart{
				Subjects: []string{"s"}, First: 1, Last: 50, Since: dbtest.T0,
			})
			return err
		}),
		"LinkHistory": one(func(ctx context.Context, s *store.Store) error {
			_, _, _, err := s.LinkHistory(ctx, dbtest.Own.ID, dbtest.LinkAB, dbtest.T0, 10)
			return err
		}),
		"RecordGossips": one(func(ctx context.Context, s *store.Store) error {
			// the link recovers, which creates events
			_, err := s.RecordGossips(ctx, dbtest.Own.ID, []federation.Gossip{dbtest.GossipOf("site-b", late)}, late,
				dbtest.Ages)
			return err
		}),
		"DowngradeSilent": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.DowngradeSilent(ctx, dbtest.Own.ID, late.Add(time.Hour), dbtest.Ages)
			return err
		}),
		"SetConnectionError": one(func(ctx context.Context, s *store.Store) error {
			return s.SetConnectionError(ctx, dbtest.Own.ID, []federation.SiteID{"site-b"}, nil)
		}),
		"RecordEchoes": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.RecordEchoes(ctx, dbtest.Own.ID, map[string]federation.Echo{dbtest.LinkAB: {At: late}}, late,
				dbtest.Ages)
			return err
		}),
		"DeleteMutedAlerts": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.DeleteMutedAlerts(ctx, late, late, 20)
			return err
		}),
		"DeleteClosedAlerts": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.DeleteClosedAlerts(ctx, late, late, 20)
			return err
		}),
		"DeleteForwardRecords": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.DeleteForwardRecords(ctx, dbtest.After(time.Minute), 50)
			return err
		}),
		"Occurrences": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.Occurrences(ctx, alert.ID)
			return err
		}),
		"AlertAssets": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.AlertAssets(ctx, alert.ID, federation.Page{})
			return err
		}),
		"HasPendingVersions": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.HasPendingVersions(ctx)
			return err
		}),
		"ShareDueAlerts": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.ShareDueAlerts(ctx, dbtest.Own.ID, federation.Gate{}, late, 50,
				func(federation.Gates, federation.Alert) ([]outboxdb.Outgoing, error) { return nil, nil })
			return err
		}),
		"FindAlerts": {
			func(ctx context.Context, s *store.Store) error {
				_, _, err := s.FindAlerts(ctx, "", federation.SearchTerm{Type: federation.IP, Value: "203.0.113.7"}, time.Time{},
					20)
				return err
			},
			func(ctx context.Context, s *store.Store) error {
				_, _, err := s.FindAlerts(ctx, peer, federation.SearchTerm{Value: "ws-1"}, late, 20)
				return err
			},
		},
		"AppendEntry": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.AppendEntry(ctx, dbtest.Own.ID, alert.ID, late, func([]federation.Entry) (logdb.NewEntry, error) {
				return logdb.NewEntry{Kind: federation.EntryNote, Body: federation.NoteBody{Text: "later"}}, nil
			})
			return err
		}),
		"EntriesAbout": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.EntriesAbout(ctx, federation.AboutOf(dbtest.Own.ID, alert))
			return err
		}),
		"OwnersOf": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.OwnersOf(ctx, dbtest.Own.ID, []federation.Alert{alert, other})
			return err
		}),
		"EntriesFor": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.EntriesFor(ctx, dbtest.Own.ID, peer, logsync.EntriesRequest{}, dbtest.EveryGate, late, 5000,
				func(*federation.Entry) {})
			return err
		}),
		"StoreEntries": one(func(ctx context.Context, s *store.Store) error {
			e := federation.Entry{
				ID: "new", Site: peer, About: federation.AboutAlert(dbtest.Own.ID, alert.ID), Order: 9, At: late,
				TLP: federation.TLPAmber,
			}
			_, err := s.StoreEntries(ctx, dbtest.Own.ID, peer, 0, logsync.EntriesPage{Entries: []federation.Entry{e}, Upto: 1},
				late, func(federation.Entry, int64) error { return nil })
			return err
		}),
		"DeleteStrayEntries": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.DeleteStrayEntries(ctx, late, 20)
			return err
		}),
		"DeleteFindings": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.DeleteFindings(ctx, dbtest.After(time.Minute), 50)
			return err
		}),
		"DeleteHistory": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.DeleteHistory(ctx, dbtest.After(time.Minute), 50)
			return err
		}),
		"DeleteRejectedAlerts": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.DeleteRejectedAlerts(ctx, dbtest.After(time.Minute), late, 50)
			return err
		}),
		"SetGate": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.SetGate(ctx, "site-c", federation.Inbound, federation.GateSetting{}, late)
			return err
		}),
		"UpdateGate": one(func(ctx context.Context, s *store.Store) error {
			_, err := s.UpdateGate(ctx, "site-c", federation.Inbound, federation.GatePatch{MinSeverity: new(federation.Low)},
				late)
			return err
		}),
		"AppendAudit": one(func(ctx context.Context, s *store.Store) error {
			// both exist, and the head is not at the last copy
			_, err := s.AppendAudit(ctx, []access.Entry{{ID: "a"}, {ID: "a7"}})
			return err
		}),
		"Audit": {func(ctx context.Context, s *store.Store) error {
			_, err := s.Audit(ctx, 0, 50)
			return err
		}, func(ctx context.Context, s *store.Store) error { _, err := s.Audit(ctx, 9000, 50); return err }},
		"FindAudit": {func(ctx context.Context, s *store.Store) error {
			_, _, err := s.FindAudit(ctx, accessdb.AuditQuery{Limit: 50})
			return err
		}, func(ctx context.Context, s *store.Store) error { _, err := s.Audit(ctx, 9000, 50); return err }},
		"VerifyAudit": one(func(ctx context.Context, s *store.Store) error { _, err := s.VerifyAudit(ctx, nil); return err }),
		"DeleteGate": one(func(ctx context.Context, s *store.Store) error {
			return s.DeleteGate(ctx, "site-c", federation.Inbound, late)
		}),
	}
}

// everyCallUsesIndexes checks methods with chosen arguments. TestWorkCostsTheSameWithTenTimesTheHistory in
// functions/gateway covers all that a route or a schedule calls.
func everyCallUsesIndexes(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	alert, other := dbtest.AlertOf(t, "mine", dbtest.T0), dbtest.Received(t, "1")
	// a row must be much larger than its index entry
	alert.RawLog, other.RawLog = strings.Repeat("x", 800), strings.Repeat("x", 800)
	out := outboxdb.Outgoing{MsgID: "m", AlertID: alert.ID, Version: 1, Subject: "s", Payload: []byte(alert.RawLog)}
	if _, _, err := s.RaiseAlert(t.Context(), alert, []outboxdb.Outgoing{out}); err != nil {
		t.Fatal(err)
	}
	for _, finding := range []string{"1", "2"} { // so that each table has rows
		dbtest.Raise(t, s, dbtest.SensorRecord(t, dbtest.Hostile(finding, "ws-1", federation.Low), dbtest.T0))
	}
	dbtest.Must(s.RecordOwnHeartbeat(t.Context(), dbtest.Own, dbtest.T0))(t)
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.T0), dbtest.T0)
	dbtest.Echoed(t, s, federation.Answered, dbtest.T0)
	dbtest.Echoed(t, s, federation.Answered, dbtest.After(time.Minute))
	dbtest.Must(s.DowngradeSilent(t.Context(), dbtest.Own.ID, dbtest.After(time.Hour), dbtest.Ages))(t)
	refused := deliverydb.RejectedAlert{OriginSite: "site-b", OriginID: "r", Version: 1, RaisedAt: dbtest.T0, At: dbtest.T0}
	dbtest.Must(s.ReceiveAlerts(t.Context(), []federation.Alert{other}, nil, refused))(t)
	dbtest.Must(s.Resend(t.Context(), "site-b", []string{alert.ID}, dbtest.T0,
		func(federation.Alert) (outboxdb.Outgoing, bool, error) { return out, true, nil }))(t)
	dbtest.Must(s.Published(t.Context(), dbtest.T0, []outboxdb.Confirmed{
		{Queued: outboxdb.Queued{ID: 1, Outgoing: out}, Sequence: 1},
	}))(t)
	for _, err := range []error{
		s.RecordPeerRejections(t.Context(), []deliverydb.PeerRejection{
			{Peer: "site-b", Sequence: 1, PublishedAt: dbtest.T0, Subject: "s", AlertID: alert.ID, At: dbtest.T0},
		}),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	dbtest.AppendAudit(t, s, "a")
	dbtest.Must(s.AppendEntry(t.Context(), dbtest.Own.ID, alert.ID, dbtest.T0,
		func([]federation.Entry) (logdb.NewEntry, error) {
			return logdb.NewEntry{Kind: federation.EntryOwner, Body: federation.OwnerBody{Owner: strings.Repeat("x", 90)}}, nil
		}))(t)
	grow(t, s)

	all := calls(alert, other)
	maps.Copy(all, moreCalls)
	maps.Copy(all, callsWithoutOrigin(alert, other))
	sent := new(statements)
	w := watched(t, f, s, sent)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		for _, call := range all[name] {
			sent.take()
			if err := call(t.Context(), w); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			all := sent.take()
			if len(all) == 0 {
				t.Errorf("%s sent no query", name)
			}
			for _, a := range all {
				if how := plan(t, s, a.query, a.args...); scans(how) {
					t.Errorf("%s scans a whole table with %s:\n%s", name, a.query, how)
				}
			}
		}
	}
}

// scanned matches the full table scans in a plan. PostgreSQL names the table, SQLite its alias.
var scanned = regexp.MustCompile(`Seq Scan on (\w+)|SCAN (\w+)(?:\n|$)`)

func scans(plan string) bool {
	for _, alias := range bigTables { // SQLite also reports one scan for each subquery with the same alias
		plan = strings.Replace(plan, "SCAN "+alias+"\n", "", strings.Count(plan, "CO-ROUTINE "+alias+"\n"))
	}
	for _, m := range scanned.FindAllStringSubmatch(plan, -1) {
		for table, alias := range bigTables {
			if m[1] == table || m[2] == table || m[2] == alias {
				return true
			}
		}
	}
	return false
}

func TestFullScanOfLargeTableIsDetectedInQueryPlan(t *testing.T) {
	for text, want := range map[string]bool{
		"Seq Scan on alerts a  (cost=0.00..1.00)":         true,
		"Limit\n  ->  Parallel Seq Scan on outbox":        true,
		"Seq Scan on sites s":                             false,
		"Index Only Scan using alerts_titles on alerts a": false,
		"SCAN a\n":                       true,
		"CO-ROUTINE a\nSCAN a\nSCAN a\n": true,
		"CO-ROUTINE a\nSEARCH a USING INDEX alerts_status\nSCAN a\n": false,
		"SCAN a USING COVERING INDEX alerts_titles\n":                false,
		"SEARCH a USING INDEX alerts_dedup_hash (dedup_hash":         false,
		"SCAN s": false,
	} {
		if got := scans(text); got != want {
			t.Errorf("%q is a full table scan: %t", text, got)
		}
	}
}

// plan returns the query plan of the database.
func plan(t *testing.T, s *store.Store, query string, args ...any) string {
	t.Helper()
	explain := "EXPLAIN QUERY PLAN "
	if dbtest.DB(s).Dialect.Name == "postgres" {
		explain = "EXPLAIN "
	}
	// not through bun, which would replace placeholders
	rows := dbtest.Must(dbtest.DB(s).Writer.DB.QueryContext(t.Context(), explain+query, args...))(t)
	cols := dbtest.Must(rows.Columns())(t)
	var plan strings.Builder
	for rows.Next() {
		cells := make([]any, len(cols))
		for i := range cells {
			cells[i] = new(any)
		}
		if err := rows.Scan(cells...); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintln(&plan, *cells[len(cells)-1].(*any))
	}
	if err := rows.Close(); err != nil {
		t.Fatal(err)
	}
	return plan.String()
}

// listOpen returns a call that lists the open alerts with a text.
func listOpen(text string) func(context.Context, *store.Store) error {
	return func(ctx context.Context, s *store.Store) error {
		defer smallWindows(s)()
		_, err := s.ListAlerts(ctx, federation.AlertFilter{Text: text}.WithValues("", "open", ""))
		return err
	}
}

// orderedLists are filters of lists whose queries must use indexes.
var orderedLists []federation.AlertFilter

// smallWindows limits searches to a small part of the table, as in a large one, until undo is called.
func smallWindows(s *store.Store) (undo func()) {
	l := &dbtest.DB(s).SearchLimits
	before := *l
	l.Counted, l.Titles, l.Rows = big/20, big/20, big/50
	return func() { *l = before }
}
