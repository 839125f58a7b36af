//go:build linux

package faults_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

// The promises. Each finding begins with the one that is broken.
const (
	lost     = "lost, doubled or undone"
	differs  = "the sites disagree"
	leaked   = "leaked"
	notTaken = "not taken back"
	hidden   = "hidden"
	silent   = "silent, or a problem remains"
)

// patience is the time after which a check fails.
const patience = 150 * time.Second

// check ends all faults, and waits until the promises hold for a whole interval of reconciliation. For the step lose,
// one site stays dead.
func (r *run) check(s step) bool {
	dead := ""
	if s.is("lose") && r.sites[s.site] != nil {
		dead = s.site
		r.repair(s)
		r.kill(s)
	}
	for id := range r.sites {
		if id != dead {
			r.repair(step{site: id})
		}
	}
	began, rightSince, skips := time.Now(), time.Now(), 0
	for ; len(r.wrong) == 0; r.fatal(backoff.Sleep(r.t.Context(), 3*time.Second)) {
		j := r.judge(dead)
		if len(j.findings) == 0 && time.Since(rightSince) > reconcileEvery {
			if j = r.judgeThoroughly(j); len(j.findings) == 0 {
				r.pass(j)
				break
			}
		}
		if len(j.findings) > 0 {
			rightSince = time.Now()
			r.remark = "last waited for " + j.findings[0]
		}
		if isOverdue := time.Since(began) > patience && len(j.findings) > 0; isOverdue || j.isFinal {
			r.wrong = append(r.wrong, j.findings...)
			r.keepViews(j.views)
		}
		r.endHold(j.views)
		if dead == "" && time.Since(began) > rosterTime && r.isLateSiteForgotten() {
			r.inviteLateSiteAgain()
			began = time.Now()
		}
		if r.mayTakeMinutes() && dead == "" && skips < 2 && time.Since(began) > time.Duration(skips+1)*patience/4 {
			r.advance(5*time.Minute + 30*time.Second)
			skips++
		}
	}
	return true
}

// mayTakeMinutes reports whether the manual allows ten minutes for a comparison: in relay mode, and for old alerts.
// The check then sets the clocks ahead instead of waiting.
func (r *run) mayTakeMinutes() bool { return r.has("relay", "") || r.ahead() > 0 }

func (r *run) pass(j *judge) {
	if j.dead == "" {
		r.checked(j.views)
	}
}

// endHold ends the hold of a restored site in the two cases in which its operator must: it has lost restrictions on a
// new machine, or it has lost a policy that no peer has got.
func (r *run) endHold(all views) {
	v := all[r.restored.site]
	if v == nil {
		return
	}
	for _, p := range v.problems {
		if p.Kind != "hold" || string(p.Site) != r.restored.site {
			continue
		}
		if r.restored.isWiped {
			r.sites[r.restored.site].Run("sharing", "resume", "--yes")
		} else if lost := r.restored.lostPolicy; lost != nil {
			r.publish(lost.step) // the check tries again after a failure
		}
		return
	}
}

// rosterTime is the time in which a restored primary learns of later joins from its peers.
const rosterTime = 20 * time.Second

// isLateSiteForgotten reports whether only the lost machine of the primary has known the late site.
func (r *run) isLateSiteForgotten() bool {
	if r.sites[lateSite] == nil || r.restored.site != primarySite || !r.restored.isWiped {
		return false
	}
	hasMet := func(s *historySite) bool { return s.id != lateSite && r.get(s, "/api/v1/sites/"+lateSite, nil) }
	return !slices.ContainsFunc(r.workingSites(), hasMet) &&
		!strings.Contains(r.sites[primarySite].Run("authority", "list"), "\n"+lateSite+" ")
}

// inviteLateSiteAgain does what restore.md asks of the operator if the restored primary lacks a site.
func (r *run) inviteLateSiteAgain() {
	late := r.sites[lateSite]
	late.Stop()
	late.Join(r.sites[primarySite].Site, "--hub", late.Line.Addr())
	r.start(late)
}

// judge compares what the sites show with the model.
type judge struct {
	*model
	all       views  // of the working sites
	views     views  // without the sites that have never met the dead one
	dead      string // a site that does not run, or ""
	isRelayed bool
	// isLateSiteReleased is set if the late site has begun with the newest release.
	isLateSiteReleased bool
	findings           []string
	isFinal            bool // a finding cannot end by waiting
}

func (j *judge) findf(promise, format string, args ...any) {
	j.findings = append(j.findings, promise+": "+fmt.Sprintf(format, args...))
}

func (r *run) judge(dead string) *judge {
	j := &judge{
		model: r.model, all: r.views(), dead: dead,
		isRelayed: r.has("relay", ""), isLateSiteReleased: r.has("released", lateSite),
	}
	j.views = maps.Clone(j.all)
	maps.DeleteFunc(j.views, func(site string, _ *view) bool { return r.hasNeverMet(site, dead) })
	j.judgeLeaks()
	j.judgeProblems()
	if dead != "" && r.restored.site != "" { // the recovery can wait for the dead site
		return j
	}
	restored := r.sites[r.restored.site]
	if restored != nil && !strings.Contains(restored.Process().Log(r.t)[r.restoredLog:], "recovery finished") {
		j.findf(silent, "%s has not finished its recovery", restored.id)
	}
	for _, a := range r.alerts {
		j.judgeAlert(a)
	}
	for _, c := range r.cases {
		j.judgeCase(c)
	}
	for name, facts := range r.values {
		j.judgeValue(name, facts)
	}
	j.judgePolicy()
	j.judgeReleases()
	return j
}

// hasNeverMet reports whether the late site has joined too late for a site to learn of a dead one, whose data it then
// does not get (lost-site.md). The primary knows each site that it has invited, unless a restore has undone this.
func (r *run) hasNeverMet(site, dead string) bool {
	isLate := dead != "" && (site == lateSite || dead == lateSite)
	hasInvited := site == primarySite && r.restored.site != primarySite
	return isLate && !hasInvited && !r.get(r.sites[site], "/api/v1/sites/"+dead, nil)
}

var emptyOutbox = regexp.MustCompile(`(?m)^aurora_outbox_messages\S* 0$`)

// judgeThoroughly adds the checks that take long: the tables, the outbox and the files.
func (r *run) judgeThoroughly(j *judge) *judge {
	for _, site := range r.workingSites() {
		r.addTables(site, j.all[site.id])
	}
	if j.judgeLeaks(); j.dead != "" {
		return j
	}
	r.judgeReleasedFiles(j)
	for _, site := range r.workingSites() { // a message that stays becomes a problem only after the check
		var metrics []byte
		if r.mustGet(site, "/metrics", &metrics); !emptyOutbox.Match(metrics) {
			j.findf(silent, "%s has messages in its outbox", site.id)
		}
	}
	for _, a := range r.alerts {
		for _, f := range a.did("attach") {
			for _, site := range r.workingSites() {
				r.judgeFile(j, a, f, site)
			}
		}
	}
	return j
}

func (r *run) judgeFile(j *judge, a *knownAlert, f *fact, site *historySite) {
	status, content, err := r.try(site, "GET", "/api/v1/files/"+f.sha256, nil)
	opens := err == nil && string(content) == fileContent(f.text)
	here := j.views.copyAt(site.id, a)
	isListed := here != nil && here.countEntries(f) > 0
	isReachable := site.id == f.site || (j.mustHave(a, site.id) && j.mustHave(a, f.site))
	switch {
	case opens && (!r.mayKnow[f.text][site.id] || j.erasedTexts()[f.text]):
		j.findf(leaked, "%s opens %s", site.id, f.text)
	case !opens && isListed && isReachable && !r.lostFiles[f.sha256] && !a.expiresAt[f.site]:
		j.findf(lost, "%s cannot open %s of %s: %d %s (%v)", site.id, f.text, a.name, status, content, err)
	}
}

func (j *judge) judgeLeaks() {
	erased := j.erasedTexts()
	for site, v := range j.all {
		for text, place := range v.texts {
			// erasure.md: version 0.6.0 rejects the erasure of an indicator.
			keepsValue := v.isReleased && strings.HasPrefix(text, "value")
			if allowed, isKnown := j.mayKnow[text]; isKnown && !allowed[site] {
				j.findf(leaked, "%s has %s in %s", site, text, place)
				j.isFinal = true
			} else if erased[text] && j.dead == "" && !keepsValue {
				j.findf(leaked, "%s has the erased %s in %s", site, text, place)
			}
		}
	}
}

// erasedTexts returns the texts that no site may have any more.
func (j *judge) erasedTexts() map[string]bool {
	erased, kept := map[string]bool{}, map[string]bool{}
	note := func(isErased bool, texts ...string) {
		for _, text := range texts {
			erased[text] = erased[text] || isErased
			kept[text] = kept[text] || !isErased
		}
	}
	for _, a := range j.alerts {
		isErased := len(sure(a.did("erase"))) > 0
		note(isErased, append(a.content(), a.ioc())...)
		for _, f := range a.facts {
			if f.is(recordSteps...) {
				note(isErased || len(sure(a.did("erase-log"))) > 0, sibling(f.text, "log"))
			} else {
				note(isErased || (f.erasure != nil && !f.erasure.isDoubtful), f.text)
			}
		}
	}
	for name, facts := range j.values {
		last := facts[len(facts)-1]
		note(last.is("erase-value") && !last.isDoubtful && !facts[0].is("watch-case"), name) // a case keeps its values
	}
	for text := range erased {
		erased[text] = erased[text] && !kept[text]
	}
	return erased
}

// judgeProblems requires that each site names a dead one, and otherwise nothing.
func (j *judge) judgeProblems() {
	for site, v := range j.views {
		namesDead := false
		for _, p := range v.problems {
			// high-availability.md: some gates and policies end relay mode, which the sites then report.
			isChosen := p.Kind == "setup" && j.isRelayed && len(j.rules) > 0
			isChosen = isChosen || j.isAboutRelease(site, p)
			if namesDead = namesDead || (strings.Contains(p.Title, j.dead) && !isChosen); j.dead == "" && !isChosen {
				j.findf(silent, "%s names %s: %s. %s", site, p.Kind, p.Title, p.Detail)
			}
		}
		if j.dead != "" && !namesDead {
			j.findf(silent, "%s names no problem of the dead site %s", site, j.dead)
		}
	}
}

func (j *judge) judgeCase(c *knownCase) {
	var first, firstState string
	for _, site := range j.views.sites() {
		document, has := j.views[site].cases[c.id]
		if !has {
			if opened := c.facts[0]; opened.site == site && !opened.isDoubtful && j.dead == "" && !c.isOld {
				j.findf(lost, "%s at %s", c.name, site)
			}
			continue
		}
		state := fmt.Sprintf("owner %s, sites %v, closed %t, entries", document.Owner, document.Sites, document.Closed)
		for _, e := range document.Entries {
			state += fmt.Sprintf(" %s/%s/%s", e.Site, e.Kind, e.ID[len(e.ID)-4:])
		}
		if first == "" {
			first, firstState = site, state
		} else if state != firstState {
			j.findf(differs, "%s: %s has %s, but %s has %s", c.name, first, firstState, site, state)
		}
		for _, participant := range document.Sites {
			if v := j.views[string(participant)]; v != nil && v.cases[c.id].ID == "" && !c.isOld {
				j.findf(lost, "%s of %s has not reached %s", c.name, site, participant)
			}
		}
		for _, f := range sure(c.facts) {
			if f.is("say") && j.dead == "" && j.views[site].texts[f.text] == "" {
				j.findf(lost, "%s of %s at %s", f.text, c.name, site)
			}
		}
		for _, added := range document.Alerts {
			a := j.withID(added.ID)
			own := j.views.copyAt(a.origin, a)
			if own != nil && own.isTakenBack() && added.Copy != nil && !a.mayAwaitEdit(own) {
				j.findf(notTaken, "%s has a copy of %s in %s", site, a.name, c.name)
			}
		}
	}
}

// judgeValue requires that all sites or none block a value, as its last step says.
func (j *judge) judgeValue(name string, facts []*fact) {
	blocking := slices.DeleteFunc(j.views.sites(), func(site string) bool {
		return !slices.Contains(j.views[site].blocked, name)
	})
	last := facts[len(facts)-1]
	isSure := j.dead == "" && len(sure(facts)) == len(facts)
	switch {
	case isSure && !last.isBlocked && len(blocking) > 0:
		j.findf(notTaken, "%v block %s after %q", blocking, name, last)
	case isSure && last.isBlocked && len(blocking) == 0:
		j.findf(lost, "no site blocks %s after %q", name, last)
	case len(blocking) > 0 && len(blocking) < len(j.views):
		j.findf(differs, "only %v block %s after %q", blocking, name, last)
	}
}

func (j *judge) judgePolicy() {
	published := slices.DeleteFunc(slices.Clone(j.rules), func(f *fact) bool { return !f.is("policy") })
	if j.dead != "" || len(published) == 0 {
		return
	}
	last, inForce := published[len(published)-1], j.views[primarySite].policy
	if !last.isDoubtful && inForce != last.text {
		j.findf(lost, "the publisher applies %q instead of %s", inForce, last.text)
	}
	for site, v := range j.views {
		if v.policy != inForce {
			j.findf(differs, "%s applies %q, and the publisher %q", site, v.policy, inForce)
		}
	}
}
