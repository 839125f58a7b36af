package store_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPlanindexOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		listsUseIndexes,
		reconciledAlertsAreReadFromIndexes,
	)
}

// Frequent queries must read an index in its order and not sort.
func listsUseIndexes(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for batch := range 20 {
		as := make([]federation.Alert, 200)
		out := make([]outboxdb.Outgoing, 20)
		for i := range as {
			n := batch*200 + i
			as[i] = dbtest.Received(t, fmt.Sprint(n))
			as[i].CreatedAt = dbtest.After(time.Duration(n) * time.Second)
			as[i].Severity, as[i].Status, as[i].Source = federation.Low, federation.Resolved, "suricata"
			switch n % 100 { // rare values, because an index does not help with common ones
			case 10:
				as[i].Severity = federation.High
			case 20:
				as[i].Status = federation.Escalated
			case 30:
				as[i].Source = "wazuh"
			}
		}
		for i := range out {
			out[i] = outboxdb.Outgoing{MsgID: fmt.Sprint(batch, i), Priority: i % 5}
		}
		dbtest.Must(s.ReceiveAlerts(t.Context(), as, nil))(t)
		if _, _, err := s.RaiseAlert(t.Context(), dbtest.AlertOf(t, fmt.Sprint(batch), dbtest.T0), out); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), "ANALYZE"); err != nil {
		t.Fatal(err)
	}
	sent := new(statements)
	w := watched(t, f, s, sent)
	sentFor := func(filter federation.AlertFilter, part string) string {
		filter.Limit = 10
		dbtest.Must(w.ListAlerts(t.Context(), filter))(t)
		for _, q := range slices.Backward(sent.take()) {
			if strings.Contains(q.query, part) {
				return q.query
			}
		}
		t.Fatalf("the list %+v has sent no query with %q", filter, part)
		return ""
	}
	list := func(f federation.AlertFilter) string { return sentFor(f, "ORDER BY") }
	count := func(f federation.AlertFilter) string { return sentFor(f, "count(*)") }
	for _, test := range []struct{ name, query string }{
		{"alerts_titles", list(federation.AlertFilter{})},
		{"alerts_severity", list(federation.AlertFilter{Severity: federation.High})},
		{"alerts_status", list(federation.AlertFilter{Status: federation.Escalated})},
		{"alerts_source", list(federation.AlertFilter{Source: "wazuh"})},
		{"alerts_severity", count(federation.AlertFilter{Severity: federation.High})},
		{"alerts_(status|counts)", count(federation.AlertFilter{Status: federation.Escalated})},
		{"alerts_source", count(federation.AlertFilter{Source: "wazuh"})},
		{
			"alerts_dedup_hash", dbtest.DB(s).Reader.NewSelect().Model((*alertdb.Row)(nil)).
				Where("dedup_hash = ?", "x").String(),
		},
		{"outbox_next", outboxdb.Waiting(dbtest.DB(s).Reader.NewSelect().Model((*outboxdb.Row)(nil)), 100).String()},
	} {
		name, query := test.name, test.query
		text := plan(t, s, query)
		if !regexp.MustCompile(name).MatchString(text) || strings.Contains(text, "Sort") ||
			strings.Contains(text, "TEMP B-TREE") {
			t.Errorf("%s does not use the order of the index %s:\n%s", query, name, text)
		}
	}
}

func reconciledAlertsAreReadFromIndexes(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for batch := range 10 {
		as := make([]federation.Alert, 300)
		for i := range as {
			as[i] = dbtest.Received(t, fmt.Sprint(batch, i))
			as[i].Origin.RaisedAt = dbtest.After(time.Duration(batch*300+i) * time.Minute)
		}
		dbtest.Must(s.ReceiveAlerts(t.Context(), as, nil))(t)
		for i := range 30 {
			at := dbtest.After(time.Duration(batch*30+i) * time.Hour)
			if _, _, err := s.RaiseAlert(t.Context(), dbtest.AlertOf(t, fmt.Sprint(batch, i), at), nil); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, c := range []string{"VACUUM", "ANALYZE"} { // after VACUUM, PostgreSQL can read an index alone
		if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	span := federation.Span{
		After: federation.Mark{At: dbtest.After(time.Hour), ID: "x"}, Until: dbtest.After(5 * time.Hour),
	}
	for name, query := range map[string]string{
		"alerts_shared":   deliverydb.SharedIn(dbtest.DB(s).Reader.NewSelect(), span, 100).String(),
		"alerts_received": deliverydb.ReceivedIn(dbtest.DB(s).Reader.NewSelect(), "site-b", span, 100).String(),
	} {
		text := plan(t, s, query)
		only := strings.Contains(text, "COVERING INDEX "+name) || strings.Contains(text, "Index Only Scan using "+name)
		if !only || strings.Contains(text, "Sort") || strings.Contains(text, "TEMP B-TREE") {
			t.Errorf("%s does not read only the index %s in its order:\n%s", query, name, text)
		}
	}
}
