//go:build linux

package faults_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// A random history has historyRounds rounds of roundSteps steps. Each round ends with a check.
const (
	historyRounds = 2
	roundSteps    = 120
	// faultEvery is the number of steps after which a fault begins or ends at the latest.
	faultEvery = 10
	// mostFaulty limits the faults at the same time.
	mostFaulty = 2
)

// drawer makes a history from a seed. It does not know the answers of the sites, so some steps are not possible.
type drawer struct {
	*rand.Rand
	history history
	members []string
	faulty  []step // the faults that have not ended, oldest first
	// created has the steps that have created something, by "alert", "case" and "value".
	created map[string][]step
	// participants has the sites of each case. The owner is the first, and the site with the latest offer the last.
	participants map[string][]string
	backups      map[string]int // by site, the position of its last backup
	mayRestore   bool           // the manual allows one restore at a time
}

// drawHistory returns the history of a seed. Any four seeds in a row have both modes with both databases.
func drawHistory(seed uint64) history {
	d := drawer{
		Rand: rand.New(rand.NewPCG(seed, 110)), members: slices.Clone(historySites[:3]),
		created: map[string][]step{}, participants: map[string][]string{}, backups: map[string]int{},
	}
	if seed%2 == 0 {
		d.add(step{kind: kindNamed("relay")})
	}
	if seed/2%2 == 0 {
		d.add(step{kind: kindNamed("postgres"), site: pick(d.Rand, d.members)})
	}
	if seed%3 == 1 {
		d.add(step{kind: kindNamed("released"), site: lateSite})
	}
	ages := d.IntN(3) == 0
	if ages {
		d.add(step{kind: kindNamed("retention"), site: pick(d.Rand, d.members)})
	}
	for round := range historyRounds {
		if round > 0 && ages {
			d.add(step{kind: kindNamed("age")})
		}
		d.drawRound()
	}
	for _, site := range d.members { // all that has waited behind a gate must arrive
		d.add(step{kind: kindNamed("open-gates"), site: site})
	}
	d.add(step{kind: kindNamed("check")})
	return d.history
}

func pick[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

func (d *drawer) drawRound() {
	d.mayRestore = true
	for end, calm := len(d.history)+roundSteps, 0; len(d.history) < end; {
		kind := d.drawKind()
		if len(d.created["alert"]) < 3 {
			kind = kindNamed("raise")
		} else if calm >= faultEvery && kind.class == ofWork {
			continue
		}
		if s, ok := d.drawStep(kind); ok && d.isPossible(s) {
			d.add(s)
			if calm++; kind.class != ofWork {
				calm = 0
			}
		}
	}
	if d.IntN(2) == 0 {
		d.add(step{kind: kindNamed("lose"), site: pick(d.Rand, append([]string{primarySite}, d.members...))})
	}
	d.add(step{kind: kindNamed("check")})
	d.faulty = nil
}

func (d *drawer) drawKind() *stepKind {
	total := 0
	for _, k := range stepKinds() {
		total += k.weight
	}
	n := d.IntN(total)
	return stepKinds()[slices.IndexFunc(stepKinds(), func(k *stepKind) bool { n -= k.weight; return n < 0 })]
}

// drawStep draws the parameters from the last to the first, because the site depends on the others.
func (d *drawer) drawStep(kind *stepKind) (s step, ok bool) {
	s.kind = kind
	for _, parameter := range slices.Backward(strings.Fields(kind.form)) {
		field, allowed := s.field(parameter)
		if *field = d.drawWord(s, parameter, allowed); *field == "" {
			return s, false
		}
	}
	return s, true
}

func (d *drawer) drawWord(s step, parameter string, allowed []string) string {
	switch parameter {
	case "alert", "case", "value":
		all := d.created[parameter]
		if len(all) == 0 {
			return ""
		}
		if d.IntN(4) > 0 { // a few things get many steps
			all = all[max(0, len(all)-3):]
		}
		return pick(d.Rand, all).text
	case "site", "peer":
		return pick(d.Rand, d.members)
	case "origin":
		return d.creator("alert", s.alert)
	case "author":
		return d.creator("value", s.value)
	case "owner":
		return d.participants[s.inCase][0]
	case "participant":
		return pick(d.Rand, d.participants[s.inCase])
	case "invitee":
		return d.participants[s.inCase][len(d.participants[s.inCase])-1]
	case "faulty":
		if len(d.faulty) == 0 {
			return ""
		}
		return d.faulty[0].site
	}
	if prefix, isNew := strings.CutPrefix(parameter, "+"); isNew {
		return fmt.Sprint(prefix, len(d.history))
	}
	return pick(d.Rand, allowed)
}

func (d *drawer) creator(thing, text string) string {
	return d.created[thing][slices.IndexFunc(d.created[thing], func(s step) bool { return s.text == text })].site
}

func (d *drawer) isPossible(s step) bool {
	isFaulty := slices.ContainsFunc(d.faulty, func(f step) bool { return f.site == s.site })
	isDown := slices.ContainsFunc(d.faulty, func(f step) bool { return f.site == s.site && !f.is("cut", "isolate") })
	sinceBackup := len(d.history) - d.backups[s.site]
	switch {
	case s.peer != "" && s.peer == s.site:
		return false
	case s.is("repair"):
		return true
	case s.is("join"):
		return !slices.Contains(d.members, lateSite)
	case s.is("backup"):
		return !isDown && (d.backups[s.site] == 0 || sinceBackup > roundSteps)
	case s.is("restore", "wipe"):
		return d.mayRestore && d.backups[s.site] > 0 && sinceBackup > 20
	case s.is("cut", "isolate") && s.site == primarySite:
		return false
	case s.kind.class == ofLastingFault:
		return !isFaulty && len(d.faulty) < mostFaulty
	}
	return !isDown
}

func (d *drawer) add(s step) {
	for _, thing := range []string{"alert", "case", "value"} {
		if strings.Contains(s.kind.form, "+"+thing) {
			d.created[thing] = append(d.created[thing], s)
		}
	}
	switch sites := d.participants[s.inCase]; {
	case s.kind.class == ofLastingFault:
		d.faulty = append(d.faulty, s)
	case s.is("repair"):
		d.faulty = d.faulty[1:]
	case s.is("join"):
		d.members = append(d.members, lateSite)
	case s.is("backup"):
		d.backups[s.site] = len(d.history)
	case s.is("restore", "wipe"):
		d.mayRestore = false
	case s.is("case"):
		d.participants[s.text] = []string{s.site, s.peer}
	case s.is("invite", "offer"):
		d.participants[s.inCase] = append(sites, s.peer)
	case s.is("accept"):
		d.participants[s.inCase] = append([]string{s.site}, sites...)
	}
	d.history = append(d.history, s)
}

func (h history) count(matches func(step) bool) (n int) {
	for _, s := range h {
		if matches(s) {
			n++
		}
	}
	return n
}

func (s step) isFault() bool { return s.kind.class == ofLastingFault || s.kind.class == ofBriefFault }

func TestSeedGivesOneLongHistoryThatCanBeReadAgain(t *testing.T) {
	drawn := map[string]bool{}
	for seed := range uint64(200) {
		h := drawHistory(seed)
		read, err := parseHistory(h.String())
		if err != nil || !slices.Equal(read, drawHistory(seed)) {
			t.Fatalf("seed %d and its text give different histories (%v)", seed, err)
		}
		if faults := h.count(step.isFault); len(h) < 150 || faults < 10 {
			t.Errorf("seed %d has %d steps and %d faults, want at least 150 and 10", seed, len(h), faults)
		}
		for _, s := range h {
			drawn[s.kind.name] = true
		}
	}
	drawn["excluded"] = true // only written histories have it, because it waits for a certain state
	if got := slices.Sorted(maps.Keys(drawn)); !slices.Equal(got, slices.Sorted(slices.Values(kindNames()))) {
		t.Errorf("the seeds have only the steps %v, want %v", got, kindNames())
	}
}
