package notify

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/alert/rulename"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// hit is a critical alert of one origin and sensor.
type hit struct {
	title, host, address string
	minute               int
}

// talliesOf counts those of the hits that are not taken, in their order.
func talliesOf(hits []hit, isTaken func(i int) bool) []alertrule.Tally {
	rules := map[string]alertrule.Tally{}
	for i, h := range hits {
		if isTaken(i) {
			continue
		}
		c := alertrule.Counted{Title: h.title, OriginID: fmt.Sprintf("%06d", i), Alerts: 1, RaisedAt: time.Unix(int64(60*h.minute), 0)}
		if h.address != "" {
			c.Values = []alertrule.Shared{{Field: query.IOC, Value: h.address}}
		}
		c.Values = append(c.Values, alertrule.Shared{Field: query.Asset, Value: h.host})
		name := rulename.Of(h.title)
		r := tallyOf(name, federation.Critical, 0)
		r.Counted, r.Alerts = slices.Concat(rules[name].Counted, []alertrule.Counted{c}), rules[name].Alerts+1
		rules[name] = r
	}
	return slices.Collect(maps.Values(rules))
}

func none(int) bool { return false }

func nextRound(last round, ofOthers []target.Page, rules []alertrule.Tally) round {
	next, _ := newPageMaker(&target.File{Console: "https://soc.example"}, &target.Target{}, last, ofOthers).pagesOf(rules, true)
	return next
}

func titlesOf(r round) (all []string) {
	for _, p := range r.pages {
		all = append(all, p.Labels["title"])
	}
	slices.Sort(all)
	return all
}

func ruleName(i int) string { return "Exploit " + string([]rune{'A' + rune(i%26), 'a' + rune(i/26)}) }

func stormShapes() map[string]func(i int) hit {
	address := func(i int) string { return fmt.Sprintf("198.18.%d.%d", i/250, i%250+1) }
	return map[string]func(int) hit{
		"scanner":            func(i int) hit { return hit{ruleName(i % 150), "shop", "203.0.113.50", 0} },
		"scanner of hosts":   func(i int) hit { return hit{ruleName(i % 30), fmt.Sprint("ws-", i/30), "203.0.113.50", 0} },
		"scanners of a host": func(i int) hit { return hit{ruleName(i % 30), "shop", address(i / 30), 0} },
		"host":               func(i int) hit { return hit{ruleName(i), "shop", "", 0} },
		"slow":               func(i int) hit { return hit{ruleName(i), "shop", "", i} },
		"titles of rules":    func(i int) hit { return hit{ruleName(i%40) + " from " + address(i), "shop", address(i), 0} },
		"paths":              func(i int) hit { return hit{fmt.Sprintf("Malware in /home/u%d/a.exe", i), fmt.Sprint("ws-", i), "", 0} },
	}
}

// The senders do not read each other's pages here, and each has another part of the storm at each round.
func TestThreeSendersOpenAtMostElevenPagesPerStorm(t *testing.T) {
	for name, shape := range stormShapes() {
		var hits []hit
		for i := range 600 {
			hits = append(hits, shape(i))
		}
		random, incidents := rand.New(rand.NewPCG(109, uint64(len(name)))), map[string]bool{}
		for range 3 {
			var last round
			for n := 1 + random.IntN(20); n <= 600; n += 1 + random.IntN(n) {
				next := nextRound(last, nil, talliesOf(hits[:n], none))
				for _, title := range titlesOf(last) {
					if !slices.Contains(titlesOf(next), title) {
						t.Errorf("%s: the page %q has ended at %d alerts", name, title, n)
					}
				}
				for _, title := range titlesOf(next) {
					incidents[title] = true
				}
				last = next
			}
			for _, taken := range []int{1, 10, 200} { // somebody takes the oldest
				last = nextRound(last, nil, talliesOf(hits, func(i int) bool { return i < taken }))
				for _, title := range titlesOf(last) {
					incidents[title] = true
				}
			}
		}
		if len(incidents) > 11 || len(incidents) < 2 {
			t.Errorf("%s has opened %d incidents: %q", name, len(incidents), slices.Sorted(maps.Keys(incidents)))
		}
	}
}

func TestOldStormKeepsNoLaterOrUnrelatedAttackFromPaging(t *testing.T) {
	var hits []hit
	for i := range 50 {
		hits = append(hits, hit{ruleName(i), "shop", "", 0})
	}
	last := nextRound(round{}, nil, talliesOf(hits, none))
	attacks := []hit{{"Ransomware", "files", "", 1}, {ruleName(40), "mail", "", 1}, {"Web shell", "shop", "", 11}}
	next := nextRound(last, nil, talliesOf(append(hits, attacks...), none))
	for _, a := range attacks {
		if !slices.Contains(titlesOf(next), a.title) {
			t.Errorf("%v has no page among %q", a, titlesOf(next))
		}
	}
}

func TestPagesThatAlertmanagerHasContinue(t *testing.T) {
	var hits []hit
	var open round // version 0.6.0 has one for each rule
	for i := range 15 {
		hits = append(hits, hit{ruleName(i), "shop", "", 0})
		open.pages = append(open.pages, nextRound(round{}, nil, talliesOf(hits[i:], none)).pages...)
	}
	if got := titlesOf(nextRound(round{}, open.pages, talliesOf(hits, none))); !slices.Equal(got, titlesOf(open)) {
		t.Errorf("got the pages %q, want %q", got, titlesOf(open))
	}
}

func TestSharedPageLinksToValueOfAllItsAlerts(t *testing.T) {
	var hits []hit
	for i := range 90 {
		hits = append(hits, stormShapes()["scanners of a host"](i))
	}
	pages := nextRound(round{}, nil, talliesOf(hits, none)).pages
	shared := pages[slices.IndexFunc(pages, func(p target.Page) bool { return strings.HasPrefix(p.Labels["title"], "Alerts") })]
	if !strings.Contains(shared.URL, url.QueryEscape("asset:=shop source:edr")) || shared.Annotations["alerts"] != "60" {
		t.Errorf("got %+v", shared)
	}
}
