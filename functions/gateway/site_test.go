package gateway_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"

	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/drillreport"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	identity = federation.Identity{ID: "site-a", Name: "Site A", Tier: federation.Primary, Version: "1.2.3"}
	noon     = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	keyB     = "UDXU4RCSJNZOIQHZNWXHXORDPRTGNJAHAHFRGZNEEJCPQTT2M7NLCNF4"
)

// site is a gateway with a real NATS server and fake functions.
type site struct {
	url    string
	nats   *server.Server
	bus    *function.Bus
	reg    *prometheus.Registry
	log    *safeLog
	passed atomic.Int64 // time since noon in nanoseconds

	mu        sync.Mutex
	audit     []access.Entry
	requestID string // of the last call to a fake function
	raised    int
	appended  []ask.TimelineInput // new entries about alerts
	batches   []int               // number of alerts in each message
}

// Titles of alerts that the fake alertintake treats differently.
const (
	titleRejected = "rejected"
	titleTooLarge = "too large" // for a reply with several alerts
)

// safeLog is a log that can be read while it is written.
type safeLog struct {
	mu sync.Mutex
	b  strings.Builder
}

func (l *safeLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *safeLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func (l *safeLog) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// newSite starts a site without functions. listen is the configured listen address; the test server uses another one.
func newSite(t *testing.T, listen string, functions ...string) *site {
	t.Helper()
	srv := natstest.StartOptions(t, &server.Options{ServerName: "hub", StoreDir: t.TempDir()})
	nc, err := nats.Connect(srv.ClientURL(), nats.CustomInboxPrefix(subject.Inbox(identity.ID)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	bus, err := function.NewBus(nc, identity)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := bus.JetStream().CreateStream(t.Context(), stream.Events(identity.ID)); err != nil {
		t.Fatal(err)
	}
	s := &site{nats: srv, bus: bus, reg: prometheus.NewRegistry(), log: &safeLog{}}
	web := httptest.NewServer(gateway.Handler(s.config(listen, functions...)))
	t.Cleanup(func() { web.CloseClientConnections(); web.Close(); http.DefaultClient.CloseIdleConnections() })
	s.url = web.URL
	return s
}

// config returns the configuration of a gateway without authentication.
func (s *site) config(listen string, functions ...string) gateway.Config {
	return gateway.Config{
		Site: identity, Listen: listen, Functions: functions, Bus: s.bus, Registry: s.reg,
		Log: s.log.logger(), Now: func() time.Time { return noon.Add(time.Duration(s.passed.Load())) },
	}
}

// answers registers a fake function that handles the endpoint e.
func answers[Req, Res any](t *testing.T, s *site, e ask.Endpoint[Req, Res], handle func(Req) (Res, error)) {
	t.Helper()
	svc, err := micro.AddService(s.bus.Conn(), micro.Config{
		Name: e.Function + "-" + e.Name, Version: "1.0.0",
		Endpoint: &micro.EndpointConfig{
			Subject: subject.Function(identity.ID, e.Function, e.Name),
			Handler: micro.HandlerFunc(func(r micro.Request) {
				s.mu.Lock()
				s.requestID = r.Headers().Get(function.HeaderRequestID)
				s.mu.Unlock()
				var req Req
				err := json.Unmarshal(r.Data(), &req)
				var res Res
				if err == nil {
					res, err = handle(req)
				}
				if err != nil {
					f := fault.Of(err)
					err = r.Error(string(f.Code), f.Message, f.JSON())
				} else {
					err = r.RespondJSON(res)
				}
				if err != nil && !errors.Is(err, nats.ErrConnectionClosed) { // the test may end before a late reply
					t.Errorf("replying to %s.%s: %v", e.Function, e.Name, err)
				}
			}),
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := svc.Stop(); err != nil {
			t.Errorf("stopping the fake %s.%s: %v", e.Function, e.Name, err)
		}
	})
	if err := s.bus.Conn().Flush(); err != nil {
		t.Fatal(err)
	}
}

// newWholeSite starts a site with a fake for every function that the gateway calls.
func newWholeSite(t *testing.T) *site {
	t.Helper()
	s := newSite(t, "0.0.0.0:8000")
	answersReports(t, s)
	answers(t, s, admin.InviteSite, func(c admin.SiteChange) (admin.Invitation, error) { return admin.Invitation{}, c.Validate() })
	answers(t, s, admin.PreviewGate, func(c ask.GateChange) (ask.GatePreview, error) { return ask.GatePreview{}, c.Validate() })
	answers(t, s, admin.AddPerson, func(c admin.PersonChange) (access.AccountLink, error) {
		return access.AccountLink{}, access.NewAccount{Name: c.Name, Role: c.Role}.Validate()
	})
	answers(t, s, admin.SetRole, func(admin.PersonChange) (access.Account, error) { return access.Account{}, nil })
	seen := map[string]federation.Alert{}
	answers(t, s, ask.RaiseAlerts, func(r ask.RaiseBatch) (ask.RaiseBatchResult, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.batches = append(s.batches, len(r.Items))
		raised := ask.RaiseBatchResult{Items: make([]ask.RaiseResult, len(r.Items))}
		for i, item := range r.Items {
			if err := item.Alert.Validate(); err != nil {
				raised.Items[i].Problem = fault.Of(err)
				continue
			}
			if item.Alert.Title == titleRejected {
				raised.Items[i].Problem = fault.New(fault.Conflict, "rejected by the test")
				continue
			}
			s.raised++
			a := item.Alert.Alert(fmt.Sprintf("alert-%d", s.raised), noon)
			key := a.Title + "/" + a.Source
			first, duplicate := seen[key]
			if e := item.Audit; e != nil {
				e.Result = 200
				if !duplicate {
					e.Result, e.Target = 201, e.Target+"/"+a.ID
				}
				s.audit = append(s.audit, *e)
			}
			if !duplicate {
				first, seen[key] = a, a
			}
			data, err := json.Marshal(first)
			if err != nil {
				return ask.RaiseBatchResult{}, err
			}
			raised.Items[i] = ask.RaiseResult{Alert: data, ID: first.ID, Created: !duplicate, Outcome: federation.Created}
			if duplicate {
				raised.Items[i].Outcome = federation.Occurred
			}
			if item.Alert.Title == titleTooLarge {
				raised.Items[i].Alert, raised.Items[i].ID = nil, "alert-1"
			}
		}
		return raised, nil
	})
	answers(t, s, ask.PreviewSharing, func(n federation.NewAlert) (ask.SharingPreview, error) {
		return ask.SharingPreview{
			SiteID: identity.ID, Severity: n.Severity, TLP: n.TLP.OrDefault(),
			Gate: ask.SharingGate{Federation: true, MinSeverity: federation.High, TLPs: federation.ShareableTLPs()},
			Peers: []ask.PeerDecision{{Peer: "site-b", Decision: federation.Gate{MinSeverity: federation.High}.Decide(n.Severity,
				n.TLP, n.Source), StrippedIOCs: []federation.IOCType{}}},
		}, n.Validate()
	})
	gateOf := func(g ask.GateOf, s federation.GateSetting) ask.PeerGate {
		gate := s.Over(federation.Gate{MinSeverity: federation.High})
		return ask.PeerGate{Peer: g.Peer, Direction: g.Direction, MinSeverity: gate.MinSeverity, Sources: gate.Sources,
			ExceptSources: gate.ExceptSources, StripIOCs: gate.StripIOCs}
	}
	answers(t, s, ask.SharingGates, func(ask.None) (ask.SharingOverview, error) {
		return ask.SharingOverview{SiteID: identity.ID,
			Gates: []ask.PeerGate{gateOf(ask.GateOf{Peer: "site-b", Direction: federation.Outbound},
				federation.GateSetting{})}}, nil
	})
	answers(t, s, ask.SetGate, func(c ask.GateChange) (ask.PeerGate, error) {
		return gateOf(c.GateOf, c.Gate), c.Validate()
	})
	answers(t, s, ask.UpdateGate, func(u ask.GateUpdate) (ask.PeerGate, error) {
		return gateOf(u.GateOf, u.Patch.Apply(federation.GateSetting{MinSeverity: federation.Critical,
			Sources: []string{"edr"}})), u.Validate()
	})
	answers(t, s, ask.Drills, func(ask.None) (ask.DrillList, error) {
		return ask.DrillList{Items: []drillreport.Report{{Run: "1k3"}}}, nil
	})
	answers(t, s, ask.KeepDrill, func(drillreport.Report) (ask.None, error) { return ask.None{}, nil })
	answers(t, s, ask.TrustedKeys, func(ask.None) (ask.TrustOverview, error) {
		return ask.TrustOverview{SiteID: identity.ID, Keys: []federation.TrustedKey{{Site: "site-b", Key: keyB,
			PinnedBy: federation.FirstSeen, PinnedAt: noon}}}, nil
	})
	answers(t, s, ask.PinKey, func(k ask.KeyOf) (federation.TrustedKey, error) {
		return federation.TrustedKey{Site: k.Site, Key: k.Key, PinnedBy: federation.Administrator,
			PinnedAt: noon}, k.Validate()
	})
	answers(t, s, ask.UnpinKey, func(of ask.TrustOf) (federation.TrustedKey, error) {
		if of.Site != "site-b" {
			return federation.TrustedKey{}, fault.New(fault.NotFound, "no key is pinned for %s", of.Site)
		}
		return federation.TrustedKey{Site: of.Site, Key: keyB, PinnedBy: federation.FirstSeen, PinnedAt: noon}, of.Validate()
	})
	answers(t, s, ask.ResetGate, func(g ask.GateOf) (ask.PeerGate, error) {
		return gateOf(g, federation.GateSetting{}), g.Validate()
	})
	answers(t, s, ask.ListAlerts, func(f ask.AlertFilter) (ask.List[federation.Alert], error) {
		return ask.List[federation.Alert]{Skip: f.Skip, Limit: f.Limit, LookedTo: f.After.String()}, f.Validate()
	})
	answers(t, s, ask.PageAlerts, func(q ask.AlertQuery) (ask.AlertPage, error) { return ask.AlertPage{}, q.Validate() })
	answers(t, s, ask.PageWork, func(q ask.WorkRequest) (ask.WorkPage, error) {
		if slices.Contains(q.IDs, "alert-1") {
			return ask.WorkPage{Items: []federation.Alert{{ID: "alert-1", Severity: federation.High, Status: federation.New}}}, nil
		}
		return ask.WorkPage{}, q.Validate()
	})
	answers(t, s, ask.CountWork, noOpenAlerts)
	answers(t, s, ask.QueryAlerts, func(q ask.QueryRequest) (federation.QueryPage, error) {
		return federation.QueryPage{}, q.Validate()
	})
	answers(t, s, ask.UpdateMatching, func(u ask.MatchingUpdate) (ask.MatchingUpdated, error) {
		return ask.MatchingUpdated{Failed: []ask.AlertUpdated{}}, u.Validate()
	})
	answers(t, s, ask.ResultColumns, func(ask.None) (federation.ResultColumns, error) {
		return federation.ResultColumns{}, nil
	})
	answers(t, s, admin.KnownSensors, func(ask.None) (sensorname.Known, error) { return sensorname.Known{}, nil })
	answers(t, s, ask.AlertSources, func(ask.None) (ask.List[string], error) { return ask.List[string]{}, nil })
	answers(t, s, ask.RelatedAlerts, func(ask.AlertID) (federation.Related, error) { return federation.Related{}, nil })
	answers(t, s, ask.IndicatorsInAlerts, func(ask.AlertsByID) (ask.List[federation.IndicatorMatch], error) {
		return ask.List[federation.IndicatorMatch]{}, nil
	})
	answers(t, s, ask.Campaigns, func(q ask.CampaignQuery) (ask.CampaignList, error) {
		return ask.CampaignList{}, q.Validate()
	})
	answers(t, s, ask.GetAlert, func(id ask.AlertID) (federation.Alert, error) {
		if id.ID != "alert-1" {
			return federation.Alert{}, fault.New(fault.NotFound, "unknown alert %q", id.ID)
		}
		return federation.Alert{ID: id.ID, Severity: federation.High, Status: federation.New}, nil
	})
	answers(t, s, ask.UpdateAlert, func(u ask.AlertUpdate) (federation.Alert, error) {
		return federation.Alert{ID: u.ID, Status: u.Patch.Status}, nil
	})
	letter := func(id ask.DeadLetterID) (ask.DeadLetter, error) {
		if id.ID != 7 {
			return ask.DeadLetter{}, fault.New(fault.NotFound, "unknown dead letter %d", id.ID)
		}
		return ask.DeadLetter{ID: id.ID, Function: "alertsink", At: noon}, nil
	}
	answers(t, s, ask.Timeline, func(ask.AlertID) (ask.AlertTimeline, error) { return ask.AlertTimeline{}, nil })
	answers(t, s, ask.AppendTimeline, func(n ask.NewTimelineEntry) (ask.TimelineEntry, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.appended = append(s.appended, n.Input)
		e := federation.Entry{ID: n.Input.ID, Kind: n.Input.Kind, About: federation.AboutAlert(identity.ID, n.AlertID)}
		return ask.TimelineEntry{Entry: e}, nil
	})
	answers(t, s, ask.FindValue, func(q ask.SearchQuery) (ask.SearchResult, error) {
		return ask.SearchResult{SearchTerm: federation.SearchTerm{Value: q.Value}}, nil
	})
	answerIndicators(t, s)
	answerCases(t, s)
	answerFunctions(t, s)
	answers(t, s, ask.PolicyStatus, func(ask.None) (ask.PolicyOverview, error) { return ask.PolicyOverview{SiteID: identity.ID}, nil })
	answers(t, s, ask.TryPolicy, func(ask.PolicyFiles) (ask.TriedPolicy, error) { return ask.TriedPolicy{Number: 1}, nil })
	answers(t, s, ask.PublishPolicy, func(ask.PolicyFiles) (ask.PolicyOverview, error) { return ask.PolicyOverview{SiteID: identity.ID}, nil })
	answers(t, s, ask.MuteRules, func(ask.None) (ask.MuteRuleList, error) { return ask.MuteRuleList{}, nil })
	answers(t, s, ask.Erase, func(n ask.NewErasure) (federation.Erasure, error) {
		return federation.Erasure{Target: n.Target, Sites: []federation.SiteErasure{}}, n.Validate()
	})
	answers(t, s, ask.AddMuteRule, func(n federation.NewMuteRule) (federation.MuteRule, error) {
		return federation.MuteRule{NewMuteRule: n}, nil
	})
	answers(t, s, ask.DeleteMuteRule, func(id ask.MuteRuleID) (federation.MuteRule, error) {
		return federation.MuteRule{ID: id.ID}, id.Validate()
	})
	answers(t, s, ask.ListDeadLetters, func(p ask.Page) (ask.List[ask.DeadLetter], error) {
		return ask.List[ask.DeadLetter]{Total: 9, Skip: p.Skip, Limit: p.Limit}, nil
	})
	answers(t, s, ask.GetDeadLetter, func(id ask.DeadLetterID) (ask.DeadLetterText, error) {
		l, err := letter(id)
		return ask.DeadLetterText{DeadLetter: l, Payload: "<x>"}, err
	})
	answers(t, s, ask.DropDeadLetter, letter)
	answers(t, s, ask.RetryDeadLetter, func(id ask.DeadLetterID) (ask.DeadLetter, error) {
		if id.ID == 8 {
			return ask.DeadLetter{}, fault.New(fault.Conflict, "it failed again")
		}
		return letter(id)
	})
	answers(t, s, ask.AppendAudit, func(a ask.AuditEntries) (access.Head, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.audit = append(s.audit, a.Entries...)
		return access.Head{Seq: int64(len(s.audit))}, nil
	})
	answers(t, s, ask.ListAudit, func(f ask.AuditFilter) (ask.AuditPage, error) {
		return ask.AuditPage{Head: access.Head{Seq: f.Before}}, f.Validate()
	})
	answers(t, s, ask.VerifyAudit, func(ask.AuditCheck) (access.Verification, error) {
		return access.Verification{Records: 3, Broken: &access.Break{Seq: 4}}, nil
	})
	answers(t, s, ask.ListKeys, func(p ask.Page) (ask.List[access.Key], error) {
		return ask.List[access.Key]{Skip: p.Skip, Limit: p.Limit}, nil
	})
	answers(t, s, ask.CreateKey, func(r ask.KeyRequest) (access.MadeKey, error) {
		if err := r.Validate(); err != nil {
			return access.MadeKey{}, err
		}
		return access.Make(r.NewKey, r.By, noon)
	})
	answers(t, s, ask.RevokeKey, func(id ask.KeyID) (access.Key, error) {
		return access.Key{ID: id.ID, RevokedAt: &noon}, nil
	})
	answers(t, s, ask.SetAgents, func(a federation.Agents) (federation.Site, error) {
		return federation.Site{ID: identity.ID, AgentsTotal: a.Total, AgentsOnline: a.Online}, nil
	})
	answers(t, s, ask.Sites, func(p ask.Page) (ask.List[federation.Site], error) {
		return ask.List[federation.Site]{Items: []federation.Site{{ID: identity.ID, Local: true}}, Total: 1, Skip: p.Skip,
			Limit: p.Limit}, nil
	})
	answers(t, s, ask.Topology, func(ask.None) (federation.Topology, error) {
		return federation.Topology{SiteID: identity.ID, GeneratedAt: noon, Sites: []federation.Site{{ID: identity.ID}},
			Links: []federation.Link{
				federation.NewLink("site-a", "site-b", noon),
			}}, nil
	})
	answers(t, s, ask.Deliveries, func(ask.None) (federation.Deliveries, error) {
		return federation.Deliveries{SiteID: identity.ID, GeneratedAt: noon,
			Deliveries: []federation.Delivery{{Peer: "site-b", Direction: federation.Inbound}}}, nil
	})
	answers(t, s, ask.AlertDeliveries, func(id ask.AlertID) (federation.AlertDeliveries, error) {
		if id.ID != "alert-1" {
			return federation.AlertDeliveries{}, fault.New(fault.NotFound, "unknown alert %q", id.ID)
		}
		return federation.AlertDeliveries{AlertID: id.ID, OriginSite: "site-b", Deliveries: []federation.AlertDelivery{}}, nil
	})
	return s
}

// noRedirect is a client that does not follow redirects.
var noRedirect = &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error {
	return http.ErrUseLastResponse
}}

// response is an HTTP response with its whole body.
type response struct {
	status int
	header http.Header
	body   []byte
}

func (s *site) do(t *testing.T, method, path, body string, headers ...string) response {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	var reader io.Reader
	if body != "" {
		reader = strings.NewReader(body)
	}
	req, err := http.NewRequestWithContext(ctx, method, s.url+path, reader)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		if headers[i] == "Host" {
			req.Host = headers[i+1]
			continue
		}
		req.Header.Add(headers[i], headers[i+1])
	}
	res, err := noRedirect.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	data, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	if res.Header.Get("X-Request-Id") == "" {
		t.Errorf("%s %s: the response has no X-Request-Id", method, path)
	}
	return response{res.StatusCode, res.Header, data}
}

func decode[T any](t *testing.T, r response) T {
	t.Helper()
	var v T
	if err := json.Unmarshal(r.body, &v); err != nil {
		t.Fatalf("decoding the response %d %s: %v", r.status, r.body, err)
	}
	return v
}

// noOpenAlerts returns the counts of a site without open alerts.
func noOpenAlerts(ask.None) (ask.WorkSummary, error) {
	var none ask.WorkSummary
	for _, s := range federation.Severities() {
		none.Items = append(none.Items, federation.WorkCounts{Severity: s})
	}
	return none, nil
}
