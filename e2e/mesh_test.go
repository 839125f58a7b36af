// Package e2e_test tests what happens between real sites, which package meshtest creates with init, invite and join.
// The tests use their API over HTTP, run the command as a process, and interrupt the lines between the sites.
//
// To show that something does not happen, a test does not wait for some time. It sends a marker on the same route: when
// the marker arrives, everything that was sent before has arrived too.
package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// mesh contains the sites of a test and a client for the API of each.
type mesh struct {
	*meshtest.Mesh
	api []*apiclient.Client
}

// quick makes a site send a heartbeat each second. Heartbeats never count as late, because a busy machine could delay
// them. So the status of a link depends only on its echoes. Reconciliation is off, because it would repair what a test
// breaks and send alerts again that a test counts.
var quick = []string{
	"FEDERATION_HEARTBEAT_INTERVAL_SECONDS=1", "FEDERATION_DEGRADED_AFTER_SECONDS=600",
	"FEDERATION_DOWN_AFTER_SECONDS=1200", "FEDERATION_RECONCILE_INTERVAL_SECONDS=3600",
}

// onlyAt returns a function for [meshtest.Options.Prepare] that gives further settings to one site.
func onlyAt(site int, settings ...string) func(int, *meshtest.Site) {
	return func(i int, s *meshtest.Site) {
		if i == site {
			s.Env = append(s.Env, settings...)
		}
	}
}

// newMesh returns a mesh that does not run yet. Its settings are added to [quick].
func newMesh(t *testing.T, o meshtest.Options) *meshtest.Mesh {
	o.Settings = slices.Concat(quick, o.Settings)
	return meshtest.New(t, o)
}

// start runs a [newMesh] until the test ends.
func start(t *testing.T, o meshtest.Options) mesh {
	t.Helper()
	return startSites(t, newMesh(t, o))
}

// startSites runs the sites of a mesh until the test ends.
func startSites(t *testing.T, sites *meshtest.Mesh) mesh {
	t.Helper()
	sites.Start(t)
	m := mesh{Mesh: sites}
	for _, s := range m.Sites {
		m.api = append(m.api, client(t, s.API))
	}
	m.awaitPublisher(t)
	return m
}

// phase starts the sites of a mesh, runs f and stops them. It ends the test if f fails.
func phase(t *testing.T, name string, sites *meshtest.Mesh, f func(*testing.T, mesh)) {
	t.Helper()
	if !t.Run(name, func(t *testing.T) { f(t, startSites(t, sites)) }) {
		t.FailNow()
	}
}

// awaitPublisher waits until each site has read the log of its policy publisher, because it holds its alerts before.
func (m mesh) awaitPublisher(t *testing.T) {
	t.Helper()
	for i, s := range m.Sites {
		if s.Settings().PolicyPublisher == "" {
			continue
		}
		st := m.database(t, i)
		natstest.Eventually(t, string(s.ID)+" has read the log of its publisher", func() bool {
			return !federation.HoldPolicy.In(must(st.Holds(t.Context()))(t))
		})
	}
}

// identity returns the identity with which site i shares alerts.
func (m mesh) identity(i int) federation.Identity {
	return m.Sites[i].Settings().Identity(meshtest.Version)
}

func client(t *testing.T, base string, opts ...apiclient.Option) *apiclient.Client {
	t.Helper()
	c, err := apiclient.New(base, opts...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// key returns the signing key of site i.
func (m mesh) key(t *testing.T, i int) *identity.Identity {
	t.Helper()
	key, err := identity.Open(m.Sites[i].Settings().IdentityDir)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// readers contains the connections of [mesh.reader] by site.
var readers sync.Map

// reader returns a shared connection to site i that only reads, because tests read often.
func (m mesh) reader(t *testing.T, i int) *function.Bus {
	t.Helper()
	s := m.Sites[i]
	if bus, ok := readers.Load(s); ok {
		return bus.(*function.Bus)
	}
	bus := s.Bus(t, s.ID, "reader")
	readers.Store(s, bus)
	t.Cleanup(func() { readers.Delete(s) })
	return bus
}

// speaker returns a connection to site i that signs messages with the key of the site.
func (m mesh) speaker(t *testing.T, i int) *function.Bus {
	t.Helper()
	bus := m.Sites[i].Bus(t, m.Sites[i].ID, "speaker")
	bus.SetKeys(m.key(t, i), nil)
	return bus
}

// askWithinLimit sends one request, and waits as long as for any other condition. On a busy machine, an answer can take
// longer than [function.DefaultAskTimeout].
func askWithinLimit[Req, Res any](t *testing.T, bus *function.Bus, site federation.SiteID, e ask.Endpoint[Req, Res],
	q Req) (Res, error) {
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	return function.Ask(ctx, bus, site, e, q)
}

// alert returns an alert with a title and a severity.
func alert(title string, s federation.Severity) federation.NewAlert {
	return federation.NewAlert{
		Title: title, Severity: s, Source: "test",
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: "192.0.2.7"}}},
	}
}

// raise creates an alert at site i.
func (m mesh) raise(t *testing.T, i int, n federation.NewAlert) federation.Alert {
	t.Helper()
	a, _, _, err := m.api[i].Raise(t.Context(), n)
	if err != nil {
		t.Fatalf("raising at site %d: %v", i, err)
	}
	return a
}

// every returns all alerts of a source at a site.
func every(t *testing.T, c *apiclient.Client, source string) []federation.Alert {
	t.Helper()
	all, err := apiclient.All(t.Context(), func(ctx context.Context, p ask.Page) (ask.List[federation.Alert], error) {
		return c.Alerts(ctx, ask.AlertFilter{Page: p, Source: source})
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.Items
}

// total returns the number of alerts of a source at a site. An empty source means all.
func total(t *testing.T, c *apiclient.Client, source string) int {
	t.Helper()
	page, err := c.Alerts(t.Context(), ask.AlertFilter{Page: ask.Page{Limit: 1}, Source: source})
	if err != nil {
		t.Fatal(err)
	}
	return page.Total
}

func (m mesh) total(t *testing.T, i int, source string) int {
	t.Helper()
	return total(t, m.api[i], source)
}

// titled returns the alerts at site i with a title.
func (m mesh) titled(t *testing.T, i int, title string) []federation.Alert {
	t.Helper()
	var found []federation.Alert
	for _, a := range every(t, m.api[i], "") {
		if a.Title == title {
			found = append(found, a)
		}
	}
	return found
}

// arrives waits until an alert with a title is at site i, and returns all alerts with this title.
func (m mesh) arrives(t *testing.T, i int, title string) []federation.Alert {
	t.Helper()
	var rows []federation.Alert
	natstest.Eventually(t, fmt.Sprintf("%q is at site %d", title, i), func() bool {
		rows = m.titled(t, i, title)
		return len(rows) > 0
	})
	return rows
}

// published waits until site i has published an alert. The outbox is ordered, so all earlier alerts are published too.
func (m mesh) published(t *testing.T, i int, a federation.Alert) {
	t.Helper()
	site := m.Sites[i].ID
	bus := m.reader(t, i)
	natstest.Eventually(t, fmt.Sprintf("%s has published %q", site, a.Title), func() bool {
		events, err := bus.JetStream().Stream(t.Context(), subject.EventStream(site))
		if err != nil {
			return false
		}
		last, err := events.GetLastMsgForSubject(t.Context(), subject.Event(site, federation.AlertStored))
		if err != nil {
			return false
		}
		var e federation.Event
		if err := json.Unmarshal(last.Data, &e); err != nil {
			t.Fatal(err)
		}
		return e.Alert != nil && e.Alert.ID == a.ID
	})
}

// shared returns the number of messages in the stream for the peers of site i.
func (m mesh) shared(t *testing.T, i int) int {
	t.Helper()
	return messages(t, m.reader(t, i), subject.AlertStream(m.Sites[i].ID))
}

func messages(t *testing.T, bus *function.Bus, stream string) int {
	t.Helper()
	s, err := bus.JetStream().Stream(t.Context(), stream)
	if err != nil {
		t.Fatal(err)
	}
	return int(s.CachedInfo().State.Msgs)
}

func (m mesh) topology(t *testing.T, i int) federation.Topology {
	t.Helper()
	top, err := m.api[i].Topology(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return top
}

// link returns the status of a link at site i, or an empty string if the site does not know the link.
func (m mesh) link(t *testing.T, i int, id string) federation.LinkStatus {
	t.Helper()
	for _, l := range m.topology(t, i).Links {
		if l.ID == id {
			return l.Status
		}
	}
	return ""
}

// status returns the status of a site at site i, or an empty string if site i does not know the site.
func (m mesh) status(t *testing.T, i int, id federation.SiteID) federation.SiteStatus {
	t.Helper()
	for _, s := range m.topology(t, i).Sites {
		if s.ID == id {
			return s.Status
		}
	}
	return ""
}

func get(t *testing.T, url string) (status int, body string) {
	t.Helper()
	resp, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(data)
}

// metrics returns the metrics of a gateway.
func metrics(t *testing.T, api string) string {
	t.Helper()
	_, body := get(t, api+"/metrics")
	return body
}
