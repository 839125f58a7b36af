package e2e_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// own is an own function at one site, and the events that it has got.
type own struct {
	mesh
	site   int
	name   string
	mu     sync.Mutex
	events []federation.FunctionEvent
}

// database opens the database of site i until the test ends.
func (m mesh) database(t *testing.T, i int) *store.Store {
	t.Helper()
	s := must(store.Open(t.Context(), m.Sites[i].Settings().DatabaseURL))(t)
	t.Cleanup(func() { closeOrFail(t, s) })
	return s
}

func on(name string, triggers ...federation.FunctionTrigger) federation.OwnFunction {
	return federation.OwnFunction{Name: name, On: triggers}
}

func (m mesh) addFunction(t *testing.T, i int, f federation.OwnFunction) *own {
	t.Helper()
	must(m.api[i].SaveFunction(t.Context(), f))(t)
	return &own{mesh: m, site: i, name: f.Name}
}

// serve starts a replica that is a plain subscriber. If answer returns nil, it does not answer.
func (f *own) serve(t *testing.T, answer func(federation.FunctionEvent) *natsgo.Msg) *own {
	t.Helper()
	id := f.Sites[f.site].ID
	conn := f.Sites[f.site].Bus(t, id, f.name).Conn()
	must(conn.Subscribe(subject.Function(id, "fn", f.name), func(request *natsgo.Msg) {
		var e federation.FunctionEvent
		err := json.Unmarshal(request.Data, &e)
		f.mu.Lock()
		f.events = append(f.events, e)
		f.mu.Unlock()
		if reply := answer(e); reply != nil && err == nil {
			err = request.RespondMsg(reply)
		}
		if err != nil && !conn.IsClosed() {
			t.Error(err)
		}
	}))(t)
	must(0, conn.Flush())(t)
	return f
}

func always(result string) func(federation.FunctionEvent) *natsgo.Msg {
	return func(federation.FunctionEvent) *natsgo.Msg { return &natsgo.Msg{Data: []byte(result)} }
}

func (f *own) got() []federation.FunctionEvent {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.events)
}

// titles returns the sorted titles of the alerts that the function has got.
func (f *own) titles() string {
	var all []string
	for _, e := range f.got() {
		all = append(all, e.Alert.Title)
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// until returns the state of the function as soon as it meets a condition.
func (f *own) until(t *testing.T, what string, holds func(federation.FunctionStatus) bool) (s federation.FunctionStatus) {
	t.Helper()
	natstest.Eventually(t, f.name+" "+what, func() bool {
		all := must(f.api[f.site].Functions(t.Context()))(t).Items
		s = all[slices.IndexFunc(all, func(s federation.FunctionStatus) bool { return s.Name == f.name })]
		return holds(s)
	})
	return s
}

func (f *own) hasMade(t *testing.T, calls int64) federation.FunctionStatus {
	t.Helper()
	return f.until(t, fmt.Sprint("has made ", calls, " calls"), func(s federation.FunctionStatus) bool {
		return s.Calls >= calls && s.Waiting == 0
	})
}

// call calls the function on demand and waits for the end.
func (f *own) call(t *testing.T, alertID, ioc string) federation.FunctionCall {
	t.Helper()
	api := f.api[f.site]
	c := must(api.CallFunction(t.Context(), ask.FunctionTarget{Name: f.name, AlertID: alertID, IOC: ioc}))(t)
	natstest.Eventually(t, "the call has ended", func() bool {
		c = must(api.FunctionCall(t.Context(), f.name, c.ID))(t)
		return c.State != federation.CallWaiting
	})
	return c
}

func TestOwnFunctionGetsEachAlertThatItSelectsAndMaySee(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{})
	before := m.raise(t, 0, alert("before", federation.High))
	definition := on("owner", federation.OnAlert)
	definition.Query = "severity:>=medium"
	f := m.addFunction(t, 0, definition)
	red := alert("red", federation.High)
	red.TLP = federation.TLPRed
	single, later := m.raise(t, 0, alert("single", federation.High)), m.raise(t, 0, alert("red later", federation.High))
	must(m.api[0].RaiseRecords(t.Context(), []federation.NewAlert{
		alert("batch 1", federation.High), alert("low", federation.Low), red, alert("batch 2", federation.Medium),
	}))(t)
	must(m.api[1].RaiseRecords(t.Context(), []federation.NewAlert{alert("peer 1", federation.High), alert("peer 2", federation.High)}))(t)
	waiting := f.until(t, "has waiting events", func(s federation.FunctionStatus) bool {
		return s.Waiting+s.Withheld == 7 && s.UnreachableSince != nil
	})
	if waiting.State != federation.FunctionNoReplica || waiting.Calls != 0 {
		t.Errorf("without a replica, the state is %+v", waiting)
	}
	m.change(t, 0, later.ID, federation.AlertPatch{TLP: federation.TLPRed})
	f.serve(t, always(`{"fields":{"team":"finance"}}`))
	if s := f.hasMade(t, 5); s.Withheld != 2 || s.State != federation.FunctionOK {
		t.Errorf("the state is %+v", s)
	}
	if got := f.titles(); got != "batch 1, batch 2, peer 1, peer 2, single" {
		t.Errorf("the function has got %s", got)
	}
	if slices.ContainsFunc(f.got(), func(e federation.FunctionEvent) bool { return e.Attempt != 1 }) {
		t.Error("waiting has used up an attempt")
	}
	for _, id := range []string{single.ID, m.titled(t, 0, "peer 1")[0].ID} {
		if r := must(m.api[0].AlertResults(t.Context(), id))(t).Items; len(r) != 1 || r[0].Fields["team"] != "finance" {
			t.Errorf("the results are %+v", r)
		}
	}

	if done := must(m.api[0].ReplayFunction(t.Context(), ask.FunctionReplay{Name: f.name, Query: "title:before,low"}))(t); done.Queued != 1 {
		t.Errorf("the replay has queued %d alerts, want the one that the query of the function selects", done.Queued)
	}
	if f.hasMade(t, 6); f.got()[5].Alert.ID != before.ID || !f.got()[5].Replay {
		t.Errorf("the replay has sent %+v", f.got()[5])
	}
}

func TestFailingOwnFunctionsGetDeadLettersAndHarmNothing(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 1})
	isRepaired := false
	var mu sync.Mutex
	cases := map[string]struct {
		answer   func(federation.FunctionEvent) *natsgo.Msg
		reason   string
		attempts int
	}{
		"hangs":   {func(federation.FunctionEvent) *natsgo.Msg { return nil }, "time limit of 1s", 2},
		"garbage": {always("<html>"), "one JSON object", 1},
		"large":   {always(strings.Repeat("x", 600_000)), "600000 bytes", 1},
		"greedy":  {always(`{"status":"resolved"}`), "--allow triage", 1},
		"crashes": {func(federation.FunctionEvent) *natsgo.Msg {
			mu.Lock()
			defer mu.Unlock()
			if isRepaired {
				return &natsgo.Msg{}
			}
			return &natsgo.Msg{Header: natsgo.Header{micro.ErrorHeader: {"exit status 1"}, micro.ErrorCodeHeader: {"500"}}}
		}, "exit status 1", 2},
	}
	all := map[string]*own{}
	for name, c := range cases {
		f := on(name, federation.OnAlert)
		if f.Attempts = 2; name == "hangs" {
			f.TimeoutSeconds = 1
		}
		all[name] = m.addFunction(t, 0, f).serve(t, c.answer)
	}
	blocked := on("blocked", federation.OnAlert)
	blocked.TimeoutSeconds = 600
	m.addFunction(t, 0, blocked).serve(t, cases["hangs"].answer)
	good := m.addFunction(t, 0, on("good", federation.OnAlert)).serve(t, always(""))
	m.raise(t, 0, alert("first", federation.High))
	good.hasMade(t, 1)
	for name, c := range cases {
		s := all[name].until(t, "has a dead letter", func(s federation.FunctionStatus) bool { return s.DeadLetters == 1 })
		// A call can reach its time limit before the replica has seen it.
		natstest.Eventually(t, name+" has got each attempt", func() bool { return len(all[name].got()) >= c.attempts })
		got := all[name].got()
		if s.State != federation.FunctionFailing || !strings.Contains(s.Problem, c.reason) || len(got) != c.attempts ||
			got[0].ID != got[c.attempts-1].ID || got[c.attempts-1].Attempt != c.attempts {
			t.Errorf("%s: after %d calls, the state is %+v", name, len(got), s)
		}
	}
	natstest.Eventually(t, "all components work, and the functions are problems", func() bool {
		_, body := get(t, m.Sites[0].API+"/health")
		return strings.Count(body, `"status":"ok"`) == strings.Count(body, `"part":`) &&
			strings.Contains(body, `"kind":"own_function","subject":"crashes"`)
	})
	letters := must(m.api[0].DeadLetters(t.Context(), ask.Page{}))(t).Items
	i := slices.IndexFunc(letters, func(l ask.DeadLetter) bool { return strings.HasPrefix(l.Reason, "crashes: exit status 1") })
	if len(letters) != len(cases) || i < 0 {
		t.Fatalf("the dead letters are %+v", letters)
	}
	mu.Lock()
	isRepaired = true
	mu.Unlock()
	command(t, "deadletters", "retry", fmt.Sprint(letters[i].ID), "--api-base", m.Sites[0].API)
	if s := all["crashes"].hasMade(t, 3); s.State != federation.FunctionOK {
		t.Errorf("after the retry, the state is %+v", s)
	}
}

func TestOwnFunctionKeepsDecisionsOfPeopleAndStartsNoFunction(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	onEachDatabase(t, nil, func(t *testing.T, in *installation) {
		in.Options.Sites = 2
		m := startSites(t, in.Mesh)
		definition := on("triage", federation.OnDemand)
		definition.Allow, definition.MaxTLP = []federation.FunctionRight{federation.MayTriage, federation.MayRaise}, federation.TLPRed
		f := m.addFunction(t, 0, definition)
		if c := f.call(t, "", ""); c.State != federation.CallFailed || !strings.Contains(c.Error, "no replica") {
			t.Errorf("without a replica, the call is %+v", c)
		}
		f.serve(t, func(e federation.FunctionEvent) *natsgo.Msg {
			return &natsgo.Msg{Data: fmt.Appendf(nil, `{"severity":"critical","status":"triaged","owner":"night shift",
				"note":"for this site","alerts":[{"title":"from %s","severity":"high","tlp":"clear"}]}`, e.Alert.Title)}
		})
		red := alert("red", federation.High)
		red.TLP = federation.TLPRed
		fresh, decided := m.raise(t, 0, alert("fresh", federation.High)), m.raise(t, 0, red)
		m.change(t, 0, decided.ID, federation.AlertPatch{Severity: federation.Low, Status: federation.Investigating})
		must(m.api[0].AppendTimeline(t.Context(), decided.ID, ask.TimelineInput{Kind: federation.EntryOwner, Owner: new("analyst")}))(t)
		atPeer := m.arrives(t, 1, "fresh")[0]
		watchers := []*own{
			m.addFunction(t, 0, on("watch", federation.OnAlert, federation.OnAlertChanged)).serve(t, always("")),
			m.addFunction(t, 1, on("watch", federation.OnAlert)).serve(t, always("")),
		}

		if c := f.call(t, fresh.ID, ""); c.State != federation.CallSucceeded || len(c.Skipped) != 0 {
			t.Errorf("the call is %+v", c)
		}
		if c := f.call(t, decided.ID, ""); c.State != federation.CallSucceeded || len(c.Skipped) != 3 {
			t.Errorf("the call for the decided alert is %+v", c)
		}
		for id, want := range map[string]string{fresh.ID: "critical triaged night shift", decided.ID: "low investigating analyst"} {
			a := must(m.api[0].Alert(t.Context(), id))(t)
			if got := fmt.Sprint(a.Severity, " ", a.Status, " ", a.Owners[0].Person); got != want {
				t.Errorf("%s is %s, want %s", a.Title, got, want)
			}
		}
		if raised := m.titled(t, 0, "from red"); len(raised) != 1 || raised[0].TLP != federation.TLPRed {
			t.Errorf("the result for a red alert has raised %+v", raised)
		}
		if raised := m.titled(t, 0, "from fresh"); len(raised) != 1 || raised[0].TLP != federation.TLPAmberStrict {
			t.Errorf("without the right to share, the result has raised %+v", raised)
		}
		m.note(t, 0, fresh.ID, "marker")
		natstest.Eventually(t, "the peer has the new severity and the note of the person", func() bool {
			entries := string(must(json.Marshal(must(m.api[1].Timeline(t.Context(), atPeer.ID))(t)))(t))
			if strings.Contains(entries, "for this site") {
				t.Fatal("the note has left the site")
			}
			return strings.Contains(entries, "marker") && m.titled(t, 1, "fresh")[0].Severity == federation.Critical
		})
		m.change(t, 0, m.raise(t, 0, alert("marker", federation.High)).ID, federation.AlertPatch{Status: federation.Triaged})
		for i, want := range []string{"marker, marker", "marker"} {
			natstest.Eventually(t, "the marker arrives", func() bool { return strings.HasSuffix(watchers[i].titles(), want) })
			if watchers[i].hasMade(t, 1); watchers[i].titles() != want {
				t.Errorf("the function at site %d has got %s", i, watchers[i].titles())
			}
		}
		m.change(t, 0, fresh.ID, federation.AlertPatch{Status: federation.Triaged})
		entries := must(m.api[0].Timeline(t.Context(), fresh.ID))(t).Items
		if last := entries[len(entries)-1]; last.Kind != federation.EntryStatus || last.IsByFunction() {
			t.Errorf("after a person has confirmed the status of the function, the last entry is %+v", last)
		}
		if !slices.ContainsFunc(must(m.database(t, 0).Audit(t.Context(), 0, 100))(t), func(r access.Record) bool {
			return r.Name == "function:triage" && r.Target == "/api/v1/alerts/"+fresh.ID
		}) {
			t.Error("no audit record names the function")
		}
	})
}

func TestAlertOfOwnFunctionDoesNotPassGateOfItsCause(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 3})
	m.awaitPeers(t)
	escalate := func(i int) *own {
		definition := on("escalate", federation.OnDemand)
		definition.Allow = []federation.FunctionRight{federation.MayRaise, federation.MayShare}
		return m.addFunction(t, i, definition).serve(t, func(e federation.FunctionEvent) *natsgo.Msg {
			return &natsgo.Msg{Data: fmt.Appendf(nil, `{"alerts":[{"title":"%s at %s","severity":"critical"}]}`, e.Alert.Title, e.Site)}
		})
	}
	atOrigin, atPeer := escalate(0), escalate(1)
	watcher := m.addFunction(t, 1, on("watch", federation.OnAlert)).serve(t, always(""))
	raise := func(title string, excluded ...string) {
		m.setGate(t, 0, "site-c", federation.Outbound, federation.GateSetting{ExceptSources: excluded})
		n := alert(title, federation.High)
		n.Source = "payroll"
		atOrigin.call(t, m.raise(t, 0, n).ID, "")
	}
	raise("salaries", "payroll")
	atPeer.call(t, m.arrives(t, 1, "salaries")[0].ID, "")
	for i, title := range []string{"salaries at site-a", "salaries at site-b"} {
		if raised := m.titled(t, i, title); len(raised) != 1 || raised[0].TLP != federation.TLPAmberStrict {
			t.Errorf("%s: got %+v, want the label amber+strict", title, raised)
		}
	}
	raise("bonuses", "payroll", "function:escalate")
	m.arrives(t, 1, "bonuses at site-a")
	m.raise(t, 0, alert("marker", federation.Critical))
	m.arrives(t, 2, "marker")
	if got := m.titles(t, 2, "federation:site-a"); !slices.Equal(got, []string{"marker"}) {
		t.Errorf("site-c has %q", got)
	}
	natstest.Eventually(t, "the marker starts a function", func() bool { return strings.Contains(watcher.titles(), "marker") })
	if got := watcher.titles(); strings.Contains(got, " at ") {
		t.Errorf("the alerts of a function have started another one: %s", got)
	}
}

func TestOwnFunctionGetsNoWaitingSightingThatHasBecomeRestricted(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 1})
	f := m.addFunction(t, 0, on("block", federation.OnSighting))
	n := alert("beacon", federation.High)
	n.AffectedAssets = []string{"198.51.100.7"}
	a := m.raise(t, 0, n)
	must(m.api[0].AddIndicators(t.Context(),
		ask.NewIndicators{Reason: "advisory", Items: []ask.IndicatorInput{{Value: "198.51.100.7"}}}))(t)
	f.until(t, "has a waiting call", func(s federation.FunctionStatus) bool { return s.Waiting == 1 })
	m.change(t, 0, a.ID, federation.AlertPatch{TLP: federation.TLPRed})
	f.serve(t, always("")).until(t, "has no waiting call", func(s federation.FunctionStatus) bool { return s.Waiting == 0 })
	if got := f.got(); len(got) != 0 {
		t.Errorf("the function has got %+v", got[0].Sighting)
	}
}

func TestSchedulesSightingsCasesAndLinksStartOwnFunctions(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{})
	m.bothSee(t, federation.Healthy, "")
	f := m.addFunction(t, 0, on("all", federation.OnAlert, federation.OnAlertChanged, federation.OnSighting, federation.OnCase,
		federation.OnLink)).serve(t, always(""))
	poller := federation.OwnFunction{Name: "poller", EverySeconds: 1, Allow: []federation.FunctionRight{federation.MayRaise}}
	m.addFunction(t, 0, poller).serve(t, func(e federation.FunctionEvent) *natsgo.Msg {
		if e.Cursor == "xx" {
			return &natsgo.Msg{}
		}
		return &natsgo.Msg{Data: fmt.Appendf(nil,
			`{"cursor":"%[1]sx","alerts":[{"title":"page %[1]sx","severity":"high","iocs":["198.51.100.7"]}]}`, e.Cursor)}
	})
	second := m.arrives(t, 1, "page xx")[0]
	if first := m.titled(t, 0, "page x"); len(first) != 1 || first[0].Occurrences != 1 || second.Sensor() != "poller" {
		t.Errorf("the schedule has raised %+v and %+v", first, second)
	}
	command(t, "indicators", "add", "198.51.100.7", "--reason", "test", "--api-base", m.Sites[0].API)
	atPeer := m.raise(t, 1, alert("at the peer", federation.High))
	copied := m.arrives(t, 0, atPeer.Title)[0]
	m.change(t, 1, atPeer.ID, federation.AlertPatch{Severity: federation.Critical})
	m.openCase(t, 0, ask.NewCase{Title: "Case", Alerts: []string{copied.ID}})
	gets := func(kind federation.FunctionEventType, holds func(federation.FunctionEvent) bool) {
		t.Helper()
		natstest.Eventually(t, "the function gets "+string(kind), func() bool {
			return slices.ContainsFunc(f.got(), func(e federation.FunctionEvent) bool { return e.Type == kind && holds(e) })
		})
	}
	gets(federation.EventAlertCreated, func(e federation.FunctionEvent) bool { return e.Alert.Title == "page x" })
	gets(federation.EventAlertChanged, func(e federation.FunctionEvent) bool { return e.Alert.ID == copied.ID })
	gets(federation.EventSighting, func(e federation.FunctionEvent) bool { return e.Sighting.Value == "198.51.100.7" })
	gets(federation.EventCase, func(e federation.FunctionEvent) bool { return e.Case.Title == "Case" && e.Case.Alerts[0].Copy == nil })
	m.Sites[1].Line.Set(linkproxy.Cut)
	gets(federation.EventLink, func(e federation.FunctionEvent) bool { return e.Link.To != string(federation.Healthy) })
}

func TestErasureAndRemovalOfOwnFunctionSurviveRestore(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	reasons := func(t *testing.T, m mesh) (all string) {
		for _, l := range must(m.api[0].DeadLetters(t.Context(), ask.Page{}))(t).Items {
			all += l.Reason
		}
		return all
	}
	onEachDatabase(t, nil, func(t *testing.T, in *installation) {
		in.Options.Sites = 1
		var id string
		phase(t, "quote", in.Mesh, func(t *testing.T, m mesh) {
			quote := m.addFunction(t, 0, on("quote", federation.OnAlert, federation.OnDemand)).
				serve(t, always(`{"fields":{"secret":"`+password+`"},"report":"`+password+`"}`))
			broken := m.addFunction(t, 0, on("broken", federation.OnAlert)).serve(t, always(password))
			id = m.raise(t, 0, alert("Login", federation.High)).ID
			if c := quote.call(t, id, "192.0.2.7"); c.Result == nil || c.Result.Report != password {
				t.Errorf("the call is %+v", c)
			}
			quote.hasMade(t, 2)
			broken.hasMade(t, 1)
			if tables := m.tablesWith(t, 0, password); len(tables) != 3 || !strings.Contains(reasons(t, m), password) {
				t.Fatalf("the password is only in %v", tables)
			}
		})
		backup := in.backUp(t, 0)
		isGone := func(t *testing.T, m mesh) {
			natstest.Eventually(t, "the password is erased", func() bool {
				return len(m.tablesWith(t, 0, password))+len(m.streamsWith(t, 0, password))+len(reasons(t, m)) == 0
			})
			if _, err := m.api[0].Function(t.Context(), "quote"); !fault.Is(err, fault.NotFound) {
				t.Errorf("reading the removed function: %v", err)
			}
		}
		phase(t, "erase and remove", in.Mesh, func(t *testing.T, m mesh) {
			must(0, m.api[0].RemoveFunction(t.Context(), "quote"))(t)
			must(m.api[0].Erase(t.Context(), ask.NewErasure{Target: federation.EraseRawLog, ID: id, Reason: "a secret"}))(t)
			isGone(t, m)
			database := m.database(t, 0)
			natstest.Eventually(t, "JetStream has the restrictions", func() bool {
				return len(must(database.Uncopied(t.Context(), 1))(t)) == 0
			})
		})
		in.databases[0] = backup
		phase(t, "restore", in.Mesh, isGone)
	})
}

func TestRateOfOwnFunctionHoldsWithTwoReplicasOfInvoke(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 1})
	m.Sites[0].StartFunctions("invoke")
	definition := on("limited", federation.OnAlert)
	definition.PerMinute = 6 // the pause is longer than the usual claim of a replica
	times := make(chan time.Time, 2)
	m.addFunction(t, 0, definition).serve(t, func(federation.FunctionEvent) *natsgo.Msg {
		times <- time.Now()
		return &natsgo.Msg{}
	})
	before := time.Now()
	must(m.api[0].RaiseRecords(t.Context(), []federation.NewAlert{alert("1", federation.High), alert("2", federation.High)}))(t)
	natstest.Eventually(t, "both calls are made", func() bool { return len(times) == 2 })
	<-times
	if took := (<-times).Sub(before); took < 10*time.Second {
		t.Errorf("the second call came after %s, want at least 10s", took)
	}
}
