package gateway_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/internal/demo/history"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/pagecount"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// growthWalk counts the pages that site-a reads. Its schedules and those of its peer run only when the walk says so.
type growthWalk struct {
	*auditWalk
	db    pagecount.Database
	costs map[string]cost
	young map[string]cost // of the short history; nil in its own walk
	pages *atomic.Int64   // requests that the pager has got
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// measureHistory returns the cost of each request and schedule at a site with a history of some days.
func measureHistory(t *testing.T, db pagecount.Database, days int, young map[string]cost) map[string]cost {
	pages := new(atomic.Int64)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/chat" {
			pages.Add(1)
		}
	}))
	defer receiver.Close()
	mesh := startWithHistory(t, db.DSN, receiver.URL, days)
	defer func() { must(t, mesh.Stop(context.Background())) }()
	st, err := store.Open(t.Context(), db.DSN)
	must(t, err)
	defer func() { must(t, st.Close()) }()
	s := &peopleSite{realSite: realSite{&site{url: mesh.Sites[0].API}, st}}
	w := growthWalk{newAuditWalk(t, s), db, map[string]cost{}, young, pages}
	w.measure = w.count
	schedules := []map[string]func(){w.pauseSchedules(mesh.Sites[0]), w.pauseSchedules(mesh.Sites[1])}
	w.followReleases = schedules[0][subject.TickConsumer("policy", ask.ReleaseTrigger)]
	w.openWork()
	w.alerts()
	w.cases()
	w.indicators()
	for _, ticks := range schedules {
		for _, name := range slices.Sorted(maps.Keys(ticks)) {
			ticks[name]()
		}
	}
	w.sharing()
	w.functions()
	w.reads()
	w.sites()
	w.erasures()
	w.access()
	return w.costs
}

func startWithHistory(t *testing.T, dsn, receiver string, days int) *demo.Demo {
	ctx, cancel := context.WithTimeout(t.Context(), 2*plaintest.Limit)
	defer cancel()
	dir := t.TempDir()
	targets := filepath.Join(dir, "notify.yaml")
	must(t, os.WriteFile(targets, []byte(history.Targets(receiver)), 0o600))
	auth := ""
	options := demo.Options{DataDir: dir, Log: slog.New(slog.DiscardHandler), Version: "0.0.1",
		Configure: func(i int, s *settings.Settings) {
			s.HTTPRate, s.DegradedSeconds, s.DownSeconds = 0, 1800, 3600
			if i == 0 {
				s.DatabaseURL, s.NotifyFile, s.HTTPAuth, s.PolicyPublisher = dsn, targets, cmp.Or(auth, s.HTTPAuth), s.SiteID
				s.HTTPProxies, s.RetentionAlertsDays, s.RetentionPeerDays, s.RetentionAuditDays = "127.0.0.1", 999, 999, 999
			}
		}}
	mesh, err := demo.Start(ctx, options)
	must(t, err)
	var sites [2]history.Site
	for i, s := range mesh.Sites {
		sites[i].ID = s.ID().ID
		sites[i].API, err = apiclient.New(s.API)
		must(t, err)
	}
	shift, err := history.Enter(ctx, sites[0], sites[1], 56)
	must(t, errors.Join(err, mesh.Stop(ctx)))
	for i, copies := range []int{days, 10} { // the peer needs only what reconciliation compares
		must(t, shift.Repeat(ctx, mesh.Sites[i].Settings.DatabaseURL, history.Past{Copies: copies, Interval: 24 * time.Hour}))
	}
	auth = "required"
	mesh, err = demo.Start(ctx, options)
	must(t, err)
	return mesh
}

const (
	// isIdle holds if the site has finished its work in the background.
	isIdle = `NOT EXISTS (SELECT 1 FROM erasures WHERE first_at IS NULL UNION ALL
		SELECT 1 FROM mutes WHERE next IS NOT NULL OR deleted_at IS NOT NULL UNION ALL
		SELECT 1 FROM peer_mutes WHERE next IS NOT NULL OR deleted_at IS NOT NULL UNION ALL
		SELECT 1 FROM log_offers JOIN log_peers USING (peer) WHERE position > sent UNION ALL
		SELECT 1 FROM log_peers WHERE gaps LIKE '%"tasks"%')`
	// knowsGate holds if the peer has read the site log with the present minimum severity.
	knowsGate = `EXISTS (SELECT 1 FROM log_peers WHERE gate LIKE
		'%"' || COALESCE((SELECT min_severity FROM sharing_gates WHERE min_severity <> ''), 'high') || '"%')`
)

// count adds the pages of an action and of the work that follows it.
func (w growthWalk) count(name string, do func()) {
	c := w.costOf(name, do)
	// Background work can fall into any measurement. It only adds pages, so the lowest number is the true one.
	young, isOld := w.young[name]
	for i := 0; i < 5 && isOld && strings.HasPrefix(name, "GET ") && growing[name] == "" && c.exceeds(young, name); i++ {
		c = w.costOf(name, do)
	}
	if c.pages >= w.costs[name].pages { // the walk sends some requests with several bodies
		w.costs[name] = c
	}
}

func (w growthWalk) costOf(name string, do func()) (c cost) {
	w.db.Read()
	do()
	most := 0
	plaintest.Within(w.t, plaintest.Limit, "the site is idle after "+name, func() bool {
		isDone := w.db.Holds(isIdle + " AND " + knowsGate)
		pages, statement := w.db.Read()
		if c.pages += pages; pages > most {
			most, c.statement = pages, statement
		}
		return isDone && pages == 0
	})
	return c
}

// pauseSchedules returns a function for each schedule of a site, which measures one tick. Its key is the consumer.
func (w growthWalk) pauseSchedules(s *demo.Site) map[string]func() {
	t, ctx := w.t, w.t.Context()
	ticks := map[string]func(){}
	nc, err := nats.Connect(s.NATS, nats.NoReconnect())
	must(t, err)
	t.Cleanup(nc.Close)
	js, err := jetstream.New(nc)
	must(t, err)
	schedules, err := js.Stream(ctx, subject.TickStream(s.ID().ID))
	must(t, err)
	all, err := stream.Consumers(ctx, schedules)
	must(t, err)
	for _, c := range all {
		await := func(ok func(*jetstream.ConsumerInfo) bool) {
			plaintest.Within(t, plaintest.Limit, "the tick of "+c.Name, func() bool {
				now, err := schedules.Consumer(ctx, c.Name)
				return err == nil && ok(now.CachedInfo())
			})
		}
		pause := func() {
			_, err := schedules.PauseConsumer(ctx, c.Name, time.Now().Add(time.Hour))
			must(t, err)
			await(func(i *jetstream.ConsumerInfo) bool { return i.NumAckPending == 0 })
		}
		pause()
		ticks[c.Name] = func() {
			w.count(fmt.Sprintf("schedule %s of %s", c.Name, s.ID().ID), func() {
				isPager, before := c.Name == subject.TickConsumer("notify", "send"), w.pages.Load()
				if isPager { // a changed file makes it due, and it outlasts the tick
					must(t, os.Chtimes(s.Settings.NotifyFile, time.Now(), time.Now()))
				}
				sent, err := js.Publish(ctx, c.Config.FilterSubject, []byte("extra"))
				must(t, err)
				_, err = schedules.ResumeConsumer(ctx, c.Name)
				must(t, err)
				await(func(i *jetstream.ConsumerInfo) bool {
					return i.Delivered.Stream >= sent.Sequence && (!isPager || w.pages.Load() > before)
				})
				pause()
			})
		}
	}
	if len(ticks) == 0 {
		t.Fatalf("%s has no schedules", s.ID().ID)
	}
	return ticks
}

// openWork checks that the views of open work have all of it.
func (w growthWalk) openWork() {
	for query, want := range map[string]int{
		"": history.Open, "+owner:me": history.Owned, "+owner:none": history.Open - history.Owned,
		"+origin:peers": history.Open / 2, "+severity:high": history.Open, "+title:ongoing": history.Open,
		"+received:<20d": history.Open / 2, "+source:ongoing-site-b": history.Open / 2, "+-is:retracted": history.Open,
		"+unexplained": history.Open, "+ioc:198.18.0.1": history.Open / 3, "+asset:ws-0*": history.Open / 3,
	} {
		w.step("GET /api/v1/alerts?query=status:needs_work"+query, "").is(w.t, 200, fmt.Sprintf(`"total":%d,`, want))
		w.step("GET /alerts?query=status:needs_work"+query, "").is(w.t, 200)
	}
	for _, by := range ask.GroupFields() {
		w.step("GET /api/v1/alerts/groups?query=status:needs_work&by="+by, "").is(w.t, 200)
	}
	for _, order := range []string{"newest", "seen", "rule"} {
		w.step("GET /alerts?sort="+order, "").is(w.t, 200)
	}
}

// routeValues fills the wildcards of the routes, and adds the parameters that they need.
var routeValues = strings.NewReplacer(
	"{$}", "", "alerts/{id}", "alerts/$A", "cases/{id}", "cases/$C", "erasures/{id}", "erasures/$ERASURE",
	"sites/{id}", "sites/site-b", "links/{id}", "links/link-site-a-site-b", "collections/{id}", "collections/$T",
	"calls/{id}", "calls/$CALL", "{object}", "$OBJECT", "{sha256}", "$FILE", "{path}", "policy.yaml", "{name}", "lookup",
	"{peer}/{direction}", "site-b/outbound", "{form}", "close", "{id}", "7", "{run}", "1k3",
)

var routeParameters = map[string]string{
	"GET /api/v1/alerts/groups": "?by=title", "GET /api/v1/search": "?value=198.18.0.1", "GET /search": "?value=198.18.0.1",
	"GET /api/v1/indicators/values": "?type=domain", "GET /erasures/new": "?target=alert&id=$A", "GET /cases/new": "?id=$A",
	"GET /alerts/matching": "?query=status:needs_work&status=resolved", "GET /mutes/new": "?alert=$A",
	"GET /api/v1/reports/shift": "?from=$SHIFT&to=$UNTIL",
	"GET /api/v1/events":        "?kind=none", // the stream would not end, and comes from NATS
}

// withoutObject are the routes for which the site has nothing to show.
var withoutObject = []string{
	"GET /api/v1/events", "GET /api/v1/deadletters/7", "GET /drills/1k3", "GET /sign-in/link",
}

// reads calls each route that changes nothing.
func (w growthWalk) reads() {
	type identified struct{ ID string }
	w.step("PUT /api/v1/functions/lookup", `{"on":["demand"],"from":"site-a"}`)
	w.ids["CALL"] = decode[identified](w.t, w.step("POST /api/v1/functions/lookup/calls", `{"alert_id":"$A"}`)).ID
	w.ids["ERASURE"] = decode[identified](w.t, w.step("POST /api/v1/erasures", `{"target":"entry","id":"$NOTE","reason":"a test"}`)).ID
	w.ids["OBJECT"] = decode[struct{ Objects []identified }](w.t, w.step("GET /taxii2/mesh/collections/$T/manifest/", "")).Objects[0].ID
	w.ids["SHIFT"] = time.Now().UTC().Add(-8 * time.Hour).Format(time.RFC3339)
	read := func(request, body string) {
		if r := w.step(request, body); r.status >= 400 && !slices.Contains(withoutObject, strings.Split(request, "?")[0]) {
			w.t.Errorf("%s: %d %.200s", request, r.status, r.body)
		}
	}
	for _, route := range gateway.Patterns() {
		if _, isDone := w.costs[route]; !isDone && strings.HasPrefix(route, "GET ") {
			read(routeValues.Replace(route)+routeParameters[route], "")
		}
	}
	read("OPTIONS /services/collector/event/1.0", "")
	read("POST /person", "name=chief")
	read("POST /search", "value=198.18.0.1")
	read("POST /policy/try", "--part\r\nContent-Disposition: form-data; name=file; filename=policy.yaml\r\n\r\nname: three\r\n--part--\r\n")
	read("POST /api/v1/policy/try", `{"files":[{"path":"policy.yaml","sha256":"$ONE","size":10}]}`)
	read("POST /api/v1/sharing/preview", `{"title":"scan","severity":"low","source":"ids"}`)
	read("POST /api/v1/sharing/gates/site-b/outbound/preview", `{"min_severity":"low"}`)
}
