//go:build linux

package faults_test

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// The model notes what the sites have accepted, and who may know it. It follows the manual, and uses no rule of the
// product.

var rank = map[string]int{"low": 1, "medium": 2, "high": 3, "critical": 4}

func closes(status string) bool { return status == "resolved" || status == "false_positive" }

// recordSteps are the steps in which a sensor sends a record.
var recordSteps = []string{"raise", "record", "batch", "ingest", "hec"}

type siteSet map[string]bool

type gateOf struct{ site, peer, direction string }

// sight is the severity and the number of assets that a person or a function has seen.
type sight struct {
	severity federation.Severity
	assets   int
}

func sightOf(a federation.Alert) sight { return sight{a.Severity, a.AssetsTotal} }

func (s sight) asRequest() *federation.Seen {
	return &federation.Seen{Severity: s.severity, AssetsTotal: &s.assets}
}

// fact is a step that a site has accepted.
type fact struct {
	step
	number int
	// isDoubtful is set if an exception of the manual allows the loss of the fact.
	isDoubtful bool
	// staysHere is set for an entry that may never leave its site. isBlocked is set if it puts a value on block lists.
	staysHere, isBlocked bool
	sight                sight // of a closure
	isLooser             bool  // than the label before it
	entryID, sha256      string
	erasure              *fact // of this entry
}

// knownAlert is an alert that a site has accepted.
type knownAlert struct {
	name, id, origin string
	first            step // has its title, its sensor and its IOC
	label            string
	peak             int     // rank of its highest severity
	isMuted          bool    // since it was raised
	readers          siteSet // the peers that were ever allowed to get it
	facts            []*fact
	looks            map[string]sight // by site
	// secrets are the titles that an edit has removed while the alert was red. isEditDoubtful is set if a restore may
	// have undone the last edit.
	secrets        []string
	isEditDoubtful bool
	// wasClosedWhileMuted is set if the alert was closed when its mute rule was deleted or exceeded.
	wasClosedWhileMuted bool
	// isWorseSinceRestore is set if a closure may not have seen a change, because a recovery has merged both.
	isWorseSinceRestore bool
	// isOld is set by the step age, and wasFinished if the alert needed no work then. expiresAt has the sites whose
	// retention may delete it.
	isOld, wasFinished bool
	expiresAt          siteSet
}

// did returns the facts of some kinds.
func (a *knownAlert) did(kinds ...string) []*fact {
	return slices.DeleteFunc(slices.Clone(a.facts), func(f *fact) bool { return !f.is(kinds...) })
}

func sure(facts []*fact) []*fact {
	return slices.DeleteFunc(slices.Clone(facts), func(f *fact) bool { return f.isDoubtful })
}

// content returns the texts that the alert itself has or had, without its IOC and its raw logs.
func (a *knownAlert) content() []string {
	texts := []string{a.first.text}
	for _, f := range a.did(recordSteps...) {
		texts = append(texts, sibling(f.text, "host"))
	}
	for _, f := range a.did("edit") {
		texts = append(texts, f.text)
	}
	return texts
}

// removeTitles notes an edit of the title, before its fact is added.
func (a *knownAlert) removeTitles() {
	if a.label == "red" {
		a.secrets = slices.DeleteFunc(a.content(), func(text string) bool { return strings.HasPrefix(text, "host") })
		a.isEditDoubtful = false
	}
}

// withoutSecrets returns those texts of an alert that may leave its origin.
func (m *model) withoutSecrets(a *knownAlert, texts ...string) []string {
	isSecret := func(text string) bool { return slices.Contains(a.secrets, text) && !m.isUnguarded(a.origin) }
	return slices.DeleteFunc(texts, isSecret)
}

func (a *knownAlert) ioc() string { return sibling(a.first.text, "ioc") }

type knownCase struct {
	name, id string
	readers  siteSet
	texts    []string
	facts    []*fact
	alerts   []*knownAlert
	isOld    bool // it was closed before the step age, so retention may delete it
}

// restoration is a restore since the last check.
type restoration struct {
	site     string
	backupAt int
	isWiped  bool
	// isUnguarded is set if the site has lost a restriction. The guarantee then lets the old rules apply for a while.
	isUnguarded bool
	// lostPolicy is the last policy of the restored publisher if no peer applies it.
	lostPolicy *fact
}

type model struct {
	number, checkedAt int    // of the present step, and of the last check
	remark            string // on the present step, such as the reason of a rejection

	alerts []*knownAlert
	cases  map[string]*knownCase // by name
	values map[string][]*fact    // by the name of an indicator
	rules  []*fact               // changes of gates, policies and mute rules
	gates  map[gateOf]string
	// mutedUpTo has, by site, the rank up to which it mutes the sensor scan.
	mutedUpTo map[string]int
	// isLabExcluded is set if all sites are known to apply a policy without the sensor lab.
	isLabExcluded bool
	mayKnow       map[string]siteSet // by text
	restored      restoration
	lostFiles     map[string]bool         // by SHA-256, the files that a restore may have lost
	releases      map[string]*releaseLine // by site

	mu             sync.Mutex
	functionSights map[[2]string][]sight // by site and ID at the origin
}

func newModel() *model {
	return &model{
		cases: map[string]*knownCase{}, values: map[string][]*fact{}, gates: map[gateOf]string{}, mutedUpTo: map[string]int{},
		mayKnow: map[string]siteSet{}, lostFiles: map[string]bool{}, functionSights: map[[2]string][]sight{},
		releases: map[string]*releaseLine{},
	}
}

// addAlert adds the alert that the step s has created with the subject of the step first.
func (m *model) addAlert(id string, first, s step) *knownAlert {
	a := &knownAlert{
		name: first.text, id: id, origin: s.site, first: first, label: first.label, readers: siteSet{},
		isMuted: first.source == "scan" && rank[s.severity] <= m.mutedUpTo[s.site],
		looks:   map[string]sight{}, expiresAt: siteSet{},
	}
	if s != first {
		a.name += "/" + s.text
	}
	m.alerts = append(m.alerts, a)
	return a
}

// latest returns the last alert with the title of a step, or nil.
func (m *model) latest(title string) *knownAlert {
	for _, a := range slices.Backward(m.alerts) {
		if a.first.text == title {
			return a
		}
	}
	return nil
}

// withID returns the alert with an ID at its origin, or nil.
func (m *model) withID(id string) *knownAlert {
	if i := slices.IndexFunc(m.alerts, func(a *knownAlert) bool { return a.id == id }); i >= 0 {
		return m.alerts[i]
	}
	return nil
}

// accept notes a step on an alert.
func (m *model) accept(s step, a *knownAlert) *fact {
	f := &fact{step: s, number: m.number}
	isRedEntry := s.site == a.origin && a.label == "red" && s.is("note", "attach", "status", "bulk")
	f.staysHere = s.is("private") || (isRedEntry && !m.isUnguarded(a.origin))
	if s.is("label") {
		f.isLooser = federation.TLP(a.label).Stricter(federation.TLP(s.choice))
		a.label = s.choice
		if a.isEditDoubtful { // the person may see an old title, and allows its sharing
			a.secrets = nil
		}
	}
	a.peak = max(a.peak, rank[s.severity])
	a.isMuted = a.isMuted && a.peak <= m.mutedUpTo[a.origin]
	if !s.is("note", "private", "attach", "take", "add", "erase-entry") {
		m.changedEarly(a)
	}
	isLostChange := func(f *fact) bool { return f.severity != "" && f.number > m.restored.backupAt }
	if a.origin == m.restored.site && (s.severity != "" || slices.ContainsFunc(a.facts[min(len(a.facts), 1):], isLostChange)) {
		a.isWorseSinceRestore = true
	}
	a.facts = append(a.facts, f)
	return f
}

// changedEarly applies an exception of recovery.md: if a restored site changes an alert before its newer version has
// returned, this version is lost.
func (m *model) changedEarly(a *knownAlert) {
	if a.origin != m.restored.site {
		return
	}
	for _, f := range a.did(slices.Concat(recordSteps[1:], []string{"edit"})...) {
		f.isDoubtful = f.isDoubtful || f.number > m.restored.backupAt
	}
}

func (m *model) acceptInCase(s step, c *knownCase) {
	c.facts = append(c.facts, &fact{step: s, number: m.number})
	c.texts = append(c.texts, s.text)
	c.readers[s.site] = c.readers[s.site] || s.is("case")
	c.readers[s.peer] = true
}

// copyInto notes that the participants of a case may read an alert as it is now.
func (m *model) copyInto(c *knownCase, a *knownAlert) {
	c.alerts = append(c.alerts, a)
	if a.label != "red" || m.isUnguarded(a.origin) {
		c.texts = slices.Concat(c.texts, m.withoutSecrets(a, a.content()...), []string{a.ioc()})
	}
}

// acceptValue notes a step on an indicator. recovery.md: a withdrawal that a peer returns overrides an early change.
func (m *model) acceptValue(s step, name string, isBlocked bool) {
	isEarly := s.site == m.restored.site && s.is("rewatch") && isBlocked
	m.values[name] = append(m.values[name], &fact{step: s, number: m.number, isBlocked: isBlocked, isDoubtful: isEarly})
	if m.allow(s.site, name); isBlocked {
		for _, site := range historySites {
			m.allow(site, name)
		}
	}
}

func (m *model) acceptRule(s step) {
	m.rules = append(m.rules, &fact{step: s, number: m.number})
	for _, a := range m.alerts {
		if s.is("mute", "unmute") && a.origin == s.site && a.first.source == "scan" {
			m.changedEarly(a)
		}
	}
}

// unmuted notes the end of the mute rules of a site, which have hidden the given alerts.
func (m *model) unmuted(site string, muted []federation.Alert) {
	delete(m.mutedUpTo, site)
	for _, own := range muted {
		if a := m.withID(own.ID); a != nil && closes(string(own.Status)) {
			a.wasClosedWhileMuted = true
		}
	}
	for _, a := range m.alerts {
		a.isMuted = a.isMuted && a.origin != site
	}
}

func (m *model) closedByFunction(site string, a federation.Alert) {
	m.mu.Lock()
	defer m.mu.Unlock()
	key := [2]string{site, idAtOrigin(a)}
	m.functionSights[key] = append(m.functionSights[key], sightOf(a))
}

func (m *model) isUnguarded(site string) bool {
	return m.restored.site == site && m.restored.isUnguarded
}

// passes reports whether a gate admits an alert of a sensor with the rank of a severity.
func passes(gate, source string, severity int) bool {
	least := map[string]int{"low": rank["low"], "critical": rank["critical"]}[gate]
	if least == 0 {
		least = rank["high"]
	}
	return severity >= least && (gate != "no-hr" || source != "hr")
}

// maySend reports whether the origin of an alert may send it to a peer now.
func (m *model) maySend(a *knownAlert, peer string) bool {
	isExcluded := a.label == "red" || a.isMuted || (m.isLabExcluded && a.first.source == "lab")
	gate := m.gates[gateOf{a.origin, peer, "outbound"}]
	return m.isUnguarded(a.origin) || (!isExcluded && passes(gate, a.first.source, a.peak))
}

func (m *model) allow(site string, texts ...string) {
	for _, text := range texts {
		if m.mayKnow[text] == nil {
			m.mayKnow[text] = siteSet{}
		}
		m.mayKnow[text][site] = true
	}
}

// spread notes which texts each site may have got by now. It is called after each step.
func (m *model) spread() {
	for _, a := range m.alerts {
		for _, site := range historySites {
			m.spreadAlert(a, site)
		}
	}
	for _, c := range m.cases {
		for site, reads := range c.readers {
			if reads {
				m.allow(site, c.texts...)
			}
		}
	}
}

func (m *model) spreadAlert(a *knownAlert, site string) {
	isOrigin := site == a.origin
	gets := isOrigin || m.maySend(a, site)
	if gets {
		a.readers[site] = true
		m.allow(site, m.withoutSecrets(a, a.content()...)...)
		if isOrigin || m.isUnguarded(a.origin) || m.gates[gateOf{a.origin, site, "outbound"}] != "no-iocs" {
			m.allow(site, a.ioc())
		}
	}
	for _, f := range a.facts {
		// While an origin is away, the sites with the alert exchange their own entries.
		isBetweenPeers := f.site != a.origin && a.readers[site]
		if f.site == site || (!f.staysHere && (gets || isBetweenPeers)) {
			m.allow(site, m.withoutSecrets(a, f.text)...)
			if f.is(recordSteps...) {
				m.allow(site, sibling(f.text, "log"))
			}
		}
	}
}

// facts returns all facts.
func (m *model) facts() []*fact {
	all := slices.Concat(m.rules, slices.Concat(slices.Collect(maps.Values(m.values))...))
	for _, a := range m.alerts {
		all = append(all, a.facts...)
	}
	for _, c := range m.cases {
		all = append(all, c.facts...)
	}
	return all
}

// wentBack notes a restore. The site can lose its later work unless a peer shows it. It keeps its restrictions, except
// on a new machine.
func (m *model) wentBack(r restoration, peers views) {
	isShown := func(f *fact) bool {
		return slices.ContainsFunc(peers.sites(), func(site string) bool {
			if f.is("edit") || f.is(recordSteps...) { // recovery.md: only shared alerts return, not their copies in cases
				return peers[site].inAlerts[f.text] != ""
			}
			return peers[site].texts[f.text] != ""
		})
	}
	for _, f := range m.facts() {
		if f.site != r.site || f.number < r.backupAt {
			continue
		}
		isRestriction := f.is("label", "rate", "retract", "erase", "erase-log", "erase-entry", "erase-value",
			"unwatch", "gate", "reset", "open-gates", "mute", "policy") || (f.is("rewatch") && !f.isBlocked)
		r.isUnguarded = r.isUnguarded || (isRestriction && r.isWiped)
		if isRestriction {
			// recovery.md: if an alert returns, the stricter label remains.
			f.isDoubtful = f.isDoubtful || r.isWiped || f.is("policy") || f.isLooser
		} else {
			f.isDoubtful = f.isDoubtful || f.text == "" || !isShown(f)
		}
		m.lostFiles[f.sha256] = true
		if f.is("policy") {
			r.lostPolicy = f
			if slices.ContainsFunc(peers.sites(), func(site string) bool { return peers[site].policy == f.text }) {
				r.lostPolicy = nil
			}
		}
	}
	for _, a := range m.alerts { // the title does not tell, because a later alert can have the same one
		isAtPeer := slices.ContainsFunc(peers.sites(), func(site string) bool {
			return peers.copyAt(site, a) != nil && !a.expiresAt[site]
		})
		if first := a.facts[0]; first.site == r.site && first.number >= r.backupAt && !isAtPeer {
			first.isDoubtful = true
		}
		a.isEditDoubtful = a.isEditDoubtful || a.origin == r.site
	}
	m.restored = r
}

// aged notes that all alerts have become old.
func (m *model) aged(all views, hasRetention func(site string) bool) {
	isFinished := func(a *shownAlert) bool {
		return a == nil || closes(string(a.Status)) || a.Retraction != nil || a.MutedBy != ""
	}
	for _, c := range m.cases {
		c.isOld = slices.ContainsFunc(c.facts, func(f *fact) bool { return f.is("close-case") })
	}
	for _, a := range m.alerts {
		a.isOld = true
		a.wasFinished = isFinished(all.copyAt(a.origin, a))
		for _, site := range all.sites() {
			here := all.copyAt(site, a)
			a.expiresAt[site] = hasRetention(site) && (a.wasFinished || (here != nil && isFinished(here)))
		}
	}
}

// checked notes that all promises hold in a mesh without faults, so that no recovery is open any more.
func (m *model) checked(all views) {
	m.checkedAt = m.number
	m.isLabExcluded = m.excludesLab(all[primarySite].policy)
	for _, a := range m.alerts {
		if own := all.copyAt(a.origin, a); own != nil && m.isUnguarded(a.origin) {
			a.label = string(own.TLP)
			a.isMuted = false
		}
	}
	m.restored = restoration{}
}

func (m *model) excludesLab(policy string) bool {
	return slices.ContainsFunc(m.rules, func(f *fact) bool {
		return f.is("policy") && f.text == policy && f.choice == "no-lab"
	})
}
