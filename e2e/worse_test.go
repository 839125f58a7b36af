package e2e_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	natsgo "github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// closingWay is a way to close an alert at its origin, site 0, or at the covering site 1.
type closingWay struct {
	name      string
	hasValues bool // it says what its author has seen
	sites     []int
	// close closes the alert a, as its author has seen it. It calls meanwhile between the look and the closure.
	close func(p *closingPlay, a federation.Alert, meanwhile func()) error
}

// closingPlay is one alert that becomes worse before, during or after its closure.
type closingPlay struct {
	*closingSites
	way           closingWay
	site          int
	moment        string
	isBySeverity  bool // otherwise it gets a further asset
	record        federation.NewAlert
	status        federation.AlertStatus
	id            string // at the site of the closure
	seen          federation.Seen
	isUndecidable bool
}

type closingSites struct {
	mesh
	t      *testing.T
	person []*apiclient.Client
	// duringCall has what happens while the own function works on an alert, by its ID.
	duringCall sync.Map
}

func closingWays() []closingWay {
	both := []int{0, 1}
	simple := func(send func(p *closingPlay, a federation.Alert) error) func(*closingPlay, federation.Alert, func()) error {
		return func(p *closingPlay, a federation.Alert, meanwhile func()) error {
			meanwhile()
			return send(p, a)
		}
	}
	patch := func(of func(*closingPlay, federation.Alert) federation.AlertPatch) func(*closingPlay, federation.Alert, func()) error {
		return simple(func(p *closingPlay, a federation.Alert) error {
			_, err := p.person[p.site].Update(p.t.Context(), a.ID, of(p, a))
			return err
		})
	}
	return []closingWay{
		{"request", false, both, patch(func(p *closingPlay, _ federation.Alert) federation.AlertPatch {
			return federation.AlertPatch{Status: p.status}
		})},
		{"request with values", true, both, patch(func(p *closingPlay, a federation.Alert) federation.AlertPatch {
			return federation.AlertPatch{Status: p.status, Seen: new(a.Seen())}
		})},
		{"retraction", false, []int{0}, patch(func(*closingPlay, federation.Alert) federation.AlertPatch {
			return federation.AlertPatch{Retraction: "a test"}
		})},
		{"command", false, []int{0}, simple(func(p *closingPlay, a federation.Alert) error {
			code, _, errs := separately(p.t, nil, "alerts", "set-status", a.ID, string(p.status), "--api-base", p.Sites[0].API)
			if code != 0 && !strings.Contains(errs, "confirm with --seen") {
				return fmt.Errorf("the command has ended with %d: %s", code, errs)
			}
			return nil
		})},
		{"bulk", false, both, simple(func(p *closingPlay, a federation.Alert) error {
			_, err := p.person[p.site].UpdateMatching(p.t.Context(), ask.MatchingUpdate{Query: "id:" + a.ID, Status: p.status})
			return err
		})},
		{"console", true, both, simple((*closingPlay).closeInConsole)},
		{"case", false, both, closeWithCase(false)},
		{"case with values", true, both, closeWithCase(true)},
		{"own function", true, []int{0}, func(p *closingPlay, a federation.Alert, meanwhile func()) error {
			p.duringCall.Store(a.ID, meanwhile)
			call := must(p.api[0].CallFunction(p.t.Context(), ask.FunctionTarget{Name: "triage", AlertID: a.ID}))(p.t)
			natstest.Eventually(p.t, "the call has ended", func() bool { // or the function could see a later record
				return must(p.api[0].FunctionCall(p.t.Context(), "triage", call.ID))(p.t).State != federation.CallWaiting
			})
			return nil
		}},
	}
}

func (p *closingPlay) closeInConsole(a federation.Alert) error {
	form := url.Values{
		"id": {a.ID + "@" + a.UpdatedAt.Format(time.RFC3339Nano)}, "saw": {fmt.Sprintf("%s@%s@%d", a.ID, a.Severity, a.AssetsTotal)},
		"status": {string(p.status)}, "reason": {"noise"}, "part": {"live"},
	}
	status, body := exchangeHTTP(p.t, http.DefaultClient, http.MethodPost, p.Sites[p.site].API+"/alerts/status", form.Encode(),
		"Content-Type", "application/x-www-form-urlencoded", "Cookie", "aurora-person=on-call", "Sec-Fetch-Site", "same-origin")
	if status != http.StatusOK || !strings.Contains(body, "data-worse") {
		return fmt.Errorf("the console answers %d: %s", status, body)
	}
	return nil
}

// closeWithCase closes the case that [closingPlay.prepare] has opened.
func closeWithCase(hasValues bool) func(*closingPlay, federation.Alert, func()) error {
	return func(p *closingPlay, a federation.Alert, meanwhile func()) error {
		meanwhile()
		input := ask.CaseInput{
			Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(true)}, CloseAlerts: true, CloseAtOrigins: true,
		}
		if hasValues {
			input.Seen = map[string]federation.Seen{a.ID: a.Seen()}
		}
		_, err := p.person[p.site].AppendToCase(p.t.Context(), a.ID, input)
		return err
	}
}

// prepare finds the alert at the site of the closure, and opens a case with the same ID if the way needs one.
func (p *closingPlay) prepare() {
	p.id = p.arrives(p.t, p.site, p.record.Title)[0].ID
	if strings.HasPrefix(p.way.name, "case") {
		p.openCase(p.t, p.site, ask.NewCase{ID: p.id, Title: p.record.Title, Alerts: []string{p.id}})
	}
}

// worsenIf sends a worse record at the given moment.
func (p *closingPlay) worsenIf(moment string) {
	if p.moment != moment {
		return
	}
	if p.record.ExternalID += "+"; p.isBySeverity {
		p.record.Severity = federation.Critical
	} else {
		p.record.AffectedAssets = []string{"further"}
	}
	if _, err := p.api[0].RaiseRecord(p.t.Context(), p.record); err != nil {
		p.t.Error(err)
	}
}

func (p *closingPlay) close(isCut bool) {
	a := must(p.api[p.site].Alert(p.t.Context(), p.id))(p.t)
	if p.seen = a.Seen(); !p.way.hasValues {
		p.seen.Severity = federation.High // as it was raised
		p.seen.AcceptsAssets = p.site == 0 && p.moment != "after"
		p.isUndecidable = p.site == 1 && !isCut && p.moment == "during" && !p.isBySeverity // the asset may have arrived
	}
	if err := p.way.close(p, a, func() { p.worsenIf("during") }); err != nil && !fault.Is(err, fault.Conflict) {
		p.t.Errorf("%s: %v", p.record.Title, err)
	}
	p.worsenIf("after")
}

func (p *closingPlay) check() {
	worst := federation.Alert{Severity: p.record.Severity, AssetsTotal: 1}
	if p.record.AffectedAssets[0] == "further" {
		worst.AssetsTotal = 2
	}
	isOpen := func(site int) bool {
		return slices.ContainsFunc(p.titled(p.t, site, p.record.Title), func(a federation.Alert) bool { return !a.IsClosed() })
	}
	switch isWorse := p.seen.Worsening(worst) != ""; {
	case p.isUndecidable:
	case isOpen(0) != isWorse:
		p.t.Errorf("%s: needs work at its origin: %t, want %t", p.record.Title, !isWorse, isWorse)
	case isWorse:
		natstest.Eventually(p.t, p.record.Title+" needs work where it was closed", func() bool { return isOpen(p.site) })
	}
}

func TestAlertThatBecomesWorseThanItsCloserSawNeedsWork(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	seed, _ := strconv.ParseUint(os.Getenv("RAPID_SEED"), 10, 64)
	for name, isCut := range map[string]bool{"connected": false, "cut": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startClosingSites(t)
			plays := s.raisePlays(rand.New(rand.NewPCG(seed, 109)))
			if isCut {
				s.setLineOfSiteB(t, linkproxy.Cut, federation.Down)
			}
			for _, p := range plays {
				p.worsenIf("before")
			}
			for _, p := range plays {
				if p.moment == "before" && !isCut {
					natstest.Eventually(t, "the worse alert has arrived", func() bool {
						a := p.titled(t, 1, p.record.Title)[0]
						return a.Severity == federation.Critical || a.AssetsTotal == 2
					})
				}
				p.close(isCut)
			}
			s.setLineOfSiteB(t, linkproxy.Pass, federation.Healthy)
			s.awaitDecisions()
			for _, p := range plays {
				p.check()
			}
		})
	}
}

func startClosingSites(t *testing.T) *closingSites {
	s := &closingSites{t: t, mesh: start(t, meshtest.Options{Prepare: onlyAt(0, "FEDERATION_COVERED_BY=site-b")})}
	s.awaitPeers(t)
	for _, site := range s.Sites {
		s.person = append(s.person, client(t, site.API, apiclient.Person("on-call")))
	}
	triage := on("triage", federation.OnDemand)
	triage.Allow = []federation.FunctionRight{federation.MayTriage}
	s.addFunction(t, 0, triage).serve(t, func(e federation.FunctionEvent) *natsgo.Msg {
		if meanwhile, ok := s.duringCall.LoadAndDelete(e.Alert.ID); ok {
			meanwhile.(func())()
		}
		return &natsgo.Msg{Data: []byte(`{"status":"resolved"}`)}
	})
	return s
}

// raisePlays raises an alert for each way, site, moment and kind of worsening, in a random order.
func (s *closingSites) raisePlays(random *rand.Rand) (plays []*closingPlay) {
	for _, way := range closingWays() {
		for _, site := range way.sites {
			for _, moment := range []string{"never", "before", "during", "after"} {
				for _, isBySeverity := range []bool{true, false} {
					title := fmt.Sprintf("%s at site %d, %s, by severity: %t", way.name, site, moment, isBySeverity)
					record := beacon("first", federation.High)
					record.Title, record.ExternalID = title, title
					plays = append(plays, &closingPlay{
						closingSites: s, way: way, site: site, moment: moment, isBySeverity: isBySeverity, record: record,
						status: federation.ClosedStatuses()[random.IntN(2)],
					})
				}
			}
		}
	}
	random.Shuffle(len(plays), func(i, j int) { plays[i], plays[j] = plays[j], plays[i] })
	for _, p := range plays {
		s.raise(s.t, 0, p.record)
	}
	for _, p := range plays {
		s.arrives(s.t, 1, p.record.Title)
		p.prepare()
	}
	return plays
}

// awaitDecisions waits until the origin has decided about all closures of the covering site so far. It closes two further
// alerts there, because the first can overtake the closures that arrive with it.
func (s *closingSites) awaitDecisions() {
	for _, title := range []string{"first marker", "second marker"} {
		s.raise(s.t, 0, alert(title, federation.High))
		id := s.arrives(s.t, 1, title)[0].ID
		must(s.person[1].Update(s.t.Context(), id, federation.AlertPatch{Status: federation.Resolved}))(s.t)
		natstest.Eventually(s.t, "the origin has closed the "+title, func() bool { return s.titled(s.t, 0, title)[0].IsClosed() })
	}
}

func TestClosureAgainstUnseenWorkOfOriginIsVerdict(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s, ctx := startClosingSites(t), t.Context()
	atOrigin := s.raise(t, 0, alert("Beacon", federation.High)).ID
	atCover := s.arrives(t, 1, "Beacon")[0].ID
	closure := federation.AlertPatch{Status: federation.FalsePositive, Reason: "a scanner"}
	s.setLineOfSiteB(t, linkproxy.Cut, federation.Down)
	must(s.person[0].Update(ctx, atOrigin, federation.AlertPatch{Status: federation.Escalated}))(t)
	for range 3 { // these give the closure a higher order than the work of the origin
		s.note(t, 1, atCover, "looks harmless")
	}
	must(s.person[1].Update(ctx, atCover, closure))(t)
	s.setLineOfSiteB(t, linkproxy.Pass, federation.Healthy)
	s.awaitWork(t, 1, "Beacon")
	verdicts := must(s.api[0].QueryAlerts(ctx, ask.QueryRequest{Query: "status:escalated is:false_positive_at_peer"}))(t)
	timeline := command(t, "alerts", "timeline", atCover, "--api-base", s.Sites[1].API)
	if verdicts.Total != 1 || !strings.Contains(timeline, "because somebody at site-a has begun to work") {
		t.Errorf("the origin has %d verdicts, and the covering site shows:\n%s", verdicts.Total, timeline)
	}
	must(s.person[1].Update(ctx, atCover, closure))(t)
	s.awaitWork(t, 0)
}
