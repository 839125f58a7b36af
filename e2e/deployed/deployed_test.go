//go:build linux

// Package deployed_test runs sites as in a deployment, but without containers: with `auroramesh serve`, or with a NATS
// server of their own and the directory that `auroramesh authority` creates. One test runs two processes of every
// function with PostgreSQL and kills half of them. The tests run only if AURORAMESH_DEPLOYED is set.
package deployed_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// wanted is the environment variable that enables these tests.
const wanted = "AURORAMESH_DEPLOYED"

// root is the directory of the repository.
const root = "../.."

// needDeployed skips a test unless these tests are enabled.
func needDeployed(t *testing.T) {
	t.Helper()
	if os.Getenv(wanted) == "" {
		t.Skip("SKIPPED, NOT RUN AS DEPLOYED: set " + wanted + "=1")
	}
}

// deployed is a site with its servers and processes.
type deployed struct {
	id  string
	env []string            // common settings of its functions
	key access.MadeKey      // with all scopes
	api []*apiclient.Client // client of each gateway
	url []string            // address of each gateway
	// workers has the processes of each replica: one per function, the heartbeat last. In tests with a single replica, it
	// has the NATS server and one process with all functions.
	workers [2][]*sitetest.Process
	metrics map[string]string // address of the metrics by process name
}

// deploy starts the site in the directory dir: a NATS server with the configuration file conf, and two processes of
// each function.
func deploy(t *testing.T, dir, conf string) *deployed {
	t.Helper()
	d := &deployed{id: filepath.Base(dir), metrics: map[string]string{}}
	sitetest.StartNATS(t, dir, conf)
	d.env = append(sitetest.Settings(t, dir), "FEDERATION_HEARTBEAT_INTERVAL_SECONDS=2",
		"FEDERATION_DEGRADED_AFTER_SECONDS=10", "FEDERATION_DOWN_AFTER_SECONDS=30",
		"DATABASE_MAX_OPEN_CONNS=2", "DATABASE_MAX_IDLE_CONNS=1", "LOG_LEVEL=warn", "LOG_FORMAT=json", "HTTP_AUTH=required")
	// Run two migrations at the same time, as two pods would. One must wait for the other.
	first, second := sitetest.Start(t, dir, "migrate-1", d.env, sitetest.Program(t), "migrate"), sitetest.Start(t, dir,
		"migrate-2", d.env, sitetest.Program(t), "migrate")
	first.Wait(t)
	second.Wait(t)
	made := sitetest.Command(t, d.env, sitetest.Program(t), "api-key", "create", "--name", "first", "--scope", "admin", "--json")
	if err := json.Unmarshal(made, &d.key); err != nil {
		t.Fatalf("%s is not a key: %v", made, err)
	}
	for replica := range d.workers {
		names := slices.DeleteFunc(functions.Names(), func(n string) bool { return n == "heartbeat" })
		for _, name := range append(names, "heartbeat") {
			metrics := sitetest.FreeAddress(t)
			mine := append(slices.Clone(d.env), "METRICS_LISTEN="+metrics)
			if name == "gateway" {
				listen := sitetest.FreeAddress(t)
				d.url = append(d.url, "http://"+listen)
				mine, d.api = append(mine, "HTTP_LISTEN="+listen), append(d.api, client(t, listen, d.key.Secret))
			}
			w := sitetest.Start(t, dir, fmt.Sprintf("%s-%d", name, replica+1), mine, sitetest.Program(t), "run", name)
			d.metrics[w.Name()] = "http://" + metrics
			d.workers[replica] = append(d.workers[replica], w)
		}
	}
	return d
}

// client returns a client for a gateway with an API key.
func client(t *testing.T, listen, key string) *apiclient.Client {
	t.Helper()
	c, err := apiclient.New("http://"+listen, apiclient.Timeout(10*time.Second), apiclient.APIKey(key))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// atWork waits until every process of a replica is ready.
func (d *deployed) atWork(t *testing.T, replica int) {
	t.Helper()
	for _, w := range d.workers[replica] {
		natstest.Within(t, sitetest.Timeout, d.id+": "+w.Name()+" is ready", func() bool {
			if ended, err := w.Ended(); ended {
				t.Fatalf("%s: %s has ended: %v", d.id, w.Name(), err)
			}
			res, err := http.Get(d.metrics[w.Name()] + "/health/ready")
			if err != nil {
				return false
			}
			defer res.Body.Close()
			return res.StatusCode == http.StatusOK
		})
	}
}

// sees waits until the site shows a healthy link to its peer.
func (d *deployed) sees(t *testing.T, gateway int) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, d.id+" shows a healthy link to its peer", func() bool {
		top, err := d.api[gateway].Topology(t.Context())
		return err == nil && len(top.Links) == 1 && top.Links[0].Status == federation.Healthy
	})
}

// crosses creates an alert at one site and waits until the other one has it once.
func crosses(t *testing.T, from, to *deployed, gateway int, title string) federation.Alert {
	t.Helper()
	raised := raises(t, from, gateway, title)
	arrives(t, from, to, gateway, raised)
	return raised
}

// raises creates an alert.
func raises(t *testing.T, at *deployed, gateway int, title string) federation.Alert {
	t.Helper()
	raised, created, _, err := at.api[gateway].Raise(t.Context(),
		federation.NewAlert{Title: title, Severity: federation.Critical, Source: "test"})
	if err != nil || !created {
		t.Fatalf("%s: raising %q: %t, %v", at.id, title, created, err)
	}
	return raised
}

// arrives waits until an alert of one site is stored once at another.
func arrives(t *testing.T, from, to *deployed, gateway int, raised federation.Alert) {
	t.Helper()
	natstest.Within(t, sitetest.Timeout, raised.Title+" is at "+to.id, func() bool {
		page, err := to.api[gateway].Alerts(t.Context(), ask.AlertFilter{Source: "federation:" + from.id})
		return err == nil && len(slices.DeleteFunc(page.Items,
			func(a federation.Alert) bool { return a.Origin.AlertID != raised.ID })) == 1
	})
}

func TestSitesWorkAfterHalfOfProcessesAreKilled(t *testing.T) {
	needDeployed(t)
	dir, leafnodes := filepath.Join(t.TempDir(), "sites"), sitetest.FreeAddress(t)
	sitetest.Command(t, nil, sitetest.Program(t), "authority", "init", "--primary", "site-a", "--dir", dir, "--host", "127.0.0.1",
		"--listen", sitetest.FreeAddress(t), "--leafnode-listen", leafnodes, "--database-url", sitetest.Database(t))
	a := deploy(t, filepath.Join(dir, "site-a"), nats.HubFile)
	printed := sitetest.Command(t, nil, sitetest.Program(t), "authority", "enrol", "site-b", "--dir", dir, "--hub", leafnodes,
		"--listen", sitetest.FreeAddress(t), "--database-url", sitetest.Database(t))
	if want := "The NATS server site-a is up to date."; !strings.Contains(string(printed), want) {
		t.Errorf("authority enrol printed %q, want %q", printed, want)
	}
	b := deploy(t, filepath.Join(dir, "site-b"), nats.LeafFile)
	sites := []*deployed{a, b}
	for _, d := range sites {
		for replica := range d.workers {
			d.atWork(t, replica)
		}
		d.sees(t, 0)
	}
	noteCrosses(t, b, a, crosses(t, b, a, 0, "with two of each"))
	crosses(t, a, b, 1, "and back")
	for _, d := range sites {
		healthy(t, d)
		keysHoldEverywhere(t, d)
	}
	hasResult := addOwnFunction(t, b, filepath.Join(dir, "site-b"))
	hasResult(0, crosses(t, a, b, 0, "for an own function"))

	for _, d := range sites {
		for _, w := range d.workers[0] {
			w.Signal(t, syscall.SIGKILL)
		}
	}
	crosses(t, b, a, 1, "with one of each")
	hasResult(1, crosses(t, a, b, 1, "and back with one of each"))
	for _, d := range sites {
		d.sees(t, 1)
		d.atWork(t, 1)
	}

	stop(t, b.workers[1])
	natstest.Within(t, sitetest.Timeout, "site-a has received the shutdown announcement of site-b", func() bool {
		top, err := a.api[1].Topology(t.Context())
		return err == nil && len(top.Links) == 1 && top.Links[0].Cause == federation.PeerLeaving
	})
	stop(t, a.workers[1])
}

// addOwnFunction adds an own function to the site in dir, and starts a replica that has only its credentials. The returned
// function waits until a gateway shows the result for an alert of the peer.
func addOwnFunction(t *testing.T, d *deployed, dir string) func(gateway int, raised federation.Alert) {
	t.Helper()
	sitetest.Command(t, []string{"AURORAMESH_API_KEY=" + d.key.Secret, "AURORAMESH_DIR=" + dir}, sitetest.Program(t),
		"functions", "add", "owner", "--on", "alert", "--api-base", d.url[0])
	sitetest.Start(t, dir, "owner", []string{"PATH=" + os.Getenv("PATH")}, sitetest.Program(t), "functions", "run", "owner",
		"--creds", filepath.Join(dir, "functions", "owner.json"), "--", "echo", `{"fields":{"team":"finance"}}`)
	return func(gateway int, raised federation.Alert) {
		t.Helper()
		natstest.Within(t, sitetest.Timeout, raised.Title+" has a result", func() bool {
			page, err := d.api[gateway].Alerts(t.Context(), ask.AlertFilter{})
			return err == nil && slices.ContainsFunc(page.Items, func(a federation.Alert) bool {
				return a.Title == raised.Title && a.Fields["team"] == "finance"
			})
		})
	}
}

// noteCrosses writes a note about an alert and waits until the other site shows it, signed. Then it searches the first site
// from the other one.
func noteCrosses(t *testing.T, from, to *deployed, raised federation.Alert) {
	t.Helper()
	note := ask.TimelineInput{Kind: federation.EntryNote, Text: "checked"}
	if _, err := from.api[0].AppendTimeline(t.Context(), raised.ID, note); err != nil {
		t.Fatalf("%s: writing a note: %v", from.id, err)
	}
	page, err := to.api[0].Alerts(t.Context(), ask.AlertFilter{Source: "federation:" + from.id})
	if err != nil || len(page.Items) != 1 {
		t.Fatalf("%s has %d alerts of %s, %v, want 1", to.id, len(page.Items), from.id, err)
	}
	natstest.Within(t, sitetest.Timeout, "the note of "+from.id+" is at "+to.id, func() bool {
		timeline, err := to.api[0].Timeline(t.Context(), page.Items[0].ID)
		return err == nil && len(timeline.Items) == 1 && timeline.Items[0].SignatureVerified
	})
	found, err := to.api[0].Search(t.Context(), ask.SearchQuery{Value: "198.51.100.1", Site: from.id})
	if err != nil || len(found.Items) != 1 || found.Items[0].State != federation.SearchComplete {
		t.Errorf("%s searches %s: got %+v, %v", to.id, from.id, found.Items, err)
	}
}

// healthy waits until the doctor finds no problem at a site.
func healthy(t *testing.T, d *deployed) {
	t.Helper()
	var printed string
	natstest.Within(t, sitetest.Timeout, "the doctor finds no problem at "+d.id, func() bool {
		out, err := sitetest.Try(t, d.env, sitetest.Program(t), "doctor")
		printed = string(out)
		if err != nil {
			t.Logf("the doctor of %s: %v\n%s", d.id, err, printed)
		}
		return err == nil
	})
}

// keysHoldEverywhere creates a key at one gateway and revokes it at the other. Both changes must apply at all gateways
// and be in the audit log.
func keysHoldEverywhere(t *testing.T, d *deployed) {
	t.Helper()
	ctx := t.Context()
	made, err := d.api[0].CreateKey(ctx, access.NewKey{Name: "reader", Scopes: []access.Scope{access.AlertsRead}})
	if err != nil {
		t.Fatalf("%s: creating a key: %v", d.id, err)
	}
	var readers []*apiclient.Client
	for _, c := range d.api {
		readers = append(readers, client(t, strings.TrimPrefix(c.Base(), "http://"), made.Secret))
	}
	for i, r := range readers {
		if _, err := r.Alerts(ctx, ask.AlertFilter{}); err != nil {
			t.Errorf("%s: gateway %d rejects the key: %v", d.id, i, err)
		}
		if _, err := r.Keys(ctx, ask.Page{}); !fault.Is(err, fault.Forbidden) {
			t.Errorf("%s: gateway %d permits the key to list keys: %v", d.id, i, err)
		}
	}
	if _, err := d.api[1].RevokeKey(ctx, made.ID); err != nil {
		t.Fatalf("%s: revoking the key: %v", d.id, err)
	}
	for i, r := range readers {
		natstest.Within(t, sitetest.Timeout, fmt.Sprintf("%s: gateway %d rejects the key", d.id, i), func() bool {
			_, err := r.Alerts(ctx, ask.AlertFilter{})
			return fault.Is(err, fault.Unauthorized)
		})
	}
	log, err := d.api[0].Audit(ctx, ask.AuditFilter{})
	if err != nil {
		t.Fatalf("%s: reading the audit log: %v", d.id, err)
	}
	var actions []string
	for _, r := range log.Items {
		if strings.Contains(r.Action, "keys") {
			actions = append(actions, r.Action+" by "+r.Who)
		}
	}
	if want := []string{"DELETE /api/v1/access/keys/{id} by " + d.key.ID,
		"POST /api/v1/access/keys by " + d.key.ID}; !slices.Equal(actions, want) {
		t.Errorf("%s: the audit log contains %q, want %q", d.id, actions, want)
	}
	if v, err := d.api[1].VerifyAudit(ctx); err != nil || v.Broken != nil {
		t.Errorf("%s: the audit log is invalid: %+v, %v", d.id, v, err)
	}
}

// stop stops the processes of a site as a service manager does: the heartbeat, which is the last, after the others, so
// that it announces the shutdown to the peers.
func stop(t *testing.T, all []*sitetest.Process) {
	t.Helper()
	sitetest.Stop(t, all[:len(all)-1]...)
	sitetest.Stop(t, all[len(all)-1])
}
