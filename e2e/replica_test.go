package e2e_test

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/mesh/discovery"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// primaryAndServer starts a primary, and lets site-r join it with the given database. Of site-r, only the NATS server
// runs, with the functions that keep its files up to date.
func primaryAndServer(t *testing.T, dsn string) (primary mesh, r *meshtest.Site) {
	t.Helper()
	primary, r = start(t, meshtest.Options{Sites: 1}), meshtest.NewSite(t, "site-r")
	r.Env = append(r.Env, "FEDERATION_HEARTBEAT_INTERVAL_SECONDS=1", "FEDERATION_DEGRADED_AFTER_SECONDS=30", "DATABASE_URL="+dsn)
	r.Join(primary.Sites[0])
	r.Serve("--without", strings.Join(functions.Names(), ","))
	return primary, r
}

func TestReplicaTakesOverWhenOneIsKilled(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	for _, db := range []struct {
		name string
		dsn  func(t *testing.T) string
	}{
		{"sqlite", func(t *testing.T) string { return "sqlite:" + filepath.Join(t.TempDir(), "site.db") }},
		{"postgres", func(t *testing.T) string { return postgrestest.Start(t) }},
	} {
		t.Run(db.name, func(t *testing.T) {
			t.Parallel() // the tests mostly wait
			killOneReplica(t, db.dsn(t))
		})
	}
}

func killOneReplica(t *testing.T, dsn string) {
	const site = "site-r"
	peer, r := primaryAndServer(t, dsn)
	env, api := r.Env, r.HTTPAddress
	behind := slices.DeleteFunc(functions.Names(), func(name string) bool { return name == "gateway" })
	replica := append([]string{"run"}, behind...)
	victim, survivor := run(t, env, replica...), run(t, env, replica...)
	run(t, env, "run", "gateway")

	var heartbeats atomic.Int64
	bus := r.Bus(t, site, "listener")
	must(bus.Conn().Subscribe(subject.Health(site), func(*natsgo.Msg) { heartbeats.Add(1) }))(t)
	natstest.Eventually(t, "the site is healthy with two replicas, and the peer knows it", func() bool {
		resp, err := http.Get("http://" + api + "/health/live")
		if err != nil {
			return false
		}
		resp.Body.Close()
		_, body := get(t, "http://"+api+"/health")
		return strings.Contains(body, `"status":"ok","site_id"`) && strings.Contains(victim.text(), "functions ready") &&
			strings.Contains(survivor.text(), "functions ready") &&
			peer.link(t, 0, "link-site-a-site-r") == federation.Healthy
	})
	checkOneSchedule(t, bus)

	const clients = 8
	c := client(t, "http://"+api, apiclient.Attempts(1)) // do not retry, so that failures are visible
	var taken sync.Map
	var count, failures atomic.Int64
	stop := make(chan struct{})
	var load sync.WaitGroup
	for i := range clients {
		load.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-stop:
					return
				default:
				}
				a, _, _, err := c.Raise(context.Background(), alert(fmt.Sprintf("client %d alert %d", i, n), federation.High))
				if err != nil {
					t.Logf("client %d alert %d: %v", i, n, err)
					failures.Add(1)
					continue
				}
				taken.Store(a.ID, true)
				count.Add(1)
			}
		})
	}
	var atPeer atomic.Int64
	load.Go(func() { // in the other direction, as load for alertsink
		for n := 0; ; n++ {
			select {
			case <-stop:
				return
			default:
			}
			if _, _, _, err := peer.api[0].Raise(context.Background(), alert(fmt.Sprintf("peer alert %d", n),
				federation.High)); err != nil {
				t.Errorf("raising at the peer: %v", err)
				return
			}
			atPeer.Add(1)
		}
	})
	end := sync.OnceFunc(func() { close(stop); load.Wait() })
	defer end()
	beaten := heartbeats.Load()
	natstest.Eventually(t, "the load has run for a few heartbeats", func() bool {
		return count.Load() > 100 && heartbeats.Load() >= beaten+3
	})
	if err := victim.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	at, beaten := count.Load(), heartbeats.Load()
	natstest.Eventually(t, "the load continues with one replica", func() bool { return count.Load() > at+200 })
	natstest.Eventually(t, "the heartbeats continue", func() bool { return heartbeats.Load() >= beaten+3 })
	end()
	if n := failures.Load(); n > clients {
		t.Errorf("%d requests failed, more than were in progress on the killed replica", n)
	}
	everyTakenIsStored(t, dsn, &taken)

	// The other replica receives the alerts that the killed one had not acknowledged.
	want := int(atPeer.Load())
	natstest.Eventually(t, "the site has every alert of its peer",
		func() bool { return total(t, c, "federation:site-a") >= want })
	if got := times(t, c, "federation:site-a"); len(got) != want || total(t, c, "federation:site-a") != want {
		t.Errorf("the site has %d alerts of its peer, want %d", len(got), want)
	}
	raised := total(t, c, "test")
	if raised < int(count.Load()) {
		t.Errorf("%d alerts were accepted, but %d are stored", count.Load(), raised)
	}
	natstest.Eventually(t, "the peer has every alert",
		func() bool { return peer.total(t, 0, "federation:"+site) >= raised })
	if _, _, _, err := c.Raise(t.Context(), alert("the marker", federation.High)); err != nil {
		t.Fatal(err)
	}
	peer.arrives(t, 0, "the marker")
	arrived := times(t, peer.api[0], "federation:"+site)
	if len(arrived) != raised+1 {
		t.Errorf("the peer has %d alerts, want %d", len(arrived), raised+1)
	}
	taken.Range(func(id, _ any) bool {
		if n := arrived[id.(string)]; n != 1 {
			t.Errorf("the peer has the alert %s %d times", id, n)
		}
		return true
	})
	if n := messages(t, bus, subject.AlertStream(site)); n != raised+1 {
		t.Errorf("%d alerts were stored and %d were shared", raised+1, n)
	}
}

// times returns how often a site has each alert of a source, by alert ID at the origin.
func times(t *testing.T, c *apiclient.Client, source string) map[string]int {
	t.Helper()
	n := map[string]int{}
	for _, a := range every(t, c, source) {
		n[a.Origin.AlertID]++
	}
	return n
}

// checkOneSchedule checks that two replicas together send one scheduled heartbeat per second. The times of the
// heartbeats cannot show this, because the start and each change of a link cause extra ones.
func checkOneSchedule(t *testing.T, bus *function.Bus) {
	t.Helper()
	const counted, early = 10, 3 // at the start, one tick can be running, one waiting and one due
	started := time.Now()
	before := awaitScheduledBeats(t, bus, 0)
	beats := awaitScheduledBeats(t, bus, before+counted) - before
	if took := time.Since(started); beats > early+int(took/time.Second) {
		t.Errorf("two replicas sent %d scheduled heartbeats within %v", beats, took)
	}
}

// awaitScheduledBeats returns the number of scheduled heartbeats of both replicas, when it has reached a minimum.
func awaitScheduledBeats(t *testing.T, bus *function.Bus, minimum int) (beats int) {
	t.Helper()
	natstest.Eventually(t, fmt.Sprintf("the two replicas have sent %d scheduled heartbeats", minimum), func() bool {
		replicas := 0
		beats = 0
		for _, s := range must(discovery.Services(t.Context(), bus.Conn(), bus.Site().ID, ask.Heartbeat))(t) {
			for _, e := range s.Endpoints {
				if e.Name == "beat" {
					replicas, beats = replicas+1, beats+e.NumRequests
				}
			}
		}
		return replicas == 2 && beats >= minimum
	})
	return beats
}

// everyTakenIsStored checks that the database contains all alerts that the API has confirmed.
func everyTakenIsStored(t *testing.T, dsn string, taken *sync.Map) {
	t.Helper()
	st, err := store.Open(t.Context(), dsn)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	}()
	taken.Range(func(id, _ any) bool {
		if _, err := st.Alert(t.Context(), id.(string)); err != nil {
			t.Errorf("an accepted alert is missing: %v", err)
		}
		return true
	})
}
