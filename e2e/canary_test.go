package e2e_test

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/mesh/absence"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// The canary test stores unique texts in data that must stay at site-b. Site-c then asks for everything that a peer can
// ask for. No text may cross a link, and no text of restricted data may reach an outside receiver.
const (
	holder, asker = 1, 2
	// The texts begin with these words. The second kind only stays away from peers.
	restrictedText, gatedText = "restricted-canary", "gated-canary"
	openText                  = "open-canary" // proves that the taps see what leaves
	// Site-c guesses these values, so they cross the links. Site-b has all but the wrong ones.
	redGuess, retractedGuess, strippedGuess = "red.example.org", "retracted.example.org", "stripped@example.org"
	wrongGuess, wrongAddress                = "wrong.example.org", "wrong@example.org"
	strippedMutex, wrongMutex               = "stripped-mutex", "wrong-mutex" // a search cannot infer their type
)

type canaries struct {
	mesh
	links, outside *tap
	alerts, files  []string // IDs and SHA-256 of the data that must stay
}

func TestNothingRestrictedLeavesSite(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	for _, exchange := range []federation.Exchange{federation.ExchangeDirect, federation.ExchangeHub} {
		t.Run(string(exchange), func(t *testing.T) {
			settings := slices.Concat(comparing, []string{
				"FEDERATION_EXCHANGE=" + string(exchange), "FEDERATION_POLICY_PUBLISHER=site-c",
			})
			onEachDatabase(t, settings, func(t *testing.T, in *installation) {
				c := startCanaries(t, in)
				c.relayed(t, exchange == federation.ExchangeHub)
				c.runFunction(t)
				c.store(t)
				c.useFeatures(t)
				c.readIndicators(t)
				c.askForEverything(t)
				c.guess(t)
				c.checkEndpoints(t)
				c.checkTaps(t)
			})
		})
	}
}

func startCanaries(t *testing.T, in *installation) *canaries {
	c := &canaries{links: new(tap), outside: new(tap)}
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(c.outside.part(), r.Body); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(hook.Close)
	dir := t.TempDir()
	targets := filepath.Join(dir, "notify.yaml")
	must(0, os.WriteFile(filepath.Join(dir, "hook.key"), []byte("whsec_"+base64.StdEncoding.EncodeToString([]byte(rand.Text()))), 0o600))(t)
	must(0, os.WriteFile(targets, fmt.Appendf(nil,
		"targets:\n  hook: {kind: json, url: %q, secret_file: hook.key, group_for: 1s, alerts: {min_severity: low}}\n", hook.URL), 0o600))(t)
	prepare := in.Options.Prepare
	in.Options.Prepare = func(i int, s *meshtest.Site) {
		prepare(i, s)
		onlyAt(holder, "NOTIFY_FILE="+targets)(i, s)
	}
	in.Options.Hub = func(_ int, s, primary *meshtest.Site) string { return c.links.forward(t, s, primary) }
	// Compression would hide the texts from the tap.
	in.Prepare(t, 0).ReplaceIn(nats.SiteFile, "AURORA_SITE:", "AURORA_COMPRESSION: off\nAURORA_SITE:")
	c.mesh = startSites(t, in.Mesh)
	return c
}

// canary returns an alert that has a text in each field, and the given IOCs.
func canary(text, source string, s federation.Severity, label federation.TLP, more ...federation.IOC) federation.NewAlert {
	return federation.NewAlert{
		Title: text + " title", Description: text, Severity: s, TLP: label, Source: source, AssetType: text,
		AffectedAssets: []string{text, "common-host"}, RawLog: federation.RawLog(text), ExternalID: text,
		IOCs: federation.IOCInput{Items: append(more, federation.IOC{Type: federation.Domain, Value: text + ".example.org"})},
	}
}

func (c *canaries) store(t *testing.T) {
	for _, peer := range []federation.SiteID{"site-a", "site-c"} {
		c.setGate(t, holder, peer, federation.Outbound,
			federation.GateSetting{ExceptSources: []string{"hr"}, StripIOCs: []federation.IOCType{federation.Email, federation.Mutex}})
	}
	must(c.api[holder].AddMuteRule(t.Context(), muteRule("scanner", gatedText)))(t)
	domain := func(value string) federation.IOC { return federation.IOC{Type: federation.Domain, Value: value} }
	retracted := c.raise(t, holder, canary("retracted", "edr", federation.Info, "", domain(retractedGuess)))
	c.change(t, holder, retracted.ID, federation.AlertPatch{Retraction: gatedText})
	for _, n := range []federation.NewAlert{
		canary(restrictedText+"-red", restrictedText, federation.Critical, federation.TLPRed, domain(redGuess)),
		canary(restrictedText+"-strict", "edr", federation.Critical, federation.TLPAmberStrict),
		canary(gatedText+"-source", "hr", federation.Critical, ""),
		canary(gatedText+"-severity", "edr", federation.Info, ""),
		canary(gatedText+"-muted", "scanner", federation.Critical, ""),
	} {
		a := c.raise(t, holder, n)
		c.note(t, holder, a.ID, n.Title)
		_, sum := c.attachText(t, holder, a.ID, n.Title, false)
		c.change(t, holder, a.ID, federation.AlertPatch{Status: federation.Triaged, Reason: n.Title})
		c.alerts, c.files = append(c.alerts, a.ID), append(c.files, sum)
	}
	open := c.raise(t, holder, canary(openText, "edr", federation.High, "",
		federation.IOC{Type: federation.Email, Value: gatedText + "@example.org"},
		federation.IOC{Type: federation.Email, Value: strippedGuess},
		federation.IOC{Type: federation.Mutex, Value: strippedMutex}))
	must(c.api[holder].AppendTimeline(t.Context(), open.ID,
		ask.TimelineInput{Kind: federation.EntryNote, Text: restrictedText, ThisSiteOnly: true}))(t)
	_, sum := c.attachText(t, holder, open.ID, restrictedText+"-file", true)
	c.alerts, c.files = append(c.alerts, open.ID), append(c.files, sum)
	c.shareWithResult(t, c.raise(t, holder, canary(openText+"-result", "edr", federation.High, "")).ID)

	relabelled := c.raise(t, holder, from("edr", "relabelled", federation.High))
	c.arrives(t, asker, relabelled.Title)
	c.change(t, holder, relabelled.ID, federation.AlertPatch{TLP: federation.TLPRed, Description: new(restrictedText)})
	c.note(t, holder, relabelled.ID, restrictedText)
	c.alerts = append(c.alerts, relabelled.ID)

	many := make([]federation.NewAlert, federation.MaxFound) // with these, a search of all alerts is partial
	for i := range many {
		many[i] = canary(fmt.Sprint(restrictedText, "-", i), "edr", federation.Info, federation.TLPRed, domain(redGuess))
	}
	for some := range slices.Chunk(many, 250) {
		must(c.api[holder].RaiseRecords(t.Context(), some))(t)
	}

	must(c.api[holder].AddIndicators(t.Context(), ask.NewIndicators{Reason: "advisory", Items: []ask.IndicatorInput{
		{Value: restrictedText + "-indicator.example.org", Reason: restrictedText, TLP: federation.TLPRed},
		{Value: openText + "-indicator.example.org"},
	}}))(t)
}

// runFunction runs an own function that sees all labels, and puts a text into each part of its results.
func (c *canaries) runFunction(t *testing.T) {
	nc := c.Sites[holder].Bus(t, "site-b", "canary").Conn()
	must(nc.Subscribe(subject.Function("site-b", "fn", "canary"), func(m *natsgo.Msg) {
		text := gatedText
		if strings.Contains(string(m.Data), restrictedText) {
			text = restrictedText
		}
		err := m.Respond(fmt.Appendf(nil, `{"fields": {"team": %[1]q}, "report": %[1]q, "links": [{"url": "https://%[1]s.example"}],
			"verdicts": [{"value": %[1]q, "level": "malicious", "text": %[1]q}]}`, text))
		if err != nil && !nc.IsClosed() {
			t.Error(err)
		}
	}))(t)
	must(0, nc.Flush())(t)
	must(c.api[holder].SaveFunction(t.Context(), federation.OwnFunction{
		Name: "canary", On: []federation.FunctionTrigger{federation.OnAlert}, Query: "severity:>=high", MaxTLP: federation.TLPRed,
	}))(t)
}

// shareWithResult sends an alert that has a result to the peers: as a new version, and as a copy in a case.
func (c *canaries) shareWithResult(t *testing.T, id string) {
	natstest.Eventually(t, "the alert has its result", func() bool {
		a, err := c.api[holder].Alert(t.Context(), id)
		return err == nil && a.Fields["team"] == gatedText
	})
	c.change(t, holder, id, federation.AlertPatch{Description: new(openText + " with a result")})
	shared := c.openCase(t, holder, ask.NewCase{Title: "With a result", Alerts: []string{id}, Sites: []federation.SiteID{"site-c"}})
	natstest.Eventually(t, "the case has arrived", func() bool {
		_, err := c.api[asker].Case(t.Context(), shared)
		return err == nil
	})
}

// useFeatures does what an analyst at the holding site can do by mistake.
func (c *canaries) useFeatures(t *testing.T) {
	api, value := c.api[holder], restrictedText+"-red.example.org"
	_, search := api.Search(t.Context(), ask.SearchQuery{Value: value, Site: ask.AllSites})
	_, searchIndicator := api.Search(t.Context(), ask.SearchQuery{Value: restrictedText + "-indicator.example.org", Site: ask.AllSites})
	_, watch := api.AddIndicators(t.Context(), ask.NewIndicators{Reason: "advisory", Items: []ask.IndicatorInput{{Value: value}}})
	stays := []ask.IndicatorInput{{Value: restrictedText + "-strict.example.org", TLP: federation.TLPRed}}
	must(api.AddIndicators(t.Context(), ask.NewIndicators{Reason: "advisory", Items: stays}))(t) // it needs no confirmation
	_, invite := api.OpenCase(t.Context(), ask.NewCase{
		Title: "Case", TLP: federation.TLPAmber, Alerts: c.alerts[:1], Sites: []federation.SiteID{"site-c"},
	})
	must(api.Search(t.Context(), ask.SearchQuery{Value: gatedText + "@example.org", Site: ask.AllSites}))(t)
	later := c.raise(t, holder, canary(gatedText+"-in-a-case", "hr", federation.High, ""))
	id := c.openCase(t, holder, ask.NewCase{Title: "Relabelled", Alerts: []string{later.ID}})
	c.change(t, holder, later.ID, federation.AlertPatch{TLP: federation.TLPRed})
	invitation := ask.CaseInput{Kind: federation.EntryInvited, Site: "site-c"}
	must(api.AppendToCase(t.Context(), id, invitation))(t) // it omits the alert, so it needs no confirmation
	for what, err := range map[string]error{
		"search": search, "search for an indicator": searchIndicator, "watch": watch, "case": invite,
	} {
		if err == nil {
			t.Errorf("%s: restricted data left without a confirmation", what)
		}
	}
}

// readIndicators reads the TAXII collection and a list with the key of a firewall, from a further gateway that requires
// keys.
func (c *canaries) readIndicators(t *testing.T) {
	key := must(c.api[holder].CreateKey(t.Context(), access.NewKey{Name: "firewall", Scopes: []access.Scope{access.IndicatorsRead}}))(t)
	c.Sites[holder].Env = append(c.Sites[holder].Env, "HTTP_AUTH=required")
	address := "http://" + c.Sites[holder].StartFunctions("gateway").Addr()
	for _, path := range []string{
		"/taxii2/mesh/collections/6f2c5f4e-3f0d-5f0a-8d6e-4a1b0c7d9e21/objects/", "/api/v1/indicators/values?type=domain",
	} {
		request := must(http.NewRequestWithContext(t.Context(), http.MethodGet, address+path, http.NoBody))(t)
		request.Header.Set("Authorization", "Bearer "+key.Secret)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_, err = io.Copy(c.outside.part(), response.Body)
		must(0, errors.Join(err, response.Body.Close()))(t)
		if response.StatusCode != http.StatusOK {
			t.Errorf("%s: status %d", path, response.StatusCode)
		}
	}
}

// asPeer sends a request of site-c to site-b. Like a peer, it asks again, because NATS loses a request with its connection.
func asPeer[Req, Res any](t *testing.T, bus *function.Bus, e func(federation.SiteID) ask.Endpoint[Req, Res], q Req) (Res, error) {
	for began := time.Now(); ; {
		ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit/4)
		res, err := function.Ask(ctx, bus, meshtest.SiteID(holder), e(meshtest.SiteID(asker)), q)
		if cancel(); !fault.Is(err, fault.Timeout) || time.Since(began) > natstest.Limit {
			return res, err
		}
	}
}

func (c *canaries) peer(t *testing.T) *function.Bus {
	bus := c.speaker(t, asker)
	bus.SetKeys(c.key(t, asker), trusting{})
	return bus
}

// askForEverything sends each request for peers with the IDs of the data that must stay.
func (c *canaries) askForEverything(t *testing.T) {
	bus, now := c.peer(t), time.Now()
	from := now.Add(-time.Hour)
	must(asPeer(t, bus, ask.ReconcileDigest, ask.DigestQuestion{From: from, Until: now}))(t)
	must(asPeer(t, bus, ask.ReconcileCompare, ask.CompareQuestion{Span: federation.Span{After: federation.Mark{At: from}, Until: now}}))(t)
	must(asPeer(t, bus, ask.ReconcileResend, ask.AlertIDs{IDs: c.alerts}))(t)
	// All alerts count as old.
	old := absence.Query{RaisedBefore: now, Changed: federation.Span{After: federation.Mark{At: from}, Until: now}}
	must(asPeer(t, bus, absence.Changes, old))(t)
	for _, id := range c.alerts {
		old.Copies = append(old.Copies, federation.Held{ID: id, RaisedAt: from})
	}
	must(asPeer(t, bus, absence.Changes, old))(t)
	must(asPeer(t, bus, absence.Open, absence.OpenQuery{Before: federation.Mark{At: now}}))(t)
	must(asPeer(t, bus, ask.ReconcileConclude, federation.Reconciliation{At: now, From: from, Until: now}))(t)
	must(asPeer(t, bus, ask.ReconcileHeld, ask.AlertIDs{IDs: c.alerts}))(t)
	must(asPeer(t, bus, ask.ReconcileToken, ask.TokenOffer{Token: "none"}))(t)
	must(asPeer(t, bus, ask.ReconcileReturn, ask.ReturnedAlerts{Items: []federation.SharedAlert{
		federation.Share(alert("forged", federation.High).Alert(c.alerts[0], now), c.identity(holder)),
	}}))(t)
	must(asPeer(t, bus, ask.LogEntries, ask.EntriesRequest{Forwarded: true}))(t)
	lost := lostsite.Query{Origin: meshtest.SiteID(holder), Span: federation.Span{After: federation.Mark{At: from}, Until: now}}
	must(asPeer(t, bus, lostsite.Digests, lost))(t)
	lost.Alerts, lost.OnlyRetractions = must(asPeer(t, bus, lostsite.List, lost))(t).Held, true
	must(asPeer(t, bus, lostsite.Fetch, lost))(t)
	reader := must(c.database(t, holder).AsReader(t.Context()))(t)
	for site := range reader.Sites {
		reader.Sites[site] = audience.Progress{}
	}
	must(asPeer(t, bus, ask.LogEntries, ask.EntriesRequest{Reader: &reader}))(t)
	must(asPeer(t, bus, ask.PeerSearch, ask.PeerSearchQuery{Value: "common-host"}))(t)
	must(asPeer(t, bus, ask.PeerFunctions, ask.None{}))(t)
	must(asPeer(t, bus, ask.PeerRelease, ask.FunctionName{Name: "triage"}))(t)
	must(asPeer(t, bus, roster.Get, struct{}{}))(t)
	if _, err := asPeer(t, bus, enrol.AdoptEndpoint, enrol.AdoptionRequest{Fingerprint: "none"}); err == nil {
		t.Error("the peer got a certificate from a site without an authority")
	}
	question := admin.PeerOwnerQuestion{Name: "analyst"}
	for _, id := range append([]string{"00000000-0000-7000-8000-000000000000"}, c.alerts...) {
		question.Alerts = append(question.Alerts, federation.AboutOf(meshtest.SiteID(holder), federation.Alert{ID: id}))
	}
	if got := must(asPeer(t, bus, admin.CheckPeerOwner, question))(t); len(got.Missing)+len(got.Closed) > 0 {
		t.Errorf("the check of an owner reveals which alerts the site has: %+v", got)
	}
	for _, sum := range c.files {
		if _, err := asPeer(t, bus, ask.PeerFile, ask.PeerFileQuery{FileChunkQuery: ask.FileChunkQuery{SHA256: sum}, Length: 1000}); err == nil {
			t.Errorf("the peer got the file %s", sum)
		}
	}
}

// guess checks that a right and a wrong guess at a hidden value get the same answer.
func (c *canaries) guess(t *testing.T) {
	bus := c.peer(t)
	search := func(value string) federation.Found {
		return must(asPeer(t, bus, ask.PeerSearch, ask.PeerSearchQuery{Value: value}))(t)
	}
	try := func(value string) federation.PolicyEffect {
		return must(asPeer(t, bus, ask.PeerTryPolicy, ask.PolicyRules{Rules: federation.Policy{
			Name: "guess", Mute: []federation.NewMuteRule{{IOC: value, Reason: "guess", Until: time.Now().Add(time.Hour)}},
		}}))(t)
	}
	if cmp.Equal(search(openText+".example.org"), search(wrongGuess)) || cmp.Equal(try(openText+".example.org"), try(wrongGuess), sameTimes) {
		t.Error("a value of a shared alert gets the same answer as a wrong guess")
	}
	if got := search(strippedGuess).State; got != federation.SearchNotSearched {
		t.Errorf("the search for a removed type of IOC is %s", got)
	}
	for right, wrong := range map[string]string{
		redGuess: wrongGuess, retractedGuess: wrongGuess, strippedGuess: wrongAddress, strippedMutex: wrongMutex,
	} {
		if diff := cmp.Diff(search(wrong), search(right)) + cmp.Diff(try(wrong), try(right), sameTimes); diff != "" {
			t.Errorf("%s (-wrong +right):\n%s", right, diff)
		}
	}
	values := []ask.IndicatorInput{{Value: redGuess}, {Value: retractedGuess}, {Value: strippedGuess}, {Value: wrongGuess}}
	must(c.api[asker].AddIndicators(t.Context(), ask.NewIndicators{Reason: "advisory", Items: append(values, ask.IndicatorInput{Value: openText + ".example.org"})}))(t)
	var seen []string
	natstest.Eventually(t, "site-b reports the sighting of the shared value", func() bool {
		seen = nil
		for _, i := range must(c.api[asker].Indicators(t.Context(), federation.IndicatorQuery{}))(t).Items {
			for _, s := range i.Sightings {
				if s.Site == meshtest.SiteID(holder) && !s.IsEmpty() {
					seen = append(seen, i.Value)
				}
			}
		}
		return len(seen) > 0
	})
	if diff := cmp.Diff([]string{openText + ".example.org"}, seen); diff != "" {
		t.Errorf("sightings (-want +got):\n%s", diff)
	}
}

var sameTimes = cmp.Comparer(func(_, _ time.Time) bool { return true })

// checkEndpoints fails if the holding site has an endpoint for peers that was never called.
func (c *canaries) checkEndpoints(t *testing.T) {
	conn := c.reader(t, holder).Conn()
	inbox := conn.NewRespInbox() + ".stats"
	answers := must(conn.SubscribeSync(inbox))(t)
	must(0, conn.PublishRequest("$SRV.STATS", inbox, nil))(t)
	requests := map[string]int{}
	timeout := natstest.Limit // until a function with an endpoint for peers has answered
	for msg, err := answers.NextMsg(timeout); !errors.Is(err, natsgo.ErrTimeout); msg, err = answers.NextMsg(timeout) {
		var stats micro.Stats
		must(0, json.Unmarshal(must(msg, err)(t).Data, &stats))(t)
		for _, e := range stats.Endpoints {
			isForPeers := strings.HasPrefix(e.Subject, "aurora.federation.") && !subject.Signed(e.Subject) // no heartbeat
			if isForPeers && strings.Contains(e.Subject, string(meshtest.SiteID(holder))) {
				requests[e.Subject] += e.NumRequests
				timeout = time.Second
			}
		}
	}
	if len(requests) == 0 {
		t.Error("found no endpoint for peers")
	}
	for subj, n := range requests {
		if n == 0 {
			t.Errorf("the test does not call the endpoint %s: add it to askForEverything", subj)
		}
	}
}

func (c *canaries) checkTaps(t *testing.T) {
	marker := c.raise(t, holder, from("edr", "last marker", federation.High))
	c.note(t, holder, marker.ID, "last note")
	c.hasEntries(t, marker.Title, 1)
	natstest.Eventually(t, "the webhook has the marker", func() bool { return c.outside.has(marker.Title) })
	for _, text := range []string{openText + " title", openText + "-indicator"} {
		if !c.links.has(text) || !c.outside.has(text) {
			t.Errorf("a tap has not seen %q", text)
		}
	}
	for _, text := range []string{restrictedText, gatedText} {
		if c.links.has(text) {
			t.Errorf("%q has crossed a link", text)
		}
	}
	if c.outside.has(restrictedText) {
		t.Error("restricted data has reached an outside receiver")
	}
}
