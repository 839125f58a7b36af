package fn_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/build"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
	"github.com/nats-io/nkeys"

	"github.com/auroramesh/auroramesh/fn"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const subject = "aurora.site.site-a.fn.owner"

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func startServer(t testing.TB, o *server.Options) *server.Server {
	t.Helper()
	o.Host, o.NoSigs = "127.0.0.1", true
	s, err := server.NewServer(o)
	check(t, err)
	s.Start()
	t.Cleanup(s.Shutdown)
	if !s.ReadyForConnections(natstest.Limit) {
		t.Fatal("the server is not ready")
	}
	return s
}

// serve runs a replica of the function owner. wait returns the error of Serve.
func serve(t testing.TB, c fn.Config, h fn.Handler) (stop func(), wait func() error) {
	ctx, stop := context.WithCancel(t.Context())
	c.Name, c.Log = "owner", slog.New(slog.DiscardHandler)
	done := make(chan error, 1)
	go func() { done <- fn.Serve(ctx, c, h) }()
	return stop, sync.OnceValue(func() error { return <-done })
}

func awaitReplica(t testing.TB, s *server.Server) {
	t.Helper()
	natstest.Eventually(t, "the replica has subscribed", func() bool {
		a := s.GlobalAccount()
		return a.SubscriptionInterest(subject) && a.SubscriptionInterest("$SRV.STATS.owner")
	})
}

// start runs a server and a replica, and returns a client.
func start(t testing.TB, h fn.Handler) (nc *nats.Conn, stop func(), wait func() error) {
	t.Helper()
	s := startServer(t, &server.Options{Port: -1})
	stop, wait = serve(t, fn.Config{URL: s.ClientURL()}, h)
	t.Cleanup(func() { stop(); check(t, wait()) })
	awaitReplica(t, s)
	nc, err := nats.Connect(s.ClientURL())
	check(t, err)
	t.Cleanup(nc.Close)
	return nc, stop, wait
}

// call sends an event with an ID, and returns the result, or the code and the text of the error.
func call(nc *nats.Conn, id, timeoutMs string) string {
	m, err := nc.RequestMsg(&nats.Msg{
		Subject: subject, Data: []byte(`{"id":"` + id + `"}`), Header: nats.Header{"Aurora-Timeout-Ms": {timeoutMs}},
	}, natstest.Limit)
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(m.Header.Get(micro.ErrorCodeHeader) + " " + m.Header.Get(micro.ErrorHeader) + string(m.Data))
}

func echo(_ context.Context, e fn.Event) (fn.Result, error) { return fn.Result{Note: e.ID}, nil }

func TestFailuresBecomeErrorsAndAreCounted(t *testing.T) {
	nc, _, _ := start(t, func(ctx context.Context, e fn.Event) (fn.Result, error) {
		switch e.ID {
		case "error":
			return fn.Result{}, errors.New("two\r\nlines")
		case "final":
			return fn.Result{}, fmt.Errorf("wrapped: %w", &fn.Error{Code: 422, Message: "no host"})
		case "panic":
			panic("broken")
		case "large":
			return fn.Result{Report: strings.Repeat("x", federation.MaxResultBytes)}, nil
		case "slow":
			<-ctx.Done()
			return fn.Result{}, ctx.Err()
		case "hang":
			<-t.Context().Done()
		}
		return echo(ctx, e)
	})
	cases := []struct{ id, timeoutMs, want string }{
		{"error", "", "500 two lines"},
		{"final", "", "422 wrapped: no host"},
		{"panic", "", "500 panic: broken"},
		{"large", "", "413 the result has 524301 bytes, allowed are 524288"},
		{"slow", "50", "504 no result within the time limit of 50ms"},
		{"hang", "50", "504 no result within the time limit of 50ms"},
		{`"`, "", "400 the request is not an event"},
		{"fine", "", `{"note":"fine"}`},
	}
	for _, c := range cases {
		if got := call(nc, c.id, c.timeoutMs); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.id, got, c.want)
		}
	}
	m, err := nc.Request("$SRV.STATS.owner", nil, natstest.Limit)
	check(t, err)
	var stats micro.Stats
	check(t, json.Unmarshal(m.Data, &stats))
	if e := stats.Endpoints[0]; e.NumRequests != len(cases) || e.NumErrors != len(cases)-1 || e.Subject != subject {
		t.Errorf("got the statistics %+v", e)
	}
}

func TestSlowCallBlocksNoOtherAndFinishesAfterStop(t *testing.T) {
	running, release := make(chan struct{}), make(chan struct{})
	nc, stop, wait := start(t, func(ctx context.Context, e fn.Event) (fn.Result, error) {
		if e.ID == "slow" {
			close(running)
			<-release
		}
		return fn.Result{Note: e.ID}, ctx.Err()
	})
	slow := make(chan string)
	go func() { slow <- call(nc, "slow", "") }()
	<-running
	for range 200 {
		if got := call(nc, "fast", ""); got != `{"note":"fast"}` {
			t.Fatal(got)
		}
	}
	stop()
	natstest.Eventually(t, "the replica accepts no events", func() bool {
		return call(nc, "fast", "") == nats.ErrNoResponders.Error()
	})
	close(release)
	if got := <-slow; got != `{"note":"slow"}` {
		t.Errorf("got %q", got)
	}
	check(t, wait())
}

func TestReplicaWaitsForServerAndEndsWhenRevoked(t *testing.T) {
	newUser := func() (seed []byte, users []*server.NkeyUser) {
		key, err := nkeys.CreateUser()
		check(t, err)
		public, err := key.PublicKey()
		check(t, err)
		seed, err = key.Seed()
		check(t, err)
		return seed, []*server.NkeyUser{{Nkey: public}}
	}
	seed, users := newUser()
	_, others := newUser()
	s := startServer(t, &server.Options{Port: -1})
	port, url := s.Addr().(*net.TCPAddr).Port, s.ClientURL()
	s.Shutdown()
	file := filepath.Join(t.TempDir(), "owner.json")
	check(t, os.WriteFile(file, fmt.Appendf(nil, `{"name":"owner","site":"site-a","url":%q,"nkey_seed":%q}`, url, seed), 0o600))

	_, wait := serve(t, fn.Config{CredentialsFile: file}, echo)
	for range 2 {
		s = startServer(t, &server.Options{Port: port, Nkeys: users})
		awaitReplica(t, s)
		s.Shutdown()
	}
	startServer(t, &server.Options{Port: port, Nkeys: others})
	_, waitForNew := serve(t, fn.Config{CredentialsFile: file}, echo)
	_, waitWithoutFile := serve(t, fn.Config{URL: url}, echo)
	for want, errs := range map[string][]error{"were revoked": {wait(), waitForNew()}, "requires credentials": {waitWithoutFile()}} {
		for _, err := range errs {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	}
}

func TestInvalidConfigIsRejected(t *testing.T) {
	url := "nats://" + natstest.ClosedAddress(t)
	write := func(text string) string {
		file := filepath.Join(t.TempDir(), "creds.json")
		check(t, os.WriteFile(file, []byte(text), 0o600))
		return file
	}
	for want, c := range map[string]fn.Config{
		"has no name":              {},
		`invalid name "a.b"`:       {Name: "a.b"},
		`invalid site "*"`:         {Name: "a", Site: "*"},
		"invalid credentials file": {CredentialsFile: write("SUAB")},
		"a at s, not for b at s":   {Name: "b", CredentialsFile: write(`{"name":"a","site":"s","url":"u"}`)},
		"invalid nkey_seed":        {CredentialsFile: write(`{"name":"a","site":"s","url":"u","nkey_seed":"x"}`)},
		"invalid ca":               {CredentialsFile: write(`{"name":"a","site":"s","url":"u","ca":"x"}`)},
	} {
		c.URL = url
		if err := fn.Serve(t.Context(), c, echo); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestPackageImportsOnlyNATSAndStandardLibrary(t *testing.T) {
	p, err := build.ImportDir(".", 0)
	check(t, err)
	for _, path := range p.Imports {
		host, _, _ := strings.Cut(path, "/")
		if strings.Contains(host, ".") && !strings.HasPrefix(path, "github.com/nats-io/nats.go") &&
			path != "github.com/nats-io/nkeys" {
			t.Errorf("the package imports %s", path)
		}
	}
}

// fill gives every field in v a value, so that the test also covers fields that are added later.
func fill(v reflect.Value) {
	switch v.Interface().(type) {
	case time.Time:
		v.Set(reflect.ValueOf(time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)))
	case json.RawMessage:
	case fn.IOC:
		v.Set(reflect.ValueOf(fn.IOC{Type: "ip", Value: "203.0.113.9"}))
	case map[string]string:
		v.Set(reflect.ValueOf(map[string]string{"team": "finance"}))
	case string:
		v.SetString("text")
	case int:
		v.SetInt(2)
	case bool:
		v.SetBool(true)
	default:
		switch v.Kind() {
		case reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem())
		case reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fill(v.Index(0))
		default:
			for _, field := range v.Fields() {
				fill(field)
			}
		}
	}
}

func TestTypesHaveSameJSONAsThoseOfSite(t *testing.T) {
	convert := func(from, to any) {
		data, err := json.Marshal(from)
		check(t, err)
		check(t, json.Unmarshal(data, to))
	}
	for own, site := range map[any]any{&fn.Event{}: &federation.FunctionEvent{}, &fn.Result{}: &federation.FunctionResult{}} {
		fill(reflect.ValueOf(own).Elem())
		back := reflect.New(reflect.TypeOf(own).Elem()).Interface()
		convert(own, site)
		convert(site, back)
		if !reflect.DeepEqual(own, back) {
			t.Errorf("got  %+v\nwant %+v", back, own)
		}
	}
	if own, site := reflect.TypeFor[fn.Result]().NumField(), reflect.TypeFor[federation.FunctionResult]().NumField(); own != site {
		t.Errorf("Result has %d fields, want %d", own, site)
	}
}

func BenchmarkCall(b *testing.B) {
	nc, _, _ := start(b, echo)
	b.SetParallelism(4)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			if got := call(nc, "x", "30000"); got != `{"note":"x"}` {
				b.Error(got)
			}
		}
	})
}

func TestDiscoveryAndReplyNameVersion(t *testing.T) {
	for version, want := range map[string]string{"1.4.0": "1.4.0", "3f2a9c1d07be": "0.0.0+3f2a9c1d07be"} {
		s := startServer(t, &server.Options{Port: -1})
		ready := make(chan struct{})
		serve(t, fn.Config{URL: s.ClientURL(), Version: version, Ready: ready}, echo)
		<-ready
		nc, err := nats.Connect(s.ClientURL())
		check(t, err)
		t.Cleanup(nc.Close)
		reply, err := nc.Request("$SRV.PING.owner", nil, natstest.Limit)
		check(t, err)
		var ping micro.Ping
		check(t, json.Unmarshal(reply.Data, &ping))
		reply, err = nc.Request(subject, []byte("{}"), natstest.Limit)
		check(t, err)
		if got := reply.Header.Get(fn.VersionHeader); ping.Version != want || got != version {
			t.Errorf("version %s is listed as %s, and replies as %s", version, ping.Version, got)
		}
	}
}
