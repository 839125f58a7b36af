//go:build linux

package faults_test

import (
	"fmt"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// This file contains the promises about one alert.

func (a *shownAlert) isTakenBack() bool { return a.Retraction != nil || a.TLP == "red" }

// mayAwaitEdit applies recovery.md: an alert that is red only because a restore has undone its edit keeps its copies in
// cases. The model does not know which edits a restore has undone, so any restore of the origin counts.
func (a *knownAlert) mayAwaitEdit(own *shownAlert) bool {
	isEditedAndLabelled := len(a.did("edit")) > 0 && len(a.did("label")) > 0
	return own.Retraction == nil && a.label != "red" && a.isEditDoubtful && isEditedAndLabelled
}

// countEntries returns the number of entries with the text of a fact.
func (a *shownAlert) countEntries(f *fact) (n int) {
	for _, e := range a.timeline.Items {
		if string(e.Site) == f.site && slices.Contains(markedText.FindAllString(string(e.Body), -1), f.text) {
			n++
		}
	}
	return n
}

// state returns what all sites that get an alert must agree on, by its name.
func (a *shownAlert) state(hasErasedLog bool) map[string]string {
	status := a.Status
	if a.Origin != nil {
		status = a.Origin.Status
	}
	var owners, entries []string
	var noted []federation.SiteID
	for _, o := range a.Owners {
		owners = append(owners, o.Person)
	}
	slices.Sort(owners)
	for _, e := range a.timeline.Items {
		// erasure.md: the erasure of a raw log removes the notes of functions, at each site when it repeats the erasure.
		mayBeErased := hasErasedLog && e.Kind == "note" && !markedText.Match(e.Body)
		_, byFunction := e.FunctionNote()
		switch {
		case e.TLP == "red" || e.TLP == "amber+strict" || mayBeErased:
		case byFunction != "": // functions.md: a timeline shows identical notes once, except at 0.6.0
			noted = slices.Concat(noted, e.AlsoBy, []federation.SiteID{e.Site})
		default:
			texts := markedText.FindAllString(string(e.Body), -1)
			entries = append(entries, fmt.Sprint(e.Site, "/", e.Kind, "/", e.ID[len(e.ID)-4:], texts))
		}
	}
	return map[string]string{
		"version": fmt.Sprint(a.Version), "title": a.Title, "severity": string(a.Severity), "label": string(a.TLP),
		"description": a.Description,
		"assets":      fmt.Sprint(a.AffectedAssets), "retraction": fmt.Sprint(a.Retraction != nil), "status": string(status),
		"exclusion": fmt.Sprint(a.Origin != nil && a.Origin.ExcludedAt != nil), "owners": fmt.Sprint(owners),
		"timeline": strings.Join(entries, " "), "notes of functions": fmt.Sprint(slices.Sorted(slices.Values(noted))),
	}
}

func (j *judge) compare(a *knownAlert, site, other string) {
	if a.expiresAt[site] || a.expiresAt[other] {
		return
	}
	hasErasedLog := len(a.did("erase-log")) > 0
	theirs := j.views.copyAt(other, a).state(hasErasedLog)
	for name, value := range j.views.copyAt(site, a).state(hasErasedLog) {
		keepsMark := name == "exclusion" && (j.views[site].isReleased || j.views[other].isReleased)
		if theirs[name] != value && !keepsMark {
			j.findf(differs, "%s of %s: %s has %s, but %s has %s", name, a.name, site, value, other, theirs[name])
		}
	}
}

// mustHave reports whether a site is the origin of an alert, or the origin must send it each change now.
func (j *judge) mustHave(a *knownAlert, site string) bool {
	own := j.views.copyAt(a.origin, a)
	if own == nil || site == a.origin {
		return own != nil
	}
	isAgainstPolicy := own.Source == "lab" && j.excludesLab(j.views[a.origin].policy)
	// alerts.md: the closed alerts of a deleted mute rule are not shared.
	isMuted := own.MutedBy != "" || (a.wasClosedWhileMuted && closes(string(own.Status)))
	isExcluded := own.isTakenBack() || isMuted || isAgainstPolicy
	return !isExcluded && passes(j.gates[gateOf{a.origin, site, "outbound"}], own.Source, rank[string(own.Severity)])
}

func (j *judge) judgeAlert(a *knownAlert) {
	for site, v := range j.views {
		if n := len(v.alerts[a.id]); n > 1 {
			j.findf(lost, "%s has %s %d times", site, a.name, n)
			j.isFinal = true
		}
	}
	own := j.views.copyAt(a.origin, a)
	switch {
	case j.views[a.origin] == nil: // it is dead, or has never met the dead site
		j.judgeWithoutOrigin(a)
	case own == nil:
		isAtPeer := slices.ContainsFunc(j.views.sites(), func(site string) bool { return j.views.copyAt(site, a) != nil })
		if (isAtPeer || !a.facts[0].isDoubtful) && !a.expiresAt[a.origin] && len(a.did("erase")) == 0 {
			j.findf(lost, "%s at its origin %s", a.name, a.origin)
		}
	default:
		for _, site := range j.views.sites() {
			if site != a.origin {
				j.judgeCopy(a, own, site)
			}
		}
		if j.dead == "" && len(a.did("erase")) == 0 {
			j.judgeChanges(a, own)
			j.judgeEntries(a)
			j.judgeClosures(a, own)
		}
	}
}

// judgeWithoutOrigin requires that the sites agree if they say that they reach each other, and that a hub forwards
// the alert to those that it reaches.
func (j *judge) judgeWithoutOrigin(a *knownAlert) {
	reaches := func(from, to string) bool {
		here := j.views.copyAt(from, a)
		if here == nil || here.timeline.OriginAway == nil {
			return false
		}
		return slices.Contains(here.timeline.OriginAway.Reached, federation.SiteID(to))
	}
	for _, site := range j.views.sites() {
		for _, other := range j.views.sites() {
			if site < other && reaches(site, other) && reaches(other, site) {
				here, there := j.views.copyAt(site, a), j.views.copyAt(other, a)
				// guarantee.md: while the origin is away, a site gets no old alerts.
				if here.Version == there.Version || (!a.isOld && j.isForwarded(a, here, there)) {
					j.compare(a, site, other)
				}
			}
			_, hasInboundGate := j.gates[gateOf{other, a.origin, "inbound"}]
			isHub := site == primarySite || site == standbySite
			if isHub && reaches(site, other) && j.views.copyAt(other, a) == nil && !hasInboundGate && !a.isOld {
				j.findf(lost, "%s of the dead %s has not reached %s from %s", a.name, a.origin, other, site)
			}
		}
	}
}

// isForwarded reports whether the newer of two copies reaches other sites without its origin. By lost-site.md, this
// needs a hub with that version, or a retraction.
func (j *judge) isForwarded(a *knownAlert, here, there *shownAlert) bool {
	hasNewer := func(hub string) bool {
		atHub := j.views.copyAt(hub, a)
		return atHub != nil && atHub.Version >= max(here.Version, there.Version)
	}
	return here.Retraction != nil || there.Retraction != nil || hasNewer(primarySite) || hasNewer(standbySite)
}

func (j *judge) judgeCopy(a *knownAlert, own *shownAlert, site string) {
	here := j.views.copyAt(site, a)
	isOldAndClosed := a.isOld && (a.wasFinished || closes(string(own.Status)))
	// monitoring.md: the newest release neither sends nor requests the old alerts that a gate has excluded.
	hasRelease := j.isLateSiteReleased && (site == lateSite || a.origin == lateSite)
	isForNewerSites := a.isOld && hasRelease && (here == nil || here.Origin.ExcludedAt != nil)
	switch {
	case here != nil && own.isTakenBack():
		// sharing.md: behind a gate, the newest release misses the retraction of an old closed alert.
		isMissed := a.isOld && hasRelease && (closes(string(here.Status)) || closes(string(here.Origin.Status)))
		if here.Retraction == nil && !isMissed {
			j.findf(notTaken, "%s of %s at %s", a.name, a.origin, site)
		}
	case !j.mustHave(a, site), isForNewerSites:
	case here != nil:
		j.compare(a, a.origin, site)
	case !isOldAndClosed && !a.expiresAt[site]:
		gate, isSet := j.gates[gateOf{site, a.origin, "inbound"}]
		if !isSet || passes(gate, own.Source, rank[string(own.Severity)]) {
			j.findf(lost, "%s of %s has not reached %s", a.name, a.origin, site)
		}
	}
}

// judgeChanges requires that the origin has each record, and the last change of each kind.
func (j *judge) judgeChanges(a *knownAlert, own *shownAlert) {
	for _, f := range sure(a.did(recordSteps...)) {
		if !slices.Contains(own.AffectedAssets, sibling(f.text, "host")) {
			j.findf(lost, "%q: %s has the assets %v", f, a.name, own.AffectedAssets)
		}
	}
	isLastKept := map[string]func(*fact) bool{
		"edit":      func(f *fact) bool { return own.Title == f.text },
		"label":     func(f *fact) bool { return string(own.TLP) == f.choice },
		"rate":      func(f *fact) bool { return string(own.Severity) == f.severity || len(a.did(recordSteps...)) > 1 },
		"retract":   func(*fact) bool { return own.Retraction != nil },
		"erase-log": func(*fact) bool { return own.Erased != "" },
	}
	for kind, isKept := range isLastKept {
		if facts := sure(a.did(kind)); len(facts) > 0 && len(facts) == len(a.did(kind)) && !isKept(facts[len(facts)-1]) {
			j.findf(lost, "%q: %s has %v", facts[len(facts)-1], a.name, own.state(false))
		}
	}
}

// judgeEntries requires each entry once at its author and at the origin, and that each status follows its entries.
func (j *judge) judgeEntries(a *knownAlert) {
	for _, f := range a.did("note", "private", "take", "attach", "status", "bulk") {
		for _, site := range slices.Compact([]string{f.site, a.origin}) {
			here := j.views.copyAt(site, a)
			if here == nil || (f.staysHere && site != f.site) || a.expiresAt[site] || a.expiresAt[f.site] {
				continue
			}
			n := here.countEntries(f)
			isRepeatable := f.is("take") // sharing an alert again repeats its owner
			if (n == 0 && !f.isDoubtful && f.erasure == nil) || (n > 1 && !isRepeatable) {
				j.findf(lost, "%q: %s has it %d times", f, site, n)
			}
		}
	}
	isPlain := len(a.did(slices.Concat(recordSteps, []string{"rate", "label", "retract"})...)) == 1
	for _, site := range j.views.sites() {
		here := j.views.copyAt(site, a)
		mayBeReopened := site != a.origin && (!isPlain || a.origin == coveredSite || len(a.did("close-case")) > 0)
		// guarantee.md: peers return what they have, which can be a version without the entry of its status.
		hasLostEntry := here != nil && site == a.origin && slices.ContainsFunc(a.did("status", "bulk"), func(f *fact) bool {
			return f.site == site && f.isDoubtful && f.choice == string(here.Status) && here.countEntries(f) == 0
		})
		if here == nil || mayBeReopened || hasLostEntry || (site == a.origin && a.isWorseSinceRestore) {
			continue
		}
		if last, ok := here.lastStatusOf(site); ok && !strings.Contains(string(last.Body), `"to":"`+string(here.Status)+`"`) {
			j.findf(lost, "%s is %s at %s, whose last change was %s", a.name, here.Status, site, last.Body)
		}
	}
}

func (a *shownAlert) lastStatusOf(site string) (last ask.TimelineEntry, ok bool) {
	for _, e := range a.timeline.Items {
		if e.Kind == "status" && string(e.Site) == site && !e.At.Before(last.At) {
			last, ok = e, true
		}
	}
	return last, ok
}

// judgeClosures requires that no closure and no mute rule hides what its author has not seen, and that cover works.
func (j *judge) judgeClosures(a *knownAlert, own *shownAlert) {
	severity := rank[string(own.Severity)]
	isRated := slices.ContainsFunc(a.did("rate"), func(f *fact) bool { return rank[f.severity] >= severity })
	isOnlyMuted := own.MutedBy != "" && !closes(string(own.Status)) && own.Retraction == nil
	if isOnlyMuted && severity > j.mutedUpTo[a.origin] && !isRated {
		j.findf(hidden, "%s is %s and muted at %s", a.name, own.Severity, a.origin)
	}
	coversAll := func(s sight) bool {
		return (rank[string(s.severity)] >= severity || isRated) && s.assets >= own.AssetsTotal
	}
	if closes(string(own.Status)) && !slices.ContainsFunc(j.closures(a, historySites...), coversAll) {
		j.findf(hidden, "%s is %s with %d assets and closed at its origin, but its closers saw %v", a.name, own.Severity,
			own.AssetsTotal, j.closures(a, historySites...))
	}
	for _, site := range j.views.sites() {
		here := j.views.copyAt(site, a)
		isOnlyClosedHere := here != nil && closes(string(here.Status)) && !closes(string(own.Status)) && j.mustHave(a, site)
		coversSeverity := func(s sight) bool { return rank[string(s.severity)] >= severity }
		if isOnlyClosedHere && !j.views[site].isReleased && !slices.ContainsFunc(j.closures(a, site), coversSeverity) {
			j.findf(hidden, "%s is %s and closed at %s, whose closers saw %v", a.name, own.Severity, site, j.closures(a, site))
		}
	}
	if len(a.facts) == 2 && a.origin == coveredSite && j.wasAlwaysShared(a) {
		if f := a.facts[1]; f.site == standbySite && closes(f.choice) && !f.isDoubtful && string(own.Status) != f.choice {
			j.findf(lost, "%q: the covered origin has the status %s", f, own.Status)
		}
	}
}

// wasAlwaysShared reports whether no rule of the origin can have kept an alert from the covering site.
func (j *judge) wasAlwaysShared(a *knownAlert) bool {
	return a.first.source == "ids" && a.peak >= rank["high"] && !slices.ContainsFunc(j.rules, func(f *fact) bool {
		return f.is("gate") && f.site == a.origin && f.peer == standbySite && f.choice == "critical"
	})
}

// closures returns what people and functions at some sites saw when they closed an alert.
func (j *judge) closures(a *knownAlert, sites ...string) (sights []sight) {
	for _, f := range a.did("status", "bulk", "close-case") {
		if slices.Contains(sites, f.site) && (f.is("close-case") || closes(f.choice)) {
			sights = append(sights, f.sight)
		}
	}
	for _, f := range a.did("add") { // a closer without the alert sees the copy in the case
		closesCase := func(c *fact) bool { return c.is("close-case") && slices.Contains(sites, c.site) }
		if slices.ContainsFunc(j.cases[f.inCase].facts, closesCase) {
			sights = append(sights, f.sight)
		}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, site := range sites {
		sights = append(sights, j.functionSights[[2]string{site, a.id}]...)
	}
	return sights
}
