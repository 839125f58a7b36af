// Package scenario generates the alerts of simulated attacks. Each scenario has several alerts in the order in which a
// SOC would see them, with matching techniques and IOCs. All values are fictitious: addresses and names are from the
// ranges for documentation, and hashes are random.
//
// The same scenario and seed always produce the same alerts, so a second run produces duplicates. After its last alert,
// a scenario starts again with other hosts, names and files. The storm continues with its noise.
package scenario

import (
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Scenario is a simulated attack.
type Scenario struct {
	Name    string
	Summary string // one sentence
	alerts  func(*actors) []alert
	// A long scenario has these instead of alerts.
	length int
	nth    func(seed uint64, i int) alert
}

// alert is one alert of a scenario.
type alert struct {
	severity    federation.Severity
	source      string
	title       string
	techniques  []string
	assetType   string
	description string
	assets      []string
	iocs        []federation.IOC
	rawLog      string
}

// All returns every scenario.
func All() []Scenario {
	return []Scenario{c2Beacon, ransomware, lateralMovement, phishing, dataExfiltration, bruteForce, storm}
}

// Names returns the name of every scenario.
func Names() []string {
	var names []string
	for _, s := range All() {
		names = append(names, s.Name)
	}
	return names
}

// Len returns the number of alerts.
func (s Scenario) Len() int {
	if s.nth != nil {
		return s.length
	}
	return len(s.alerts(&actors{}))
}

func (s Scenario) alertAt(seed uint64, i int) alert {
	if s.nth != nil {
		return s.nth(seed, i)
	}
	n := s.Len()
	return s.alerts(newActors(rand.New(rand.NewPCG(seed, uint64(i/n)))))[i%n]
}

// Severities returns the severity of each alert, in order.
func (s Scenario) Severities() []federation.Severity {
	var all []federation.Severity
	for i := range s.Len() {
		all = append(all, s.alertAt(0, i).severity)
	}
	return all
}

// Run is a scenario with a seed.
type Run struct {
	Scenario
	Seed uint64
}

// New returns the scenario with the given name and seed.
func New(name string, seed uint64) (Run, error) {
	all := All()
	i := slices.IndexFunc(all, func(s Scenario) bool { return s.Name == name })
	if i < 0 {
		var wrong fault.Fields
		wrong.Add("scenario", name, strings.Join(Names(), ", "))
		return Run{}, wrong.Err("unknown scenario")
	}
	return Run{Scenario: all[i], Seed: seed}, nil
}

// Alert returns the alert with the index i, without a time.
func (r Run) Alert(i int) federation.NewAlert {
	a := r.alertAt(r.Seed, i)
	return federation.NewAlert{
		Title: a.title, Description: a.description, Severity: a.severity, Source: a.source, AssetType: a.assetType,
		AffectedAssets: a.assets, IOCs: federation.IOCInput{Items: federation.CanonicalIOCs(a.iocs)},
		MitreTechniques: a.techniques, RawLog: federation.RawLog(a.rawLog),
	}
}
