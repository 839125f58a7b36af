// Package doctor examines a site and reports problems with their solutions. A check runs only if the checks that it
// depends on have succeeded, so that the report names causes and not their symptoms. For example, without NATS it does
// not list the functions that do not answer. The examination changes nothing.
//
// Package health has the checks of a running site. This one adds those of the local machine, and past events.
package doctor

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// checkTimeout limits the time of one check.
const checkTimeout = 10 * time.Second

// Config describes the site to examine.
type Config struct {
	Settings settings.Settings
	// Unknown are the variables that look like settings, but are none.
	Unknown []settings.UnknownVariable
	Version string
	// NATS contains additional options for the NATS connection, such as credentials.
	NATS []nats.Option
	// OpenStore opens the database of the site.
	OpenStore func(context.Context) (*store.Store, error)
	Now       func() time.Time
}

// Finding is a problem and its solution.
type Finding struct {
	Problem  string `json:"wrong"`
	Solution string `json:"mend"`
}

// Values of [Result.Status].
const (
	OK      = "ok"
	Failed  = "wrong"
	Skipped = "skipped"
)

// Result is the result of one check.
type Result struct {
	Check    string    `json:"check"`
	Status   string    `json:"status"`            // OK, Failed or Skipped
	Because  string    `json:"because,omitempty"` // the required check that did not succeed, if Status is Skipped
	Findings []Finding `json:"findings,omitempty"`
	Notes    []string  `json:"notes,omitempty"` // facts that are no problem
}

// Report is the result of all checks.
type Report struct {
	SiteID  string    `json:"site_id"`
	At      time.Time `json:"at"`
	Healthy bool      `json:"healthy"`
	// Problems are those that the running site reports about itself. Those of its links and the storms of peers in its
	// queue follow, but do not make it unhealthy.
	Problems []federation.SiteProblem `json:"problems,omitempty"`
	Checks   []Result                 `json:"checks"`
}

// check is one check. It runs only if all checks that are named in needs have succeeded.
type check struct {
	name  string
	needs []string
	run   func(context.Context, *probe) []Finding // nil if the check of this name in package health does everything
}

// probe contains the connections to the examined site, which the checks share.
type probe struct {
	Config
	bus   *function.Bus
	store *store.Store
	// passed contains true for each check that has succeeded, and false for each that has not. The key is the name of
	// the check.
	passed map[string]bool
	// natsErrors receives the asynchronous errors of the connection, such as missing permissions.
	natsErrors chan error
	notes      []string // of the running check
}

// checks lists all checks in the order in which they run. Each check comes after the checks that it needs.
var checks = []check{
	{"nats", nil, connect},
	{"machines", []string{"nats"}, nil},
	{"settings", nil, checkSettings},
	{"jetstream", []string{"nats"}, nil},
	{"domain", []string{"nats", "jetstream"}, nil},
	{"permissions", []string{"nats"}, permissions},
	{"clock", []string{"nats", "jetstream"}, clock},
	{"database", nil, database},
	{"migrations", []string{"database"}, migrations},
	{"site-id", []string{"nats"}, siteID},
	{"discovery", nil, localDiscovery},
	{"connections", []string{"database"}, nil},
	{"certificates", nil, certificates},
	{"ports", nil, ports},
	{"sign-in", nil, signIn},
	{"functions", []string{"nats", "permissions"}, functionHealth},
	{"own-functions", []string{"functions", "database", "migrations"}, ownFunctions},
	{"sources", []string{"functions", "database", "migrations"}, sources},
	{"streams", []string{"nats", "jetstream", "permissions"}, nil},
	{"schedules", []string{"streams"}, nil},
	{"heartbeat", []string{"clock", "functions", "database", "migrations"}, nil},
	{"consumers", []string{"streams", "database", "migrations"}, nil},
	{"hubs", nil, dialHubs},
	{"leafnode", []string{"nats", "database", "migrations"}, leafnode},
	{"roster", []string{"nats", "database", "migrations"}, checkRoster},
	{"exchange", []string{"database", "migrations"}, nil},
	{"keys", []string{"database", "migrations"}, keys},
	{"violations", []string{"database", "migrations"}, violations},
	{"audit", []string{"database", "migrations"}, nil},
	{"peer-clocks", []string{"database", "migrations"}, peerClocks},
	{"backup", []string{"database", "migrations"}, lastBackup},
	{"restore", []string{"database", "migrations"}, lostAlerts},
	{"absence", []string{"database", "migrations"}, absence},
	{"hold", []string{"database", "migrations"}, holds},
	{"policy", []string{"database", "migrations"}, policy},
	{"block-lists", []string{"functions", "database", "migrations"}, blockLists},
	{"closing", nil, closing},
	{"notifications", []string{"database", "migrations"}, notifications},
}

// Names returns the names of the checks in the order in which they run.
func Names() []string {
	names := make([]string, len(checks))
	for i, c := range checks {
		names[i] = c.name
	}
	return names
}

// Examine runs all checks.
func Examine(ctx context.Context, c Config) Report {
	p := &probe{Config: c, passed: map[string]bool{}, natsErrors: make(chan error, 64)}
	defer p.close()
	report := Report{SiteID: c.Settings.SiteID, At: c.Now().UTC(), Healthy: true}
	for _, check := range checks {
		r := Result{Check: check.name, Status: OK}
		for _, need := range check.needs {
			if !p.passed[need] {
				r.Status, r.Because = Skipped, need
				break
			}
		}
		if r.Status == OK {
			ctx, cancel := context.WithTimeout(ctx, checkTimeout)
			if check.run == nil {
				r.Findings = p.registered(ctx, check.name)
			} else {
				r.Findings = check.run(ctx, p)
			}
			r.Notes, p.notes = p.notes, nil
			cancel()
		}
		if len(r.Findings) > 0 {
			r.Status, report.Healthy = Failed, false
		}
		p.passed[check.name] = r.Status == OK
		report.Checks = append(report.Checks, r)
	}
	own, others := p.siteProblems(ctx)
	report.Problems, report.Healthy = slices.Concat(own, others), report.Healthy && len(own) == 0
	return report
}

func (p *probe) close() {
	if p.bus != nil {
		p.bus.Conn().Close()
	}
	if p.store != nil {
		_ = p.store.Close() // nothing was written
	}
}

// found returns a list with one finding.
func found(problem, solution string) []Finding {
	return []Finding{{Problem: problem, Solution: solution}}
}

// unreadable returns a finding for data that cannot be read from the database.
func unreadable(what string, err error) []Finding {
	return found("cannot read "+what+": "+err.Error(), "Check the database.")
}

func list(names []string) string { return strings.Join(names, ", ") }
