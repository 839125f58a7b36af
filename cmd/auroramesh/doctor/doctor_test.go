package doctor

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"database/sql"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	natsgo "github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestMain(m *testing.M) { os.Exit(plaintest.MainWide(m)) }

// config returns the configuration for a site with these settings.
func config(s settings.Settings) Config {
	return Config{Settings: s, Version: "0.0.1", Now: time.Now, OpenStore: func(ctx context.Context) (*store.Store,
		error) {
		return store.Open(ctx, s.DatabaseURL)
	}}
}

// load returns settings from variables. The defaults are a free port and an empty database.
func load(t *testing.T, env map[string]string) settings.Settings {
	t.Helper()
	if env["DATABASE_URL"] == "" {
		env["DATABASE_URL"] = "sqlite:" + filepath.Join(t.TempDir(), "site.db")
		st, err := store.Open(t.Context(), env["DATABASE_URL"])
		if err != nil {
			t.Fatal(err)
		}
		if err := st.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if env["HTTP_LISTEN"] == "" {
		env["HTTP_LISTEN"] = "127.0.0.1:0"
	}
	s, err := settings.Load(env)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// differences is empty if each check in want has a finding that contains the text, and no other check except the
// optional ones has findings. Otherwise it has one line per difference.
func (r Report) differences(want map[string]string, optional ...string) string {
	var all strings.Builder
	for _, c := range r.Checks {
		text, wanted := want[c.Check]
		switch {
		case wanted && !slices.ContainsFunc(c.Findings, func(f Finding) bool {
			return strings.Contains(f.Problem, text) &&
				f.Solution != ""
		}):
			fmt.Fprintf(&all, "%s is %s without the finding %q: %+v\n", c.Check, c.Status, text, c.Findings)
		case !wanted && c.Status == Failed && !slices.Contains(optional, c.Check):
			fmt.Fprintf(&all, "%s has the findings %+v\n", c.Check, c.Findings)
		}
	}
	if r.Healthy != (len(want) == 0) {
		fmt.Fprintf(&all, "the report says healthy: %t\n", r.Healthy)
	}
	return all.String()
}

// expect fails the test if the report has [Report.differences].
func (r Report) expect(t *testing.T, want map[string]string, optional ...string) {
	t.Helper()
	if wrong := r.differences(want, optional...); wrong != "" {
		t.Error(wrong)
	}
}

// awaitReport examines a site until the report has no [Report.differences], and returns this report. The checks have
// short timeouts, so a report on a busy machine can have other findings.
func awaitReport(t *testing.T, c Config, want map[string]string, optional ...string) (r Report) {
	t.Helper()
	var wrong string
	defer func() {
		if wrong != "" {
			t.Log("the last report differs:\n" + wrong)
		}
	}()
	natstest.Eventually(t, "the report has the expected findings", func() bool {
		r = Examine(t.Context(), c)
		wrong = r.differences(want, optional...)
		return wrong == ""
	})
	return r
}

// status returns the result of a check.
func (r Report) status(name string) Result {
	return r.Checks[slices.IndexFunc(r.Checks, func(c Result) bool { return c.Check == name })]
}

func TestExamineReportsProblemsIntroducedIntoHealthySite(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	ctx := t.Context()
	d, err := demo.Start(ctx, demo.Options{Version: "0.0.1", Log: testlog.Logger(t, "sites"), Lines: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := d.Stop(context.WithoutCancel(ctx)); err != nil {
			t.Error(err)
		}
	})
	a := config(d.Sites[0].Settings)
	a.Settings.HTTPListen = strings.TrimPrefix(d.Sites[0].API, "http://")
	report := awaitReport(t, a, nil)
	for _, c := range report.Checks {
		if c.Status != OK {
			t.Errorf("%s is %s", c.Check, c.Status)
		}
	}

	ahead := a
	ahead.Now = func() time.Time { return time.Now().Add(time.Hour) }
	awaitReport(t, ahead, map[string]string{"clock": "ahead of that of the NATS server"})

	nc, err := natsgo.Connect(d.Sites[0].NATS)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	bus, err := function.NewBus(nc, d.Sites[0].ID())
	if err != nil {
		t.Fatal(err)
	}
	spread := a
	spread.Settings.Replicas = 3
	awaitReport(t, spread, map[string]string{"streams": "has 1 replicas, but the settings require 3"})
	alerts, err := bus.JetStream().Stream(ctx, subject.AlertStream("site-a"))
	if err != nil {
		t.Fatal(err)
	}
	if err := alerts.DeleteConsumer(ctx, "site-b_critical"); err != nil {
		t.Fatal(err)
	}
	changed := alerts.CachedInfo().Config
	changed.MaxAge = time.Hour
	if _, err := bus.JetStream().UpdateStream(ctx, changed); err != nil {
		t.Fatal(err)
	}
	report = awaitReport(t, a, map[string]string{"streams": "but the settings require the subjects"}, "functions")
	if got := report.status("consumers"); got.Status != Skipped || got.Because != "streams" {
		t.Errorf("the consumers are %+v", got)
	}

	if _, err := d.Lines.Set(ctx, "link-site-a-site-b", linkproxy.Setting{Mode: linkproxy.LineCut}); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the leafnode is down", func() bool {
		return len(Examine(ctx, a).status("leafnode").Findings) == 1
	})

	// A problem with the database is reported once, and not again for every function.
	db, err := sql.Open("sqlite", strings.TrimPrefix(a.Settings.DatabaseURL, "sqlite:"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	natstest.Eventually(t, "the functions lack their migrations", func() bool {
		_, err := db.ExecContext(ctx, "DELETE FROM auroramesh_migrations") // may fail, because the functions use the database
		h, asked := function.Ask(ctx, bus, "site-a", function.HealthEndpoint("sharing"), struct{}{})
		return err == nil && asked == nil && slices.ContainsFunc(h.Checks,
			func(c function.CheckResult) bool { return c.Error != "" })
	})
	report = Examine(ctx, a)
	if report.status("migrations").Status != Failed {
		t.Errorf("the migrations are %+v", report.status("migrations"))
	}
	for _, f := range report.status("functions").Findings {
		if strings.Contains(f.Problem, "database") {
			t.Errorf("it is reported for a function too: %s", f.Problem)
		}
	}
}

func TestChecksThatNeedNATSAreSkippedWithoutIt(t *testing.T) {
	t.Parallel()
	closed := natstest.ClosedAddress(t)
	s := load(t, map[string]string{"NATS_URL": "nats://aurora:s3cret@" + closed,
		"DATABASE_URL": "postgres://u:s3cret@" + closed + "/d"})
	report := Examine(t.Context(), config(s))
	report.expect(t, map[string]string{"nats": "no NATS server answers at nats://aurora:xxxxx@" + closed,
		"database": "the database does not answer"})
	for _, name := range []string{"jetstream", "permissions", "functions", "streams", "leafnode"} {
		if got := report.status(name); got.Status != Skipped || got.Because == "" {
			t.Errorf("%s is %+v", name, got)
		}
	}
	for _, c := range report.Checks {
		for _, f := range c.Findings {
			if strings.Contains(f.Problem, "s3cret") {
				t.Errorf("the finding contains a password: %s", f.Problem)
			}
		}
	}
}

func TestExamineReportsMissingPartsOfNewSite(t *testing.T) {
	t.Parallel()
	s := natstest.Start(t, "site-a")
	c := config(load(t, map[string]string{"NATS_URL": s.ClientURL()}))
	report := awaitReport(t, c, map[string]string{"migrations": "the database lacks the migrations",
		"functions": "none of the ", "streams": "none of the "})
	for _, check := range []string{"functions", "streams"} {
		if n := len(report.status(check).Findings); n != 1 {
			t.Errorf("%s has %d findings, want 1", check, n)
		}
	}

	answerEchoes(t, s, "site-a")
	if _, err := natstest.Bus(t, s, "site-a", "test").JetStream().CreateStream(t.Context(),
		stream.Events("site-a")); err != nil {
		t.Fatal(err)
	}
	report = awaitReport(t, c, map[string]string{"functions": "the function alertquery does not answer",
		"streams": "the stream TICKS_site-a is missing"}, "migrations")
	if n := len(report.status("functions").Findings); n <= 10 {
		t.Errorf("one function runs, but only %d others are reported", n)
	}
}

func TestConsumersCheckIgnoresRelayedPeers(t *testing.T) {
	t.Parallel()
	bus, st := natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "test"), storetest.Open(t)
	if _, err := bus.JetStream().CreateStream(t.Context(), stream.Alerts("site-a", stream.Limits{})); err != nil {
		t.Fatal(err)
	}
	for _, peer := range []federation.SiteID{"site-b", "site-c", "site-d"} {
		storetest.AddPeer(t, st, "site-a", peer, time.Now())
	}
	for _, p := range []meshdb.RelayedPeer{{Peer: "site-b", Since: time.Now()},
		{Peer: "site-c", Since: time.Now(), Direct: true}} {
		if err := st.StartRelaying(t.Context(), p); err != nil {
			t.Fatal(err)
		}
	}
	p := &probe{Config: config(load(t, map[string]string{})), store: st, bus: bus}
	lacking := map[string]int{}
	for _, f := range p.registered(t.Context(), "consumers") {
		peer, _, _ := strings.Cut(f.Problem, " ")
		lacking[peer]++
	}
	if len(lacking) != 2 || lacking["site-c"] != 2 || lacking["site-d"] != 2 {
		t.Errorf("the peers lack the consumers %v", lacking)
	}
}

func TestKeysCheckReportsMessagesSignedWithOtherKeys(t *testing.T) {
	t.Parallel()
	s, st := load(t, map[string]string{}), storetest.Open(t)
	p := &probe{Config: Config{Settings: s, Now: time.Now}, store: st}
	for _, site := range []federation.SiteID{"site-a", "site-b"} {
		if _, err := st.PinFirstSeen(t.Context(), map[federation.SiteID]string{site: "UOLD"}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	if got := keys(t.Context(), p); len(got) != 0 {
		t.Errorf("without a rejection the findings are %+v", got)
	}
	for _, site := range []federation.SiteID{"site-a", "site-b"} {
		if err := st.RecordKeyRejection(t.Context(), "site-a", site, federation.KeyRefusal{Reason: "wrong_key", Key: "UNEW",
			At: time.Now()}); err != nil {
			t.Fatal(err)
		}
	}
	got := keys(t.Context(), p)
	if len(got) != 2 || !strings.Contains(got[0].Solution, "Restore the file identity.nk") ||
		!strings.Contains(got[1].Problem, "in the name of site-b with the key UNEW (wrong_key)") ||
		!strings.Contains(got[1].Solution, "auroramesh peer-key pin site-b KEY") {
		t.Errorf("the findings are %+v", got)
	}
}

func TestLeafnodeCheckDistinguishesRejectedPeerFromLostLink(t *testing.T) {
	t.Parallel()
	c, st := config(load(t, map[string]string{})), storetest.Open(t)
	storetest.AddPeer(t, st, "site-a", "site-b", time.Now())
	p := &probe{Config: c, store: st, bus: natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "doctor")}
	for _, test := range []struct {
		outcome federation.EchoOutcome
		want    string
	}{{federation.Disconnected, "is cut off"}, {federation.Refused, "A hub rejects its certificate"}} {
		echo := map[string]federation.Echo{"link-site-a-site-b": {At: time.Now(), Outcome: test.outcome}}
		if _, err := st.RecordEchoes(t.Context(), "site-a", echo, time.Now(), c.Settings.Thresholds()); err != nil {
			t.Fatal(err)
		}
		if got := leafnode(t.Context(), p); len(got) != 1 || !strings.Contains(got[0].Problem, test.want) {
			t.Errorf("after an echo with the outcome %s the findings are %+v, want %q", test.outcome, got, test.want)
		}
	}
}

func TestPermissionsCheckReportsDeniedSubjects(t *testing.T) {
	t.Parallel()
	s := natstest.StartOptions(t, &server.Options{
		ServerName: "site-a", JetStreamDomain: "site-a", StoreDir: t.TempDir(),
		Users: []*server.User{{Username: "aurora", Password: "right", Permissions: &server.Permissions{
			Publish:   &server.SubjectPermission{Deny: []string{"aurora.site.site-a.nudge.>"}},
			Subscribe: &server.SubjectPermission{Deny: []string{subject.AllHealth}},
		}}},
	})
	as := func(password string) Config {
		t.Helper()
		return config(load(t, map[string]string{"NATS_URL": strings.Replace(s.ClientURL(), "nats://",
			"nats://aurora:"+password+"@", 1)}))
	}
	awaitReport(t, as("wrong"), map[string]string{"nats": "rejects the credentials"}, "migrations")
	report := awaitReport(t, as("right"), map[string]string{"permissions": "nudge"}, "migrations")
	report.expect(t, map[string]string{"permissions": subject.AllHealth}, "migrations")
	if got := report.status("functions"); got.Because != "permissions" {
		t.Errorf("the functions are %+v", got)
	}
}

func TestExamineReportsUnusableJetStream(t *testing.T) {
	t.Parallel()
	bare, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true, NoLog: true})
	if err != nil {
		t.Fatal(err)
	}
	bare.Start()
	t.Cleanup(func() { bare.Shutdown(); bare.WaitForShutdown() })
	if !bare.ReadyForConnections(natstest.Limit) {
		t.Fatal("the server does not start")
	}
	full := natstest.Start(t, "site-a")
	natstest.FailWrite(t, full, natstest.Bus(t, full, "site-a", "test"))
	other := natstest.Start(t, "site-x")
	for _, c := range []struct{ name, url, check, want string }{
		{"disabled", bare.ClientURL(), "jetstream", "JetStream does not answer"},
		{"full", full.ClientURL(), "jetstream", "accepts no writes"},
		{"other domain", other.ClientURL(), "domain", `the JetStream domain "site-x"`},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			awaitReport(t, config(load(t, map[string]string{"NATS_URL": c.url})),
				map[string]string{c.check: c.want}, "migrations", "functions", "streams")
		})
	}
}

// joined starts a hub and a leafnode that has the given JetStream domain.
func joined(t *testing.T, domain string) (hub, leaf *server.Server) {
	t.Helper()
	hub = natstest.StartHub(t, nats.DevHub)
	leaf = natstest.StartLeaf(t, nats.DevLeaf, hub, func(o *server.Options) { o.JetStreamDomain = domain })
	natstest.AwaitLeaf(t, hub, leaf)
	return hub, leaf
}

func TestSiteIDCheckReportsDuplicateID(t *testing.T) {
	t.Parallel()
	hub, leaf := joined(t, "site-b")
	answerEchoes(t, leaf, "site-a")
	c := config(load(t, map[string]string{"NATS_URL": hub.ClientURL(), "FEDERATION_SITE_TIER": "primary"}))
	awaitReport(t, c, map[string]string{"site-id": "functions of a site site-a also run at the NATS " +
		"server site-b"}, "migrations", "functions", "streams")
	c = config(load(t, map[string]string{"NATS_URL": leaf.ClientURL(), "FEDERATION_SITE_ID": "site-b"}))
	answerEchoes(t, hub, "site-a")
	st, err := c.OpenStore(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := st.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	storetest.AddPeer(t, st, "site-b", "site-a", time.Now())
	if err := st.Close(); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "a third site reports both", func() bool {
		f := Examine(t.Context(), c).status("site-id").Findings
		return len(f) == 1 && f[0].Problem == "functions of a site site-a run at the NATS servers site-a, site-b"
	})
}

func TestDiscoveryCheckReportsOnlyOldDirectoryWithOwnFunctions(t *testing.T) {
	t.Parallel()
	dir := enrol.Dir(t.TempDir())
	if err := dir.CreateSingle("site-a", enrol.Layout{Days: 1}, time.Now()); err != nil {
		t.Fatal(err)
	}
	want := func(findings int, err error) {
		t.Helper()
		got := localDiscovery(t.Context(), &probe{Config: Config{Settings: settings.Settings{Dir: string(dir)}}})
		if err != nil || len(got) != findings {
			t.Errorf("the findings are %v, want %d: %v", got, findings, err)
		}
	}
	old := nats.Access{Own: "site-a", Peers: []nats.Peer{{Site: "site-b", Users: []string{"b"}}}}
	want(0, os.WriteFile(dir.File(nats.AccessFile), []byte(old.Conf()), 0o600))
	want(1, dir.ChangeLocal(func(l *nats.Local) error {
		l.Functions["owner"] = nats.FunctionUser{Site: "site-a", Nkey: "UKEY"}
		return nil
	}))
	want(0, dir.KeepDiscoveryLocal(enrol.Site{Hub: true}))
}

// answerEchoes answers echoes in the name of a site.
func answerEchoes(t *testing.T, at *server.Server, site federation.SiteID) {
	t.Helper()
	r, err := function.Start(function.Function{Name: "linkprobe", Description: "replaces the other site",
		Triggers: []function.Trigger{
			function.Reply(ask.Echo, func(context.Context, ask.None) (federation.EchoReply,
				error) {
				return federation.EchoReply{Server: at.Name()}, nil
			}, function.OncePerServer()),
		}}, natstest.Bus(t, at, site, "linkprobe"), function.NewMetrics(prometheus.NewRegistry()),
		slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := r.Stop(context.WithoutCancel(t.Context())); err != nil {
			t.Error(err)
		}
	})
}

// A leafnode with the JetStream domain of the hub is detected at both sites.
func TestJetStreamDomainOfOtherSiteIsReported(t *testing.T) {
	t.Parallel()
	hub, leaf := joined(t, "site-a")
	answerEchoes(t, leaf, "site-b")
	atHub := config(load(t, map[string]string{"NATS_URL": hub.ClientURL(), "FEDERATION_SITE_TIER": "primary"}))
	st, err := atHub.OpenStore(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := st.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	storetest.AddPeer(t, st, "site-a", "site-b", time.Now())
	if err := st.Close(); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the hub reports it", func() bool {
		f := Examine(t.Context(), atHub).status("leafnode").Findings
		return len(f) == 1 && strings.Contains(f[0].Problem,
			`site-b answers echoes, but no server has the JetStream domain "site-b"`)
	})
	c := config(load(t, map[string]string{"NATS_URL": leaf.ClientURL(), "FEDERATION_SITE_ID": "site-b"}))
	awaitReport(t, c, map[string]string{"domain": `the JetStream domain "site-a", but this site needs "site-b"`},
		"migrations", "functions", "streams")
}

func TestPeerClocksCheckReportsWrongClock(t *testing.T) {
	t.Parallel()
	s := load(t, map[string]string{})
	st := storetest.Open(t)
	storetest.AddPeer(t, st, "site-a", "site-b", time.Now())
	echo := federation.Echo{At: time.Now(), Trip: time.Millisecond, Outcome: federation.Answered,
		PeerAt: time.Now().Add(time.Minute)}
	if _, err := st.RecordEchoes(t.Context(), "site-a", map[string]federation.Echo{"link-site-a-site-b": echo}, time.Now(),
		s.Thresholds()); err != nil {
		t.Fatal(err)
	}
	p := &probe{Config: Config{Settings: s, Now: time.Now}, store: st}
	got := peerClocks(t.Context(), p)
	if len(got) != 1 || !strings.Contains(got[0].Problem, "ahead of that of this site") {
		t.Errorf("the findings are %+v", got)
	}
}

func TestPortsCheckReportsPortUsedByAnotherProgram(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() { // accept connections and close them
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			c.Close()
		}
	}()
	p := &probe{Config: Config{Settings: load(t, map[string]string{"HTTP_LISTEN": l.Addr().String(),
		"METRICS_LISTEN": "127.0.0.1:0"})}}
	got := ports(t.Context(), p)
	if len(got) != 1 || !strings.Contains(got[0].Problem, "HTTP_LISTEN: another program uses "+l.Addr().String()) {
		t.Errorf("the findings are %+v", got)
	}
}

func TestCertificateFileCheckReportsExpiryAndMissingFile(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	now, dir := time.Now(), t.TempDir()
	for name, c := range map[string]struct {
		left time.Duration
		want string
	}{"well": {60 * 24 * time.Hour, ""}, "soon": {50 * time.Hour, "expires in 2 days"},
		"over": {-time.Hour, "expired on"}} {
		template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: now.Add(-time.Hour * 24),
			NotAfter: now.Add(c.left)}
		der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
			t.Fatal(err)
		}
		got := certificateFile("X", path, now)
		if (c.want == "") != (len(got) == 0) || c.want != "" && !strings.Contains(got[0].Problem, c.want) {
			t.Errorf("%s: the findings are %+v", name, got)
		}
	}
	if got := certificateFile("X", filepath.Join(dir, "none"), now); len(got) != 1 {
		t.Errorf("for a missing file the findings are %+v", got)
	}
}

func TestAuditCheckReportsChangedAndDeletedRecords(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	for name, c := range map[string]struct{ sql, finds string }{
		"sound": {"SELECT 1", ""},
		"empty": {"DELETE FROM audit; UPDATE audit_head SET seq = 0, hash = ''", ""},
		"a record is changed": {"UPDATE audit SET who = 'k2' WHERE seq = 1500",
			"broken at record 1500: the content does not match its hash"},
		"the first record is changed": {"UPDATE audit SET who = 'k2' WHERE seq = 1",
			"broken at record 1: the content does not match its hash"},
		"a record is deleted": {"DELETE FROM audit WHERE seq = 1000",
			"broken at record 1001: the previous record is missing"},
		"the first record is deleted": {"DELETE FROM audit WHERE seq = 1",
			"broken at record 2: the previous record is missing"},
		"the last record is deleted": {"DELETE FROM audit WHERE seq = 2500",
			"ends at record 2499, but its head is record 2500"},
		"all records are deleted": {"DELETE FROM audit", "the audit log is empty, but its head is record 2500"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			path := filepath.Join(t.TempDir(), "site.db")
			st, err := store.Open(ctx, "sqlite:"+path)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = st.Close() })
			if _, err := st.Migrate(ctx); err != nil {
				t.Fatal(err)
			}
			entries := make([]access.Entry, 2500)
			for i := range entries {
				entries[i] = access.Entry{ID: strconv.Itoa(i), At: time.Now(), Who: "k1", Action: "a"}
			}
			if _, err := st.AppendAudit(ctx, entries); err != nil {
				t.Fatal(err)
			}
			db, err := sql.Open("sqlite", path)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = db.Close() })
			if _, err := db.ExecContext(ctx, c.sql); err != nil {
				t.Fatal(err)
			}
			got := (&probe{store: st}).registered(ctx, "audit")
			if (c.finds == "") != (len(got) == 0) || len(got) > 0 && (!strings.Contains(got[0].Problem, c.finds) ||
				!strings.Contains(got[0].Solution, "audit verify")) {
				t.Errorf("the findings are %+v, want %q", got, c.finds)
			}
		})
	}
}

func TestViolationsCheckReportsSitesWithRecentViolations(t *testing.T) {
	t.Parallel()
	st := storetest.Open(t)
	var all []federation.Violation
	for _, v := range []federation.Violation{
		{Site: "site-m", Kind: federation.TakenServerName, Value: "site-b", At: time.Now()},
		{Site: "site-n", Kind: federation.ExceededPermissions, At: time.Now()},
		{Site: "site-o", Kind: federation.ExceededPermissions, At: time.Now().Add(-25 * time.Hour)},
	} {
		v.Count = 1
		all = append(all, v)
	}
	if err := st.RecordViolations(t.Context(), all); err != nil {
		t.Fatal(err)
	}
	found := violations(t.Context(), &probe{Config: Config{Now: time.Now}, store: st})
	if len(found) != 2 || !strings.HasPrefix(found[0].Problem, "the NATS server of site-m uses the name of site-b") ||
		!strings.Contains(found[0].Solution, "auroramesh authority revoke site-m") ||
		!strings.Contains(found[1].Problem, "site-n used a subject without permission") {
		t.Errorf("got the findings %+v", found)
	}
}

func TestNATSCheckReportsCertificateOfUnknownAuthority(t *testing.T) {
	t.Parallel()
	web := httptest.NewTLSServer(nil) // has a certificate for 127.0.0.1
	defer web.Close()
	s := natstest.StartPlain(t, &server.Options{TLSConfig: web.TLS})
	address := "nats://" + s.Addr().String()
	findings := Examine(t.Context(), config(load(t, map[string]string{"NATS_URL": address}))).status("nats").Findings
	if len(findings) != 1 || !strings.Contains(findings[0].Problem, "the certificate of the NATS server at "+address) ||
		!strings.HasPrefix(findings[0].Solution, "Load the settings of the site first") {
		t.Errorf("the findings are %+v", findings)
	}
}

func TestStoppedServerIsStartedWithConfigurationOfSite(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	closed := natstest.ClosedAddress(t)
	for _, c := range []struct {
		env  map[string]string
		want string
	}{
		{map[string]string{"NATS_URL": "nats://" + closed, "FEDERATION_SITE_TIER": "primary"}, "nats-server -c dev-hub.conf in infra/nats."},
		{map[string]string{"NATS_URL": "tls://" + closed, "NATS_CA": "/etc/auroramesh/ca.crt", "FEDERATION_SITE_TIER": "primary"},
			"nats-server -c nats-server.conf in /etc/auroramesh."},
		{map[string]string{"NATS_URL": "tls://" + closed}, "nats-server -c nats-leaf.conf in the directory of the site."},
		{map[string]string{"NATS_URL": "tls://" + closed}, "Start the site with auroramesh serve"},
	} {
		findings := Examine(t.Context(), config(load(t, c.env))).status("nats").Findings
		if len(findings) != 1 || !strings.Contains(findings[0].Solution, c.want) {
			t.Errorf("with %v the findings are %+v, want the solution %q", c.env, findings, c.want)
		}
	}
}

func TestPolicyCheckReportsWhyNewestPolicyIsNotApplied(t *testing.T) {
	t.Parallel()
	st := storetest.Open(t)
	p := &probe{Config: Config{Settings: load(t, map[string]string{"FEDERATION_POLICY_PUBLISHER": "site-c"})}, store: st}
	if got := policy(t.Context(), p); len(got) != 0 {
		t.Errorf("before another site is known: %+v", got)
	}
	storetest.AddPeer(t, st, "site-a", "site-b", time.Now())
	if got := policy(t.Context(), p); len(got) != 1 || !strings.Contains(got[0].Problem, "site-c, a site that it does not know") {
		t.Errorf("unknown publisher: %+v", got)
	}
	if err := st.SetPolicyProblem(t.Context(), policydb.Policy{}, "policy 7 was rejected"); err != nil {
		t.Fatal(err)
	}
	if got := policy(t.Context(), p); len(got) != 1 || got[0].Problem != "policy 7 was rejected" {
		t.Errorf("rejected policy: %+v", got)
	}
}
