package sqldb_test

import (
	"errors"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/fault"
)

func TestMigrateOnEveryDatabase(t *testing.T) {
	dbtest.RunUnmigrated(t,
		migratingTwiceChangesNothing,
		concurrentMigrationsApplyOnce,
		readyErrorNamesMissingMigrations,
	)
}

// migrationNames lists all migrations in their order.
var migrationNames = []string{
	"0001_sites_and_links",
	"0002_alerts",
	"0003_outbox",
	"0004_shared_sequence",
	"0005_tlp",
	"0006_link_probes",
	"0007_transitions",
	"0008_alert_versions",
	"0009_sharing_gates",
	"0010_reconciliation",
	"0011_refusals",
	"0012_backlog",
	"0013_leaving",
	"0014_trust",
	"0015_retention",
	"0016_keys_and_sessions",
	"0017_audit",
	"0019_traces",
	"0020_queue_pages",
	"0021_alert_marks",
	"0023_link_minutes",
	"0024_issuer_sessions",
	"0025_drills", "0026_exchange", "0027_fewer_indexes", "0028_shared_at", "0029_missing_since", "0030_told_views",
	"0031_occurrences",
	"0032_violations", "0033_heartbeat_numbers", "0034_search", "0035_site_log",
	"0036_changes", "0037_mutes", "0038_notifications", "0039_indicators", "0040_files", "0041_cases", "0042_policy",
	"0043_restrictions",
	"0044_erasures",
	"0045_excluded_alerts", "0046_value_keys", "0047_indicator_lists", "0048_own_functions", "0049_sources",
	"0050_held_notifications", "0051_log_rules", "0052_roster", "0053_findings", "0054_recovery",
	"0055_needs_work", "0056_word_blocks", "0057_finding_changes", "0058_people",
	"0059_watch_only",
	"0060_suspended_access", "0061_audiences", "0062_problems",
	"0063_alerts_by_rule",
	"0064_peer_mutes",
	"0065_worst_first",
	"0066_former_sites",
	"0067_confirmed_indicators",
	"0068_audit_activities",
	"0069_key_creators_and_viewers",
	"0070_incidents",
	"0071_mute_networks",
	"0072_log_offers",
	"0073_absences",
	"0074_open_work",
	"0075_known_problems", "0076_rule_names", "0077_severity_limits", "0078_series", "0079_function_versions",
	"0080_short_words", "0081_retracted", "0082_quick_words",
}

func migratingTwiceChangesNothing(t *testing.T, f dbtest.Fixture) {
	s := f.Open(t)
	want := migrationNames
	before := dbtest.Must(s.Migrations(t.Context()))(t)
	if len(before) != len(want) || before[0].AppliedAt != nil {
		t.Fatalf("a new database has the migrations %v, but migrationNames lists %v", before, want)
	}
	dbtest.Equal(t, "first time", dbtest.Must(s.Migrate(t.Context()))(t), want)
	dbtest.Equal(t, "second time", dbtest.Must(s.Migrate(t.Context()))(t), []string(nil))
	after := dbtest.Must(s.Migrations(t.Context()))(t)
	for i, m := range after {
		dbtest.Equal(t, "time of "+m.Name, m.AppliedAt, after[0].AppliedAt)
		if m.Name != want[i] || m.AppliedAt == nil || time.Since(*m.AppliedAt).Abs() > time.Hour ||
			m.AppliedAt.Location() != time.UTC {
			t.Errorf("migration %d is %s, applied at %v", i, m.Name, m.AppliedAt)
		}
	}
}

func concurrentMigrationsApplyOnce(t *testing.T, f dbtest.Fixture) {
	var total []string
	for _, applied := range dbtest.AtOnce(t, 6, func(int) ([]string, error) {
		s, err := store.Open(t.Context(), f.DSN)
		if err != nil {
			return nil, err
		}
		applied, err := s.Migrate(t.Context())
		return applied, errors.Join(err, s.Close())
	}) {
		total = append(total, applied...)
	}
	dbtest.Equal(t, "migrations applied by all callers together", total, migrationNames)
}

func readyErrorNamesMissingMigrations(t *testing.T, f dbtest.Fixture) {
	s := f.Open(t)
	dbtest.IsFault(t, s.Ready(t.Context()), fault.Unavailable, "run auroramesh migrate")
	if _, err := s.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := s.Ready(t.Context()); err != nil {
		t.Errorf("after migrating: %v", err)
	}
	if _, err := dbtest.DB(s).Writer.ExecContext(t.Context(),
		"DELETE FROM auroramesh_migrations WHERE name = '0004_shared_sequence'"); err != nil {
		t.Fatal(err)
	}
	dbtest.IsFault(t, s.Ready(t.Context()), fault.Unavailable, "0004_shared_sequence: run auroramesh migrate")
	if got := s.Stats().OpenConnections; got == 0 {
		t.Error("Stats counts no connection")
	}
}
