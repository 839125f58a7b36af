package settings_test

import (
	"bufio"
	"bytes"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var update = flag.Bool("update", false, "update the expected errors and the table in docs/reference/configuration.md")

// environment reads a file with lines of the form VARIABLE=value. \0, \xff and \n in a value are escape sequences.
func environment(t *testing.T, file string) map[string]string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	env := map[string]string{}
	for lines := bufio.NewScanner(bytes.NewReader(data)); lines.Scan(); {
		if line := lines.Text(); line != "" && !strings.HasPrefix(line, "#") {
			name, value, ok := strings.Cut(line, "=")
			if !ok {
				t.Fatalf("%s: %q does not have the form VARIABLE=value", file, line)
			}
			env[name] = strings.NewReplacer(`\0`, "\x00", `\xff`, "\xff", `\n`, "\n").Replace(value)
		}
	}
	return env
}

// The error for the variables in testdata/NAME.env is in testdata/NAME.err.
func TestLoadReportsInvalidValue(t *testing.T) {
	files, err := filepath.Glob("testdata/*.env")
	if err != nil || len(files) == 0 {
		t.Fatalf("found no files with invalid values: %v", err)
	}
	seen := map[string]bool{}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".env"), func(t *testing.T) {
			env := environment(t, file)
			_, err := settings.Load(env)
			if err == nil {
				t.Fatal("Load returned no error")
			}
			if !fault.Is(err, fault.Invalid) || fault.Of(err).Code.ExitCode() != 2 {
				t.Errorf("the error does not have the code invalid: %v", err)
			}
			for name, value := range env {
				seen[name] = true
				if strings.Contains(value, "s3cret") && strings.Contains(err.Error(), "s3cret") {
					t.Errorf("the error contains a password: %v", err)
				}
			}
			golden := strings.TrimSuffix(file, ".env") + ".err"
			got := err.Error() + "\n"
			if *update {
				if err := os.WriteFile(golden, []byte(got), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(golden)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(string(want), got); diff != "" {
				t.Error(diff)
			}
		})
	}
	for _, v := range settings.Variables() {
		// Every value of these variables is a valid path.
		paths := []string{"NATS_CREDS", "NATS_NKEY", "NATS_CA", "FEDERATION_IDENTITY_DIR", "INGEST_MAPPINGS_DIR", "NOTIFY_FILE",
			"AURORAMESH_DIR", "SOURCES_FILE"}
		if !seen[v.Name] && !slices.Contains(paths, v.Name) {
			t.Errorf("testdata has no invalid value of %s", v.Name)
		}
	}
}

func TestLoadReturnsDefaultsForUnsetAndEmptyVariables(t *testing.T) {
	got, err := settings.Load(nil)
	if err != nil {
		t.Fatal(err)
	}
	want := settings.Settings{
		Enabled: true, SiteID: "site-a", SiteName: "site-a", SiteTier: "secondary", IdentityDir: "data/identity",
		HeartbeatSeconds: 15, DegradedSeconds: 45, DownSeconds: 120, MinSeverity: "high", Exchange: "direct",
		ReconcileSeconds: 30, BackfillHours: 168, ReportNotShared: true, PeersMayClose: "named",
		BacklogMessages: 1_000_000, BacklogMegabytes: 2048, BacklogHours: 168, StalledSeconds: 30,
		DatabaseMaxOpen: 10, DatabaseMaxIdle: 5, DatabaseLifetimeSeconds: 1800, DatabaseIdleSeconds: 300,
		DatabaseStatementSeconds: 30, DatabaseLockSeconds: 10,
		RetentionHistoryDays: 90, RetentionRefusedDays: 90,
		NATSURL: "nats://127.0.0.1:4222", DatabaseURL: "sqlite:data/auroramesh.db", HTTPListen: "127.0.0.1:8000",
		HTTPAuth: "local", HTTPRate: 200, SessionHours: 12,
		LogLevel: "info", LogFormat: "text",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	empty := map[string]string{}
	for _, v := range settings.Variables() {
		empty[v.Name] = ""
	}
	if fromEmpty, err := settings.Load(empty); err != nil {
		t.Errorf("with empty variables: %v", err)
	} else if diff := cmp.Diff(want, fromEmpty); diff != "" {
		t.Errorf("an empty variable does not have its default:\n%s", diff)
	}
}

func TestBothNamesOfRelayModeReachPeersAsHub(t *testing.T) {
	for _, name := range []string{"relay", "hub"} {
		s, err := settings.Load(map[string]string{"FEDERATION_EXCHANGE": name})
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Identity("1.2.3").Exchange; got != "hub" {
			t.Errorf("with FEDERATION_EXCHANGE=%s, peers see %q, want hub", name, got)
		}
	}
}

func TestLoadAcceptsValidValues(t *testing.T) {
	for name, env := range map[string]map[string]string{
		"federation off":           {"FEDERATION_ENABLED": "false"},
		"a severity in upper case": {"FEDERATION_FEDERATE_MIN_SEVERITY": "HIGH"},
		"the shortest ages": {
			"FEDERATION_HEARTBEAT_INTERVAL_SECONDS": "1", "FEDERATION_DEGRADED_AFTER_SECONDS": "2",
			"FEDERATION_DOWN_AFTER_SECONDS": "3",
		},
		"the longest ages": {
			"FEDERATION_HEARTBEAT_INTERVAL_SECONDS": "3600", "FEDERATION_DEGRADED_AFTER_SECONDS": "86400",
			"FEDERATION_DOWN_AFTER_SECONDS": "604800",
		},
		"the smallest reconciliation": {
			"FEDERATION_RECONCILE_INTERVAL_SECONDS": "5", "FEDERATION_BACKFILL_HOURS": "1",
		},
		"the largest reconciliation": {
			"FEDERATION_RECONCILE_INTERVAL_SECONDS": "3600", "FEDERATION_BACKFILL_HOURS": "8760",
		},
		"the longest name": {"FEDERATION_SITE_NAME": strings.Repeat("ü", 128)},
		"the smallest backlog": {
			"FEDERATION_BACKLOG_MAX_MESSAGES": "100", "FEDERATION_BACKLOG_MAX_MEGABYTES": "16",
			"FEDERATION_BACKLOG_MAX_AGE_HOURS": "1", "FEDERATION_DELIVERY_STALLED_AFTER_SECONDS": "5",
		},
		"the largest backlog": {
			"FEDERATION_BACKLOG_MAX_MESSAGES": "100000000", "FEDERATION_BACKLOG_MAX_MEGABYTES": "1048576",
			"FEDERATION_BACKLOG_MAX_AGE_HOURS": "8760", "FEDERATION_DELIVERY_STALLED_AFTER_SECONDS": "3600",
		},
		"a list of NATS servers":          {"NATS_URL": "nats://a:4222, tls://b:4222,ws://c,wss://d"},
		"a NATS server without a scheme":  {"NATS_URL": "127.0.0.1:4222"},
		"a NATS server with a password":   {"NATS_URL": "nats://aurora:s3cret@nats:4222"},
		"replicated streams":              {"JETSTREAM_REPLICAS": "3"},
		"PostgreSQL":                      {"DATABASE_URL": "postgres://aurora:s3cret@db/aurora?sslmode=disable"},
		"PostgreSQL with the long scheme": {"DATABASE_URL": "postgresql:///aurora?host=/run/postgresql"},
		"no deletion": {
			"RETENTION_CLOSED_ALERTS_DAYS": "0", "RETENTION_HISTORY_DAYS": "0", "RETENTION_REFUSED_ALERTS_DAYS": "0",
		},
		"the shortest retention": {
			"RETENTION_CLOSED_ALERTS_DAYS": "8", "RETENTION_HISTORY_DAYS": "90", "RETENTION_REFUSED_ALERTS_DAYS": "1",
		},
		"a small pool": {
			"DATABASE_MAX_OPEN_CONNS": "2", "DATABASE_MAX_IDLE_CONNS": "0", "DATABASE_CONN_MAX_LIFETIME_SECONDS": "1",
			"DATABASE_CONN_MAX_IDLE_SECONDS": "1", "DATABASE_STATEMENT_TIMEOUT_SECONDS": "1",
			"DATABASE_LOCK_TIMEOUT_SECONDS": "1",
		},
		"all interfaces": {
			"HTTP_LISTEN": ":8000", "HTTP_AUTH": "required", "METRICS_LISTEN": "[::]:9100",
		},
		"no authentication on all interfaces": {
			"HTTP_LISTEN": "0.0.0.0:8000", "HTTP_AUTH": "insecure", "HTTP_RATE_LIMIT_PER_SECOND": "0",
		},
		"no authentication on loopback":      {"HTTP_LISTEN": "LocalHost:8000"},
		"no authentication on IPv6 loopback": {"HTTP_LISTEN": "[::1]:8000", "HTTP_SESSION_HOURS": "720"},
		"proxies":                            {"HTTP_TRUSTED_PROXIES": "10.1.2.3, 10.8.0.0/16,fd00::/8,::ffff:10.0.0.1"},
		"a port that the system chooses":     {"HTTP_LISTEN": "127.0.0.1:0"},
		"a level in upper case":              {"LOG_LEVEL": "WARN", "LOG_FORMAT": "json"},
		"other variables":                    {"PATH": "/bin", "FEDERATION_UNKNOWN": "?"},
	} {
		if _, err := settings.Load(env); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestSettingsConvertToDomainTypes(t *testing.T) {
	s, err := settings.Load(map[string]string{
		"FEDERATION_SITE_ID": "site-b", "FEDERATION_SITE_NAME": "Berlin", "FEDERATION_SITE_TIER": "primary",
		"FEDERATION_FEDERATE_MIN_SEVERITY":      "critical",
		"FEDERATION_HEARTBEAT_INTERVAL_SECONDS": "2", "FEDERATION_DEGRADED_AFTER_SECONDS": "6",
		"FEDERATION_DOWN_AFTER_SECONDS":         "20",
		"FEDERATION_RECONCILE_INTERVAL_SECONDS": "7", "FEDERATION_BACKFILL_HOURS": "3",
		"FEDERATION_BACKLOG_MAX_MESSAGES": "200", "FEDERATION_BACKLOG_MAX_MEGABYTES": "16",
		"FEDERATION_BACKLOG_MAX_AGE_HOURS": "2", "FEDERATION_DELIVERY_STALLED_AFTER_SECONDS": "7",
	})
	if err != nil {
		t.Fatal(err)
	}
	want := federation.Identity{
		ID: "site-b", Name: "Berlin", Tier: federation.Primary, Version: "1.2.3", Exchange: federation.ExchangeDirect,
	}
	if got := s.Identity("1.2.3"); got != want {
		t.Errorf("the identity is %v", got)
	}
	if got := s.Heartbeat(); got != 2*time.Second {
		t.Errorf("the heartbeat interval is %v", got)
	}
	if s.Reconcile() != 7*time.Second || s.Backfill() != 3*time.Hour {
		t.Errorf("the reconciliation interval is %v and the backfill %v", s.Reconcile(), s.Backfill())
	}
	if got := s.Thresholds(); got != (federation.Thresholds{Degraded: 6 * time.Second, Down: 20 * time.Second}) {
		t.Errorf("the thresholds are %v", got)
	}
	if got := s.Backlog(); got != (federation.BacklogBound{Messages: 200, Bytes: 16 << 20, Age: 2 * time.Hour}) {
		t.Errorf("the backlog limits are %v", got)
	}
	if got := s.Stalled(); got != 7*time.Second {
		t.Errorf("a delivery is stalled after %v", got)
	}
	s.RetentionAlertsDays = 8
	const day = 24 * time.Hour
	if closed, history, rejected := s.Retention(); closed != 8*day || history != 90*day || rejected != 90*day {
		t.Errorf("the retention times are %v, %v and %v", closed, history, rejected)
	}
	if got := s.Gate().Severities(); !slices.Equal(got, []federation.Severity{federation.Critical}) {
		t.Errorf("the gate admits %v", got)
	}
	s.Enabled = false
	if got := s.Gate().Severities(); len(got) != 0 {
		t.Errorf("with federation off the gate admits %v", got)
	}
}

func TestVariablesHaveDescriptionsAndValidExamples(t *testing.T) {
	// Struct tags cannot refer to these constants.
	want := map[string]string{
		"FEDERATION_SITE_ID": federation.SiteIDForm, "FEDERATION_PRIMARY": federation.SiteIDForm, "FEDERATION_SITE_TIER": federation.TierForm,
		"FEDERATION_FEDERATE_MIN_SEVERITY": federation.SeverityForm,
	}
	got := map[string]string{}
	required := map[string]map[string]string{ // settings that an example requires
		"HTTP_TLS_CERT_FILE": {"HTTP_TLS_KEY_FILE": "key.pem"}, "HTTP_TLS_KEY_FILE": {"HTTP_TLS_CERT_FILE": "cert.pem"},
		"OIDC_ISSUER":   {"HTTP_AUTH": "required", "OIDC_AUDIENCE": "soc"},
		"OIDC_AUDIENCE": {"HTTP_AUTH": "required", "OIDC_ISSUER": "https://id.example"},
	}
	client := map[string]string{
		"HTTP_AUTH": "required", "OIDC_ISSUER": "https://id.example", "OIDC_AUDIENCE": "soc",
		"OIDC_CLIENT_ID": "site-a", "OIDC_REDIRECT_URL": "https://soc-a.example/sign-in/callback",
	}
	for name := range client {
		if strings.HasPrefix(name, "OIDC_CLIENT") || name == "OIDC_REDIRECT_URL" {
			required[name] = maps.Clone(client)
			delete(required[name], name)
		}
	}
	required["OIDC_CLIENT_SECRET"], required["OIDC_SCOPES"], required["OIDC_ROLES"] = client, client, client
	for _, v := range settings.Variables() {
		if _, ok := want[v.Name]; ok {
			got[v.Name] = v.Allowed
		}
		env := map[string]string{v.Name: v.Example}
		maps.Copy(env, required[v.Name])
		if _, err := settings.Load(env); v.Example == "" || err != nil {
			t.Errorf("%s has the example %q: set a valid example in its struct tag: %v", v.Name, v.Example, err)
		}
		if v.Allowed == "" || v.Help == "" || strings.Contains(v.Allowed+v.Help, "|") {
			t.Errorf("%s needs the struct tags allowed and help, without the character |", v.Name)
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

const (
	docs       = "../../docs/reference/configuration.md"
	tableBegin = "<!-- generated by: auroramesh config markdown -->\n"
	tableEnd   = "<!-- end -->"
)

func TestDocumentationContainsCurrentTableOfSettings(t *testing.T) {
	data, err := os.ReadFile(docs)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, ok := strings.Cut(string(data), tableBegin)
	table, after, ended := strings.Cut(rest, tableEnd)
	if !ok || !ended {
		t.Fatalf("%s contains no table between %q and %q", docs, tableBegin, tableEnd)
	}
	if *update {
		table = settings.Markdown()
		if err := os.WriteFile(docs, []byte(before+tableBegin+table+tableEnd+after), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(settings.Markdown(), table); diff != "" {
		t.Errorf("the table is outdated: run go test ./internal/settings -update\n%s", diff)
	}
}

func TestVariablesHaveUniqueNames(t *testing.T) {
	count := map[string]int{}
	for _, v := range settings.Variables() {
		count[v.Name]++
	}
	maps.DeleteFunc(count, func(_ string, n int) bool { return n == 1 })
	if len(count) > 0 {
		t.Errorf("declared more than once: %v", count)
	}
}
