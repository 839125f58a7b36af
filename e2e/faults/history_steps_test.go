//go:build linux

package faults_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/auroramesh/auroramesh/functions/gateway"
)

// stepClass says how the generator treats a kind of step.
type stepClass int

const (
	ofWork         stepClass = iota
	ofLastingFault           // lasts until the step repair, or the next check
	ofBriefFault
	ofRepair
)

// stepKind is a kind of step.
type stepKind struct {
	name string
	// form has the parameters: see [step.field]. They name a site by its role, so that the generator chooses one at
	// which the step is likely to work.
	form string
	// weight says how often the generator draws the kind. If it is 0, the kind has a fixed place in a history.
	weight int
	class  stepClass
	// routes are the only routes with which the step may change something.
	routes []string
	// do reports whether the step was possible, and the site has accepted it.
	do func(*run, step) bool
}

// The routes that several steps use.
const (
	patchAlert    = "PATCH /api/v1/alerts/{id}"
	postEntry     = "POST /api/v1/alerts/{id}/timeline"
	postFile      = "POST /api/v1/files"
	postErasure   = "POST /api/v1/erasures"
	postCaseEntry = "POST /api/v1/cases/{id}/timeline"
	postIndicator = "POST /api/v1/indicators"
	putGate       = "PUT /api/v1/sharing/gates/{peer}/{direction}"
	patchGate     = "PATCH /api/v1/sharing/gates/{peer}/{direction}"
	deleteGate    = "DELETE /api/v1/sharing/gates/{peer}/{direction}"
	deleteMute    = "DELETE /api/v1/mutes/{id}"
)

const statuses = "resolved|resolved|false_positive|investigating"

var allStepKinds []*stepKind

// stepKinds returns all kinds of steps.
func stepKinds() []*stepKind { return allStepKinds }

// The steps refer to this list, so a declaration cannot fill it.
func init() {
	work := func(name, form string, weight int, do func(*run, step) bool, routes ...string) *stepKind {
		return &stepKind{name: name, form: form, weight: weight, routes: routes, do: do}
	}
	event := func(name, form string, weight int, class stepClass, do func(*run, step) bool) *stepKind {
		return &stepKind{name: name, form: form, weight: weight, class: class, do: do}
	}
	setting := func(name, form string) *stepKind { // it applies from the start
		return work(name, form, 0, func(*run, step) bool { return true })
	}
	allStepKinds = []*stepKind{
		setting("relay", ""),
		setting("postgres", "site"),
		setting("released", "site"), // it runs the newest release
		setting("retention", "site"),

		work("raise", "site +alert severity source label", 16, (*run).raise, "POST /api/v1/alerts"),
		work("record", "origin alert +host severity", 6, (*run).record, "POST /api/v1/alerts"),
		work("batch", "origin alert +host severity", 2, (*run).record, "POST /api/v1/alerts/batch"),
		work("ingest", "origin alert +host severity", 2, (*run).record, "POST /api/v1/ingest"),
		work("hec", "origin alert +host severity", 2, (*run).record, "POST /services/collector/event"),
		work("edit", "origin alert +title", 8, (*run).edit, patchAlert),
		work("rate", "origin alert severity", 5, (*run).edit, patchAlert),
		work("label", "origin alert red|red|amber|green", 6, (*run).edit, patchAlert),
		work("retract", "origin alert +reason", 2, (*run).edit, patchAlert),
		work("look", "site alert", 4, (*run).look), // the next closure at this site says what was seen now
		work("status", "site alert "+statuses+" +reason", 14, (*run).setStatus, patchAlert),
		work("bulk", "site alert "+statuses+" +reason", 3, (*run).setStatus, "POST /api/v1/alerts/status"),
		work("note", "site alert +note", 16, (*run).write, postEntry),
		work("private", "site alert +note", 2, (*run).write, postEntry),
		work("take", "site alert +owner", 7, (*run).write, postEntry),
		work("attach", "site alert +file", 5, (*run).write, postFile, postEntry),
		work("erase", "origin alert", 1, (*run).eraseAlert, postErasure),
		work("erase-log", "origin alert", 2, (*run).eraseAlert, postErasure),
		work("erase-entry", "origin alert", 4, (*run).eraseEntry, postErasure), // the last note or file

		work("case", "site +case peer", 3, (*run).openCase, "POST /api/v1/cases"),
		work("say", "participant case +note", 4, (*run).writeInCase, postCaseEntry),
		work("add", "origin case alert", 7, (*run).addToCase, postCaseEntry),
		work("invite", "participant case peer", 3, (*run).writeInCase, postCaseEntry),
		work("offer", "owner case peer", 3, (*run).writeInCase, postCaseEntry),
		work("accept", "invitee case", 4, (*run).writeInCase, postCaseEntry),
		work("withdraw", "owner case", 1, (*run).writeInCase, postCaseEntry),
		work("take-over", "participant case", 1, (*run).writeInCase, postCaseEntry),
		work("close-case", "owner case", 2, (*run).closeCase, postCaseEntry),

		work("watch", "site +value label", 3, (*run).watch, postIndicator),
		work("import", "site +value label", 1, (*run).watch, "POST /api/v1/indicators/import"),
		work("watch-case", "participant case +value", 1, (*run).watchCase, postCaseEntry,
			"POST /api/v1/cases/{id}/indicators"),
		work("rewatch", "author value red|amber", 3, (*run).watch, postIndicator),
		work("unwatch", "author value", 2, (*run).unwatch, "POST /api/v1/indicators/withdraw"),
		work("erase-value", "author value", 1, (*run).eraseValue, postErasure),

		work("gate", "site peer low|critical|no-hr|no-iocs", 8, (*run).setGate, putGate),
		work("reset", "site peer", 3, (*run).setGate, deleteGate),
		work("inbound", "site peer low|low|critical|no-hr", 3, (*run).setGate, patchGate),
		work("open-gates", "site", 0, (*run).openGates, putGate),
		work("policy", "+policy no-lab|all", 2, (*run).publish, postFile, "POST /api/v1/policy"),
		work("mute", "site high|critical", 3, (*run).mute, "POST /api/v1/mutes"), // the sensor scan, up to this severity
		work("unmute", "site", 3, (*run).unmute, deleteMute),
		work("function", "site", 3, (*run).saveFunction, "PUT /api/v1/functions/{name}"),
		work("no-function", "site", 1, (*run).removeFunction, "DELETE /api/v1/functions/{name}"),
		work("call", "site alert", 4, (*run).callFunction, "POST /api/v1/functions/{name}/calls"),
		work("replay", "site alert", 1, (*run).callFunction, "POST /api/v1/functions/{name}/replay"),
		work("consent", "site auto|auto|ask", 2, (*run).consent), // to the releases of the primary
		work("release", "peer +program", 4, (*run).decideRelease, postFile, "POST /api/v1/functions/{name}/releases"),
		work("rollback", "peer", 2, (*run).decideRelease, "POST /api/v1/functions/{name}/rollback"),
		work("recall", "peer", 1, (*run).decideRelease, "POST /api/v1/functions/{name}/withdraw"),
		work("approve", "site", 2, (*run).approve, "POST /api/v1/functions/{name}/approval"),

		work("wait", "1s|1s|2s|8s", 4, (*run).wait),
		work("excluded", "site alert", 0, (*run).awaitExclusion),
		work("backup", "site", 6, (*run).backUp),
		work("join", "", 2, (*run).join),
		work("upgrade", "site", 1, (*run).upgrade),
		event("kill", "site", 4, ofLastingFault, (*run).kill),
		event("freeze", "site", 2, ofLastingFault, (*run).freeze),
		event("lock", "site", 1, ofLastingFault, (*run).lock),                            // its SQLite database
		event("cut", "site closed|silent", 2, ofLastingFault, (*run).cut),                // from the primary
		event("isolate", "site closed|silent", 5, ofLastingFault, (*run).cut),            // also, no site reaches the standby
		event("restart", "site", 2, ofBriefFault, (*run).restart),                        // after a kill
		event("lose-streams", "site", 1, ofBriefFault, (*run).restart),                   // without the files of JetStream
		event("restore", "site", 4, ofBriefFault, (*run).restore),                        // its last backup
		{"wipe", "site", 1, ofBriefFault, []string{putGate, deleteMute}, (*run).restore}, // the same on a new machine
		event("repair", "faulty", 6, ofRepair, (*run).repair),
		work("age", "", 0, (*run).age),        // three days pass
		work("lose", "site", 0, (*run).check), // a check while this site is dead
		work("check", "", 0, (*run).check),    // ends all faults, and waits until the promises hold
	}
}

// kindNamed returns the kind of step with a name, or nil.
func kindNamed(name string) *stepKind {
	if i := slices.Index(kindNames(), name); i >= 0 {
		return stepKinds()[i]
	}
	return nil
}

func kindNames() (names []string) {
	for _, k := range stepKinds() {
		names = append(names, k.name)
	}
	return names
}

// noSteps has the routes that change something but are no steps, by the reason.
var noSteps = map[string][]string{
	"the console sends the same request to a function as a route that is a step": {
		"POST /alerts/evidence", "POST /alerts/matching", "POST /alerts/status", "POST /alerts/timeline",
		"POST /alerts/{id}/edit", "POST /cases", "POST /cases/{id}", "POST /cases/{id}/{form}", "POST /erasures",
		"POST /functions/calls", "POST /indicators", "POST /indicators/restore", "POST /indicators/withdraw", "POST /mutes",
		"POST /mutes/delete", "POST /policy", "POST /settings/sharing/{peer}/{direction}",
		"POST /functions/{name}/approval",
	},
	"the step hec uses the same handler under another path": {
		"POST /services/collector", "POST /services/collector/1.0", "POST /services/collector/event/1.0",
		"POST /services/collector/raw", "POST /services/collector/raw/1.0",
	},
	"it changes who may use one site, and nothing that sites exchange": {
		"POST /api/v1/access/keys", "DELETE /api/v1/access/keys/{id}", "POST /api/v1/access/people",
		"PATCH /api/v1/access/people/{name}", "DELETE /api/v1/access/people/{name}",
		"POST /api/v1/access/people/{name}/reset",
		"POST /settings/keys", "POST /settings/keys/{name}/replace", "POST /settings/keys/{name}/revoke",
		"POST /settings/people", "POST /settings/people/{name}/remove", "POST /settings/people/{name}/reset",
		"POST /settings/people/{name}/role", "POST /account/factor", "POST /account/no-factor", "POST /account/password",
		"POST /sign-in", "POST /sign-in/link", "GET /sign-in/owner", "GET /sign-in/callback", "POST /sign-out",
	},
	"it ends the exchange with a site, so that no promise holds for this site": {
		"DELETE /api/v1/sites/{id}", "PUT /api/v1/federation/trust/{site}", "DELETE /api/v1/federation/trust/{site}",
		"DELETE /api/v1/federation/certificates/{site}", "POST /settings/sites/{name}/revoke",
	},
	"the step join invites with the command": {"POST /api/v1/federation/invitations", "POST /settings/sites"},
	"a dead letter is a problem, so a history with one fails": {
		"POST /api/v1/deadletters/{id}/retry", "DELETE /api/v1/deadletters/{id}", "POST /deliveries/letters",
	},
	"a mark would hide a problem from the check": {
		"PUT /api/v1/problems/{id}/known", "DELETE /api/v1/problems/{id}/known", "POST /settings/problems/{id}/mark",
		"POST /settings/problems/{id}/unmark",
	},
	"it stores a report or a number that no other feature reads": {
		"POST /api/v1/federation/drills", "PUT /api/v1/system/agents",
	},
	"it tries a source or a target, and stores nothing": {
		"POST /api/v1/sources/{name}/test", "POST /api/v1/notifications/targets/{name}/test",
		"POST /settings/sources/{name}/test", "POST /settings/notifications/{name}/test",
	},
}

func TestEachRouteThatChangesSomethingIsStepOrSaysWhyNot(t *testing.T) {
	listed := slices.Concat(slices.Collect(maps.Values(noSteps))...)
	for _, k := range stepKinds() {
		listed = append(listed, k.routes...)
	}
	routes := gateway.ChangingRoutes()
	for _, route := range routes {
		if !slices.Contains(listed, route) {
			t.Errorf("make %s a step of the histories, or add it to noSteps with the reason", route)
		}
	}
	for _, route := range listed {
		if !slices.Contains(routes, route) {
			t.Errorf("%s is listed, but is no route that changes something", route)
		}
	}
}
