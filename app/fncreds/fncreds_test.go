package fncreds_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/app/fncreds"
	conf "github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestMain(m *testing.M) { os.Exit(natstest.Main(m)) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var usedPorts atomic.Int32

// freeAddress returns each address once. Its port is below the range for outgoing connections, which could take it
// before the server starts.
func freeAddress(t *testing.T) string {
	t.Helper()
	for range 768 {
		l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", 32_000+usedPorts.Add(1)%768))
		if err == nil {
			check(t, l.Close())
			return l.Addr().String()
		}
	}
	t.Fatal("no port from 32000 to 32767 is free")
	return ""
}

func layout(t *testing.T) enrol.Layout {
	return enrol.Layout{Days: 1, ClientListen: freeAddress(t), LeafnodeListen: freeAddress(t)}
}

// primary returns the directory of a new primary site-a.
func primary(t *testing.T) enrol.Dir {
	t.Helper()
	dir := enrol.Dir(t.TempDir())
	check(t, dir.Init("site-a", layout(t), time.Now()))
	return dir
}

// enrolSite lets the authority of a primary write the directory of a secondary site.
func enrolSite(t *testing.T, primary enrol.Dir, site federation.SiteID) (dir enrol.Dir) {
	t.Helper()
	check(t, enrol.WithAuthority(primary.Authority(), func(a *authority.Authority) error {
		path, err := enrol.Enrol(a, site, layout(t), time.Now())
		dir = enrol.Dir(path)
		return err
	}))
	return dir
}

// start runs the NATS server of a site.
func start(t *testing.T, dir enrol.Dir) *server.Server {
	t.Helper()
	site, err := dir.Read()
	check(t, err)
	o, err := server.ProcessConfigFile(site.NATSFile)
	check(t, err)
	o.NoSigs = true
	s, err := server.NewServer(o)
	check(t, err)
	s.Start()
	t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
	if !s.ReadyForConnections(natstest.Limit) {
		t.Fatal("the server is not ready")
	}
	return s
}

func create(t *testing.T, dir enrol.Dir, name string) fncreds.Created {
	t.Helper()
	c, err := fncreds.Create(t.Context(), dir, name)
	check(t, err)
	return c
}

func connect(t *testing.T, c fncreds.Created, seed string, opts ...nats.Option) *nats.Conn {
	t.Helper()
	key, err := nats.NkeyOptionFromSeed(seed)
	check(t, err)
	nc, err := nats.Connect(c.URL, append(opts, key, nats.RootCAs(c.CA), nats.NoReconnect())...)
	check(t, err)
	t.Cleanup(nc.Close)
	return nc
}

func users(t *testing.T, dir enrol.Dir) map[string]conf.FunctionUser {
	t.Helper()
	text, err := os.ReadFile(dir.File(conf.AccessFile))
	check(t, err)
	return conf.ReadLocal(string(text)).Functions
}

func TestFunctionAnswersAndIsDiscoveredUntilRevoked(t *testing.T) {
	t.Parallel()
	hub := primary(t)
	for site, dir := range map[federation.SiteID]enrol.Dir{"site-a": hub, "site-b": enrolSite(t, hub, "site-b")} {
		start(t, dir)
		c, other := create(t, dir, "owner"), create(t, dir, "other")
		if len(c.Notices) > 0 {
			t.Errorf("notices: %q", c.Notices)
		}
		replica, bystander := connect(t, c, c.Seed), connect(t, other, other.Seed)
		own := subject.Function(site, "fn", "owner")
		_, err := micro.AddService(replica, micro.Config{Name: "owner", Version: "1.0.0", Endpoint: &micro.EndpointConfig{
			Subject: own, Handler: micro.HandlerFunc(func(r micro.Request) {
				if err := r.Respond([]byte("finance")); err != nil {
					t.Error(err)
				}
			}),
		}})
		check(t, errors.Join(err, replica.Flush()))
		client := connect(t, c, dir.File("functions.nk"), nats.CustomInboxPrefix(subject.Inbox(site)))
		for subj, want := range map[string]string{own: "finance", "$SRV.PING": `"owner"`, "$SRV.INFO.owner": own} {
			if msg, err := client.Request(subj, nil, natstest.Limit); err != nil || !strings.Contains(string(msg.Data), want) {
				t.Errorf("%s at %s gives %v, %v", subj, site, msg, err)
			}
		}

		seed, err := os.ReadFile(c.Seed)
		check(t, err)
		check(t, fncreds.Revoke(t.Context(), dir, "owner"))
		natstest.Eventually(t, "the replica is disconnected", replica.IsClosed)
		check(t, bystander.Flush())
		for _, path := range []string{c.Credentials, c.Seed} {
			if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s remains: %v", path, err)
			}
		}
		check(t, os.WriteFile(c.Seed, seed, 0o600))
		key, err := nats.NkeyOptionFromSeed(c.Seed)
		check(t, err)
		if _, err := nats.Connect(c.URL, key, nats.RootCAs(c.CA)); !errors.Is(err, nats.ErrAuthorization) {
			t.Errorf("connecting with the revoked key gives %v", err)
		}
		check(t, fncreds.Revoke(t.Context(), dir, "owner"))
	}
}

func TestFunctionReachesNoOtherSubject(t *testing.T) {
	t.Parallel()
	dir := primary(t)
	c := create(t, dir, "owner")
	if len(c.Notices) != 1 || !strings.Contains(c.Notices[0], "next start") {
		t.Errorf("notices without a server: %q", c.Notices)
	}
	start(t, dir)
	denied := make(chan error, 1)
	nc := connect(t, c, c.Seed, nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { denied <- err }))
	wantDenied := func(what string, err error) {
		t.Helper()
		check(t, err)
		select {
		case err := <-denied:
			if !errors.Is(err, nats.ErrPermissionViolation) {
				t.Errorf("%s gives %v", what, err)
			}
		case <-time.After(natstest.Limit):
			t.Fatalf("%s is allowed", what)
		}
	}
	others := []string{
		subject.Function("site-a", "fn", "other"), subject.Function("site-b", "fn", "owner"),
		subject.Function("site-a", "access", "createkey"), subject.Event("site-a", "alert-stored"),
		subject.Alert(federation.High), subject.Health("site-a"), "$JS.API.INFO", "$JS.site-a.API.INFO",
		"$JS.ACK.EVENTS_site-a.invoke.1.1.1.1.1", "_INBOX.site-a.x", "$SRV.INFO.other", "$SYS.REQ.USER.INFO",
	}
	for _, subj := range append(others, subject.Function("site-a", "fn", "owner"), "$SRV.PING") {
		wantDenied("publishing to "+subj, nc.Publish(subj, nil))
	}
	for _, subj := range append(others, ">", "_INBOX.>", "$SRV.>", subject.Function("site-a", "fn", "*")) {
		_, err := nc.SubscribeSync(subj)
		wantDenied("subscribing to "+subj, err)
	}
}

func TestCredentialsAreSelfContainedAndStayWhenCreatedAgain(t *testing.T) {
	t.Parallel()
	dir := primary(t)
	c := create(t, dir, "owner")
	text, err := os.ReadFile(c.Credentials)
	check(t, err)
	var got map[string]string
	check(t, json.Unmarshal(text, &got))
	if got["name"] != "owner" || got["site"] != "site-a" || !strings.HasPrefix(got["url"], "tls://127.0.0.1:") ||
		!strings.HasPrefix(got["nkey_seed"], "SU") || !strings.HasPrefix(got["ca"], "-----BEGIN CERTIFICATE") {
		t.Errorf("the credentials are %v", got)
	}
	if info, err := os.Stat(c.Credentials); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
	user := users(t, dir)["owner"]
	if again := create(t, dir, "owner"); again.Files != c.Files || users(t, dir)["owner"] != user {
		t.Errorf("the second call gives %+v", again)
	}
	check(t, os.RemoveAll(dir.File(enrol.FunctionsDir)))
	if again := create(t, dir, "owner"); again.Credentials != "" || users(t, dir)["owner"] != user {
		t.Errorf("after the files were moved, the call gives %+v", again)
	}

	// A restore brings back the file of a removed function.
	check(t, fncreds.Revoke(t.Context(), dir, "owner"))
	check(t, errors.Join(os.Mkdir(dir.File(enrol.FunctionsDir), 0o700), os.WriteFile(c.Credentials, text, 0o600)))
	if create(t, dir, "owner"); users(t, dir)["owner"] == user {
		t.Error("the revoked key is accepted again")
	}
}

func TestOtherWritersKeepUsersOfFunctions(t *testing.T) {
	t.Parallel()
	dir := enrol.Dir(t.TempDir())
	check(t, dir.CreateSingle("site-a", layout(t), time.Now()))
	create(t, dir, "first")
	check(t, dir.Init("site-a", layout(t), time.Now()))
	_, err := dir.Prepare()
	check(t, err)
	start(t, dir)
	var adding sync.WaitGroup
	for i := range 5 {
		adding.Go(func() {
			if _, err := fncreds.Create(t.Context(), dir, fmt.Sprint("f", i)); err != nil {
				t.Error(err)
			}
		})
	}
	secondary := enrolSite(t, dir, "site-b")
	adding.Wait()
	create(t, secondary, "owner")
	check(t, enrol.WithAuthority(dir.Authority(), func(a *authority.Authority) error {
		// Apply also checks that the users of the functions do not change the mark of the file.
		revoked := enrol.Revoke(a, "site-b", time.Now())
		_, err := enrol.Apply(t.Context(), a, "site-a", "", time.Now())
		return errors.Join(revoked, err, enrol.ApplyChanges(t.Context(), a, time.Now()))
	}))
	if a, b := users(t, dir), users(t, secondary); len(a) != 6 || len(b) != 1 {
		t.Errorf("the primary has the users %v, and the secondary %v", a, b)
	}
	if got := users(t, enrolSite(t, dir, "site-b")); len(got) > 0 {
		t.Errorf("a revoked site that is enrolled again keeps the users %v", got)
	}
}

func TestUpdateCopyKeepsUsersOfCopy(t *testing.T) {
	t.Parallel()
	sites, at := t.TempDir(), enrol.Dir(t.TempDir())
	l := layout(t)
	l.At = string(at)
	original, err := enrol.Init(sites, "site-a", l, time.Now())
	check(t, err)
	check(t, os.CopyFS(string(at), os.DirFS(original)))
	create(t, at, "owner")
	check(t, enrol.WithAuthority(sites, func(a *authority.Authority) error {
		_, notEnrolled := enrol.Enrol(a, "site-b", layout(t), time.Now())
		_, err := enrol.UpdateCopy(a, "site-a", string(at), time.Now())
		return errors.Join(notEnrolled, err)
	}))
	if site, err := at.Read(); err != nil || site.Alone || len(users(t, at)) != 1 {
		t.Errorf("the copy is %+v with the users %v: %v", site, users(t, at), err)
	}
}

func TestCreateRejectsUnsafeName(t *testing.T) {
	t.Parallel()
	dir := primary(t)
	for _, name := range []string{"", "*", ">", "a.b", "../a", "a b", `a"`, "a\n", "A", strings.Repeat("a", 65)} {
		if _, err := fncreds.Create(t.Context(), dir, name); !fault.Is(err, fault.Invalid) {
			t.Errorf("the name %q gives %v", name, err)
		}
	}
}

// makeOld changes a directory to the form of version 0.2.0, in which discovery crosses the links.
func makeOld(t *testing.T, dir enrol.Dir) {
	t.Helper()
	for name, old := range map[string]*strings.Replacer{
		conf.LeafFile: strings.NewReplacer("        \"$SRV.>\"\n", ""),
		conf.AccessFile: strings.NewReplacer("# Discovery of NATS micro stays within this site.\n", "",
			"{ allow: [\n", "{ allow: [\n        \"$SRV.>\"\n"),
	} {
		if text, err := os.ReadFile(dir.File(name)); !errors.Is(err, fs.ErrNotExist) {
			check(t, errors.Join(err, os.WriteFile(dir.File(name), []byte(old.Replace(string(text))), 0o600)))
		}
	}
}

func TestDiscoveryCrossesOnlyBetweenUnchangedOldDirectories(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ old, changed [2]bool }{
		"both old":          {old: [2]bool{true, true}},
		"new primary":       {old: [2]bool{false, true}},
		"new secondary":     {old: [2]bool{true, false}},
		"changed primary":   {old: [2]bool{true, true}, changed: [2]bool{true, false}},
		"changed secondary": {old: [2]bool{true, true}, changed: [2]bool{false, true}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hub := primary(t)
			dirs := [2]enrol.Dir{hub, enrolSite(t, hub, "site-b")}
			var conns [2]*nats.Conn
			for i, dir := range dirs {
				if c.old[i] {
					makeOld(t, dir)
				}
				site, err := dir.Read()
				check(t, err)
				if c.changed[i] {
					check(t, dir.KeepDiscoveryLocal(site))
				}
				if i == 0 {
					enrolSite(t, hub, "site-c") // writes sites.conf again
				}
				start(t, dir)
				created := create(t, dir, "owner")
				if want := c.old[i] && !c.changed[i]; (len(created.Notices) > 0) != want {
					t.Errorf("the notices at %s are %q", site.ID, created.Notices)
				}
				conns[i] = connect(t, created, dir.File("functions.nk"))
			}
			for i, from := range []federation.SiteID{"site-a", "site-b"} {
				// The link keeps the order, so the discovery request arrives before the heartbeat or never.
				got := make(chan *nats.Msg, 10_000)
				for _, subj := range []string{"$SRV.PING." + string(from), subject.Health(from)} {
					_, err := conns[1-i].ChanSubscribe(subj, got)
					check(t, err)
				}
				send := func(subj, text string) { check(t, conns[i].Publish(subj, []byte(text))) }
				natstest.Eventually(t, "the link works", func() bool { send(subject.Health(from), ""); return len(got) > 0 })
				send("$SRV.PING."+string(from), "ping")
				send(subject.Health(from), "last")
				var crossed, last bool
				natstest.Eventually(t, "the last heartbeat arrives", func() bool {
					for len(got) > 0 {
						text := string((<-got).Data)
						crossed, last = crossed || text == "ping", last || text == "last"
					}
					return last
				})
				if crossed != (name == "both old") {
					t.Errorf("a discovery request of %s has crossed the link: %t", from, crossed)
				}
			}
		})
	}
}
