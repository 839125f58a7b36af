package e2e_test

import (
	"encoding/json"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Site-b makes each kind of decision about marked content while site-c is away. Site-c then returns, and asks for
// everything that a peer can ask for. Its files must contain no marked text, except for that of the control.

// decision is one kind of decision.
type decision struct {
	// route is the route of the API that makes it. kind is its rule of a gate or its target of an erasure, or empty.
	route, kind string
	// prepare creates content with a text, and returns the function that decides about it.
	prepare func(t *testing.T, d *decider, text string) (decide func())
}

// decider is site-b with the state of a test.
type decider struct {
	*canaries
	// later are the functions that add further marked content when site-c has returned.
	later []func()
}

const gateRoute = " /api/v1/sharing/gates/{peer}/{direction}"

var decisions = map[string]decision{
	"severity": {"PUT" + gateRoute, string(federation.RuleMinSeverity), func(t *testing.T, d *decider, text string) func() {
		d.raiseEverywhere(t, canary(text, "edr", federation.High, ""), false)
		return func() { d.patchGate(t, federation.GatePatch{MinSeverity: new(federation.Critical)}) }
	}},
	"source": {"PATCH" + gateRoute, string(federation.RuleSource), func(t *testing.T, d *decider, text string) func() {
		d.raiseEverywhere(t, canary(text, "hr", federation.Critical, ""), false)
		return func() { d.patchGate(t, federation.GatePatch{ExceptSources: &[]string{"hr"}}) }
	}},
	"strip": {"PATCH" + gateRoute, "", func(t *testing.T, d *decider, text string) func() {
		n, address := from("edr", "stripped", federation.Critical), text+"@example.org"
		n.Description, n.RawLog = "from "+strings.ToUpper(address), federation.RawLog(`{"from":"`+address+`"}`)
		n.IOCs.Items = append(n.IOCs.Items, federation.IOC{Type: federation.Email, Value: address})
		d.alerts = append(d.alerts, d.raise(t, holder, n).ID)
		d.later = append(d.later, func() { d.arrives(t, asker, n.Title) })
		return func() { d.patchGate(t, federation.GatePatch{StripIOCs: &[]federation.IOCType{federation.Email}}) }
	}},
	"policy": {"POST /api/v1/policy", "", func(t *testing.T, d *decider, text string) func() {
		d.raiseEverywhere(t, canary(text, "lab", federation.Critical, ""), false)
		return func() {
			command(t, "policy", "publish", policyDir(t, "gate: {except_sources: [lab]}", ""), "--yes",
				"--api-base="+d.Sites[holder].API)
			natstest.Eventually(t, "the policy is in force", func() bool {
				return must(d.api[holder].Policy(t.Context()))(t).Policy != nil
			})
		}
	}},
	"mute": {"POST /api/v1/mutes", string(federation.RuleMuted), func(t *testing.T, d *decider, text string) func() {
		d.later = append(d.later, func() { d.raiseEverywhere(t, canary(text, "scanner", federation.Critical, ""), false) })
		return func() {
			succeeds(t)(d.api[holder].AddMuteRule(t.Context(), muteRule("scanner", text)))
		}
	}},
	"label":      {"PATCH /api/v1/alerts/{id}", string(federation.RuleTLP), patched(federation.AlertPatch{TLP: federation.TLPRed})},
	"retraction": {"PATCH /api/v1/alerts/{id}", "", patched(federation.AlertPatch{Retraction: "a mistake"})},
	"label of sensor": {"POST /api/v1/alerts", "", func(t *testing.T, d *decider, text string) func() {
		n := canary(text, "edr", federation.Critical, "")
		d.raiseEverywhere(t, n, true)
		n.TLP = federation.TLPRed
		return func() { d.raise(t, holder, n) }
	}},
	"erased alert": {"POST /api/v1/erasures", string(federation.EraseAlert), func(t *testing.T, d *decider, text string) func() {
		a := d.raiseEverywhere(t, canary(text, "edr", federation.Critical, ""), true)
		d.later = d.later[:len(d.later)-1] // it accepts no further entries
		return func() {
			d.change(t, holder, a.ID, federation.AlertPatch{Retraction: text})
			d.erase(t, federation.EraseAlert, a.ID)
		}
	}},
	"erased raw log": {"POST /api/v1/erasures", string(federation.EraseRawLog), func(t *testing.T, d *decider, text string) func() {
		n := from("edr", "with a raw log", federation.Critical)
		n.RawLog = federation.RawLog(text)
		id := d.raise(t, holder, n).ID
		d.alerts = append(d.alerts, id)
		return func() { d.erase(t, federation.EraseRawLog, id) }
	}},
	"erased entry": {"POST /api/v1/erasures", string(federation.EraseEntry), func(t *testing.T, d *decider, text string) func() {
		id := d.raise(t, holder, from("edr", "with entries", federation.Critical)).ID
		note := d.note(t, holder, id, text)
		file, sum := d.attachText(t, holder, id, text, false)
		d.files = append(d.files, sum)
		return func() {
			d.erase(t, federation.EraseEntry, note)
			d.erase(t, federation.EraseEntry, file)
		}
	}},
	"erased indicator": {"POST /api/v1/erasures", string(federation.EraseIndicator), func(t *testing.T, d *decider, text string) func() {
		d.watch(t, holder, text+".example", federation.TLPAmber)
		return func() {
			d.Sites[holder].Run("erase", "indicator", text+".example", "--reason", "a request", "--wait", "0s")
		}
	}},
	"label of indicator": {"POST /api/v1/indicators", "", func(t *testing.T, d *decider, text string) func() {
		d.watch(t, holder, text+".example", federation.TLPAmber)
		return func() { d.watch(t, holder, text+".example", federation.TLPRed) }
	}},
	"import": {"POST /api/v1/indicators/import", "", func(t *testing.T, d *decider, text string) func() {
		d.raise(t, holder, canary(text, "edr", federation.Critical, federation.TLPRed))
		return func() {
			list := ask.IndicatorImport{List: "notes", Items: []ask.IndicatorInput{{Value: text + ".example.org"}, {Value: "other.example"}}}
			if got := must(d.api[holder].ImportIndicators(t.Context(), list))(t); got.Restricted != 1 || got.Added != 1 {
				t.Errorf("the import has the result %+v, want one restricted and one added value", got)
			}
		}
	}},
}

// otherChanges are the routes that change something, but make no decision in [decisions]. The value says why.
var otherChanges = map[string]string{
	"DELETE" + gateRoute:                            "TestRestrictionsSurviveRestore",
	"DELETE /api/v1/mutes/{id}":                     "TestRestoreUndoesNoChangeOfMuteRules",
	"POST /api/v1/indicators/withdraw":              "TestRestoreUndoesNoDecisionAboutIndicators",
	"PUT /api/v1/federation/trust/{site}":           "a pinned key is a restriction, and decides about no content",
	"DELETE /api/v1/federation/trust/{site}":        "a pinned key is a restriction, and decides about no content",
	"DELETE /api/v1/federation/certificates/{site}": "the roster is a restriction, and decides about no content",
	"DELETE /api/v1/access/keys/{id}":               "access is a restriction, and decides about no content",
	"PATCH /api/v1/access/people/{name}":            "access is a restriction, and decides about no content",
	"DELETE /api/v1/access/people/{name}":           "access is a restriction, and decides about no content",
	"POST /api/v1/access/people/{name}/reset":       "access is a restriction, and decides about no content",
	"PUT /api/v1/functions/{name}":                  "an own function is a restriction; see TestNothingRestrictedLeavesSite",
	"DELETE /api/v1/functions/{name}":               "an own function is a restriction; see TestNothingRestrictedLeavesSite",
	"POST /api/v1/functions/{name}/releases":        "TestRestoreRevivesNoWithdrawnRelease",
	"POST /api/v1/functions/{name}/rollback":        "TestRestoreRevivesNoWithdrawnRelease",
	"POST /api/v1/functions/{name}/withdraw":        "TestRestoreRevivesNoWithdrawnRelease",
	"POST /api/v1/functions/{name}/approval":        "TestRestoreRevivesNoWithdrawnRelease",
	"POST /api/v1/alerts/batch":                     "like POST /api/v1/alerts",
	"POST /api/v1/ingest":                           "like POST /api/v1/alerts",
	"POST /api/v1/cases/{id}/indicators":            "like POST /api/v1/indicators",
}

// plainChanges are the routes that limit nothing.
var plainChanges = []string{
	"POST /api/v1/alerts/status", "POST /api/v1/alerts/{id}/timeline", "POST /api/v1/cases", "POST /api/v1/cases/{id}/timeline",
	"POST /api/v1/files", "POST /api/v1/deadletters/{id}/retry", "DELETE /api/v1/deadletters/{id}", "DELETE /api/v1/sites/{id}",
	"PUT /api/v1/problems/{id}/known", "DELETE /api/v1/problems/{id}/known", "PUT /api/v1/system/agents",
	"POST /api/v1/federation/drills", "POST /api/v1/sharing/preview", "POST /api/v1/policy/try", "POST /api/v1/access/keys",
	"POST /api/v1/functions/{name}/replay", "POST /api/v1/functions/{name}/calls", "POST /api/v1/access/people",
	"POST /api/v1/federation/invitations", "POST /api/v1/sources/{name}/test", "POST /api/v1/notifications/targets/{name}/test",
	"POST" + gateRoute + "/preview",
}

// patched returns [decision.prepare] for a change of an alert.
func patched(patch federation.AlertPatch) func(*testing.T, *decider, string) func() {
	return func(t *testing.T, d *decider, text string) func() {
		a := d.raiseEverywhere(t, canary(text, "edr", federation.Critical, ""), true)
		return func() { d.change(t, holder, a.ID, patch) }
	}
}

// raiseEverywhere raises an alert, and puts its title into each kind of entry: now, and after the return of site-c.
// Gates do not apply to cases, so the alert gets into one only with inCase.
func (d *decider) raiseEverywhere(t *testing.T, n federation.NewAlert, inCase bool) federation.Alert {
	a := d.raise(t, holder, n)
	write := func() {
		d.note(t, holder, a.ID, n.Title)
		_, sum := d.attachText(t, holder, a.ID, n.Title, false)
		d.change(t, holder, a.ID, federation.AlertPatch{Status: federation.Triaged, Reason: n.Title})
		succeeds(t)(d.api[holder].AppendTimeline(t.Context(), a.ID, ask.TimelineInput{Kind: federation.EntryOwner, Owner: &n.Title, TakeOver: true}))
		d.files = append(d.files, sum)
	}
	write()
	if inCase {
		d.openCase(t, holder, ask.NewCase{Title: "Invited", Alerts: []string{a.ID}, Sites: []federation.SiteID{"site-c"}})
		id := d.openCase(t, holder, ask.NewCase{Title: "Forwarded", Alerts: []string{a.ID}, Sites: []federation.SiteID{"site-a"}})
		d.awaitCase(t, 0, id)
		d.later = append(d.later, func() {
			d.addToCase(t, 0, id, ask.CaseInput{Kind: federation.EntryInvited, Site: "site-c"})
			d.awaitCase(t, asker, id)
		})
	}
	d.alerts, d.later = append(d.alerts, a.ID), append(d.later, write)
	return a
}

func (m mesh) awaitCase(t *testing.T, i int, id string) {
	t.Helper()
	natstest.Eventually(t, "the case has arrived", func() bool {
		c, err := m.api[i].Case(t.Context(), id)
		return err == nil && len(c.Alerts) == 1
	})
}

func (d *decider) patchGate(t *testing.T, p federation.GatePatch) {
	succeeds(t)(d.api[holder].UpdateGate(t.Context(), ask.GateOf{Peer: "site-c", Direction: federation.Outbound}, p))
}

func (d *decider) erase(t *testing.T, target federation.ErasureTarget, id string) {
	e := must(d.api[holder].Erase(t.Context(), ask.NewErasure{Target: target, ID: id, Reason: "a request"}))(t)
	natstest.Eventually(t, "the erasure is confirmed", func() bool {
		return must(d.api[holder].Erasure(t.Context(), e.ID))(t).Sites[0].State == federation.ErasureConfirmed
	})
}

func TestEachRouteAndRuleIsDecisionOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	covered := slices.Concat(plainChanges, slices.Collect(maps.Keys(otherChanges)), []string{
		// No person decides these. TestRestrictionsSurviveRestore has the hold.
		string(federation.RuleFederationOff), string(federation.RuleHolding), string(federation.RuleAdmitted),
	})
	for _, d := range decisions {
		covered = append(covered, d.route, d.kind)
	}
	var wanted []string
	for _, rule := range federation.SharingRules() {
		wanted = append(wanted, string(rule))
	}
	for _, target := range federation.ErasureTargets() {
		wanted = append(wanted, string(target))
	}
	for _, route := range routesOf(t, start(t, meshtest.Options{Sites: 1}).Sites[0]) {
		if !strings.HasPrefix(route, http.MethodGet) && strings.Contains(route, " /api/") {
			wanted = append(wanted, route)
		}
	}
	for _, name := range wanted {
		if !slices.Contains(covered, name) {
			t.Errorf("add %s to decisions, or say why it is none", name)
		}
	}
}

// routesOf returns the routes in the OpenAPI document of a site, such as "GET /health".
func routesOf(t *testing.T, s *meshtest.Site) (routes []string) {
	t.Helper()
	var api struct {
		Paths map[string]map[string]json.RawMessage `json:"paths"`
	}
	getJSON(t, s.API+"/openapi.json", &api)
	for path, methods := range api.Paths {
		for method := range methods {
			routes = append(routes, strings.ToUpper(method)+" "+path)
		}
	}
	slices.Sort(routes)
	return routes
}

func TestNoDecisionIsBypassedOnAnyWayOut(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		away                  linkproxy.Mode
		hasOwnCopies, restore bool
	}{
		"cut, with a gate":       {away: linkproxy.Cut, hasOwnCopies: true},
		"silent":                 {away: linkproxy.BlackHole},
		"cut, restored":          {away: linkproxy.Cut, restore: true},
		"silent, gate, restored": {away: linkproxy.BlackHole, hasOwnCopies: true, restore: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := start(t, meshtest.Options{Sites: 3, Settings: append([]string{"FEDERATION_POLICY_PUBLISHER=site-b"}, comparing...)})
			d := &decider{canaries: &canaries{mesh: m}}
			m.awaitPeers(t)
			if c.hasOwnCopies {
				d.patchGate(t, federation.GatePatch{ExceptSources: &[]string{"other"}})
			}
			m.arrives(t, asker, m.raise(t, holder, from("edr", "first", federation.Critical)).Title)
			m.Sites[asker].Line.Set(c.away)

			var texts []string
			var decide []func()
			for _, name := range slices.Sorted(maps.Keys(decisions)) {
				text := "marked-" + strings.ReplaceAll(name, " ", "-") + "-text"
				texts, decide = append(texts, text), append(decide, decisions[name].prepare(t, d, text))
			}
			withheld := slices.Clone(d.files)
			d.raiseEverywhere(t, canary("control-text", "edr", federation.Critical, ""), true)
			d.later = d.later[:len(d.later)-1] // its entries are counted below
			d.files = withheld
			backup := filepath.Join(t.TempDir(), "backup.db")
			copyDatabase(t, databaseFile(m.Sites[holder]), backup)
			for _, f := range decide {
				f()
			}
			d.awaitQuiet(t)
			if c.restore {
				m.Sites[holder].Stop()
				replaceDatabase(t, m.Sites[holder], backup)
				m.Sites[holder].Serve()
			}

			if c.away == linkproxy.BlackHole { // what is on the line may arrive, so the line loses it
				m.Sites[asker].Line.Set(linkproxy.Cut)
			}
			m.Sites[asker].Line.Set(linkproxy.Pass)
			m.arrives(t, asker, "control-text title")
			for _, f := range d.later {
				f()
			}
			d.askForEverything(t)
			if _, err := asPeer(t, d.peer(t), ask.PeerTryPolicy, ask.PolicyRules{Rules: federation.Policy{Name: "try"}}); err == nil {
				t.Error("a peer that is not the publisher has tried a policy")
			}
			d.checkEndpoints(t)
			last := m.raise(t, holder, from("edr", "last", federation.Critical))
			m.note(t, holder, last.ID, "last note")
			m.hasEntries(t, last.Title, 1)
			m.awaitTimeline(t, "control-text title", 4, asker)
			m.Sites[asker].Stop()
			found := filesWith(t, m.Sites[asker:], append(texts, "control-text"))
			if len(found) != 1 || len(found["control-text"]) == 0 {
				t.Errorf("want only the control in the files of the peer: %v", found)
			}
		})
	}
}

// awaitQuiet waits until site-b has applied its decisions, and site-a knows them. Site-a forwards nothing after that.
func (d *decider) awaitQuiet(t *testing.T) {
	t.Helper()
	natstest.Eventually(t, "site-a has only the copy of the control", func() bool {
		copies := 0
		for _, c := range must(d.api[0].Cases(t.Context(), ask.CaseQuery{}))(t).Items {
			if a := must(d.api[0].Case(t.Context(), c.ID))(t).Alerts; a[0].Copy != nil {
				copies++
			}
		}
		return copies == 1
	})
	marker := d.raise(t, holder, from("edr", "after the decisions", federation.Critical))
	d.note(t, holder, marker.ID, "a marker")
	d.awaitTimeline(t, marker.Title, 1, 0)
}
