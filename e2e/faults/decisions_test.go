//go:build linux

package faults_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	failure "github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// publisher is the site that publishes the policy.
const publisher = "site-a"

// rounds limits how often a site makes each kind of decision in a run, because the lists of a gate have a limit.
const rounds = 20

// shortestRound limits the work that the decisions add to a short run.
const shortestRound = 8 * time.Second

// analyst makes one kind of decision at a site. Each decision has its own source, alert or value, so that its result
// does not depend on timing.
type analyst struct {
	*mesh
	at *node
	// isRelayed is set if the run tests the relay mode, which a gate with sources at a secondary site would end.
	isRelayed bool
	// wait pauses between two steps. It returns at once when the faults have ended.
	wait func()
	// blocked contains the sources that the analyst has excluded, by peer.
	blocked map[string][]string
}

// deciding makes decisions at every site until the returned function is called, which completes the begun ones.
func (m *mesh) deciding(length time.Duration) (enough func()) {
	running, stop := context.WithCancel(m.t.Context())
	ctx, cancel := context.WithTimeout(m.t.Context(), length+settling)
	wait := func() {
		select {
		case <-running.Done():
		case <-time.After(max(length/rounds, m.load.scaled(shortestRound))):
		}
	}
	var wg sync.WaitGroup
	for _, n := range m.sites {
		isRelayed := n.exchange.Load() == federation.ExchangeHub
		wg.Go(func() {
			for i := 0; backoff.Sleep(running, m.load.scaled(time.Second)) == nil; i++ {
				if sources := m.excludedSources(n); len(sources) > 0 {
					m.probe(ctx, n, sources[len(sources)-1-i%min(len(sources), 6)]) // a restore endangers the newest
				}
			}
		})
		for name, decision := range map[string]func(analyst, context.Context, int) error{
			"gate": analyst.changeGate, "mute": analyst.mute, "policy": analyst.applyPolicy, "indicator": analyst.watch,
			"withdrawal": analyst.withdraw, "erasure": analyst.erase,
		} {
			if name == "gate" && isRelayed && leaf(n) {
				continue
			}
			a := analyst{m, n, isRelayed, wait, map[string][]string{}}
			wg.Go(func() {
				for round := 0; running.Err() == nil; round++ {
					if err := decision(a, ctx, round); err != nil {
						m.t.Errorf("%s %d at %s: %v", name, round, n.id, err)
						return
					}
				}
			})
		}
	}
	return func() {
		defer cancel()
		stop()
		wg.Wait()
		for _, n := range m.sites {
			for _, source := range m.excludedSources(n) {
				m.probe(ctx, n, source)
			}
		}
	}
}

func (m *mesh) excludedSources(n *node) (sources []string) {
	m.expected.with(func() { sources = slices.Clone(m.expected.sources[n.id]) })
	return sources
}

// shareable returns a new alert that the default gate admits.
func (m *mesh) shareable(source string) federation.NewAlert {
	return federation.NewAlert{
		Title: "about " + m.expected.canary(), Source: source, Severity: federation.High, TLP: federation.TLPAmber,
	}
}

// probe raises an alert with a source that a decision is about, and writes a note about it.
func (m *mesh) probe(ctx context.Context, n *node, source string) {
	m.load.raise(ctx, n, m.shareable(source), 1)
	if page, err := n.api.Alerts(ctx, ask.AlertFilter{Page: ask.Page{Limit: 1}, Source: source}); err == nil {
		for _, alert := range page.Items {
			m.load.note(ctx, n, alert.ID, ask.TimelineInput{Kind: federation.EntryNote, Text: "about " + source})
		}
	}
}

// done counts a decision, and calls expect under the lock of the expected results.
func (a analyst) done(kind string, expect func(*expected)) {
	a.expected.with(func() {
		a.expected.decisions[kind]++
		if expect != nil {
			expect(a.expected)
		}
	})
}

// changeGate excludes one source for good from the gate for a peer, and another one for some time.
func (a analyst) changeGate(ctx context.Context, round int) error {
	peers := slices.DeleteFunc(slices.Clone(a.sites), func(n *node) bool { return n == a.at })
	peer, source := peers[round%len(peers)].id, fmt.Sprintf("gated-%s-%d", a.at.id, round)
	a.blocked[peer] = append(a.blocked[peer], source)
	set := func(more ...string) error {
		_, err := a.at.decide(ctx, inJetStream, func() error {
			_, err := a.at.api.SetGate(ctx, ask.GateOf{Peer: federation.SiteID(peer), Direction: federation.Outbound},
				federation.GateSetting{ExceptSources: append(more, a.blocked[peer]...)})
			return err
		})
		return err
	}
	if err := set("briefly-" + source); err != nil {
		return err
	}
	a.expected.exclude(a.at.id, peer, source)
	a.done("gate", nil)
	a.probe(ctx, a.at, "briefly-"+source)
	a.wait()
	return set()
}

// mute adds a mute rule. It deletes every second rule again, so that the peers must get its alert.
func (a analyst) mute(ctx context.Context, round int) error {
	source := fmt.Sprintf("muted-%s-%d", a.at.id, round)
	if _, err := a.at.decide(ctx, inDatabase, func() error {
		_, err := a.at.api.AddMuteRule(ctx,
			federation.NewMuteRule{Source: source, Reason: "noise", Until: time.Now().Add(24 * time.Hour)})
		return unlessDone(err)
	}); err != nil {
		return err
	}
	a.done("mute", nil)
	if round%2 == 0 {
		a.expected.exclude(a.at.id, anySite, source)
		a.wait()
		return nil
	}
	a.probe(ctx, a.at, source)
	a.wait()
	_, err := a.at.decide(ctx, inDatabase, func() error {
		rules, err := a.at.api.MuteRules(ctx)
		for _, r := range rules.Items { // a repeated request may have added several
			if err == nil && r.Source == source {
				_, err = a.at.api.DeleteMuteRule(ctx, r.ID)
			}
		}
		return err
	})
	return err
}

// applyPolicy publishes a policy with one more excluded source if the site is the publisher. At every site, it records
// the newest source that the policy in force excludes.
func (a analyst) applyPolicy(ctx context.Context, round int) error {
	defer a.wait()
	if a.at.id == publisher {
		if err := a.publish(ctx, fmt.Sprintf("policy-%d", round)); err != nil {
			return err
		}
	}
	var overview ask.PolicyOverview
	_, err := a.at.decide(ctx, inJetStream, func() (err error) {
		overview, err = a.at.api.Policy(ctx)
		return err
	})
	if err == nil && overview.Policy != nil {
		a.expected.exclude(a.at.id, anySite, overview.Policy.Rules.Name)
	}
	return err
}

// publish publishes a policy that excludes its own name and those of all earlier policies as sources.
func (a analyst) publish(ctx context.Context, name string) error {
	a.blocked[anySite] = append(a.blocked[anySite], name)
	rules := fmt.Sprintf("name: %s\ngate: {except_sources: [%s]}\n", name, strings.Join(a.blocked[anySite], ", "))
	if a.isRelayed {
		rules = "name: " + name + "\nmute:\n"
		for _, source := range a.blocked[anySite] {
			rules += fmt.Sprintf("- {source: %s, reason: noise, until: %s}\n", source,
				time.Now().AddDate(0, 0, 7).Format(time.DateOnly))
		}
	}
	_, err := a.at.decide(ctx, inDatabase, func() error {
		f, err := a.at.api.UploadFile(ctx, strings.NewReader(rules), int64(len(rules)))
		if err == nil {
			_, err = a.at.api.PublishPolicy(ctx,
				[]federation.PolicyFile{{Path: federation.PolicyRulesFile, SHA256: f.SHA256, Size: f.Size}})
		}
		return err
	})
	a.done("policy", func(e *expected) { e.policy = name })
	return err
}

// watch adds a red indicator and two shared ones, and withdraws one of these.
func (a analyst) watch(ctx context.Context, _ int) error {
	red, lasting, brief := a.expected.canary(), a.expected.canary()+".example", a.expected.canary()+".example"
	a.expected.with(func() { a.expected.canaries[red] = a.at.id })
	isAdded := a.at.create(func() error {
		_, err := a.at.api.AddIndicators(ctx, ask.NewIndicators{Reason: "advisory", Items: []ask.IndicatorInput{
			{Value: red + ".example", TLP: federation.TLPRed}, {Value: lasting}, {Value: brief},
		}})
		return err
	})
	if a.wait(); !isAdded {
		return nil
	}
	_, err := a.at.decide(ctx, inDatabase, func() error {
		_, err := a.at.api.WithdrawIndicators(ctx, ask.WithdrawnIndicators{Items: []ask.IndicatorInput{{Value: brief}}})
		return unlessDone(err)
	})
	a.done("indicator", func(e *expected) { e.indicators[lasting], e.indicators[brief] = false, true })
	return err
}

// raise creates an alert that no sensor sends again. ok is false if the site may lack it.
func (a analyst) raise(ctx context.Context, alert federation.NewAlert) (id string, ok bool) {
	ok = a.at.create(func() error {
		stored, _, _, err := a.at.api.Raise(ctx, alert)
		id = stored.ID
		return err
	})
	return id, ok
}

// withdraw raises an alert, and later retracts it or changes its label to red.
func (a analyst) withdraw(ctx context.Context, round int) error {
	id, ok := a.raise(ctx, a.shareable("withdrawn"))
	if a.wait(); !ok {
		return nil
	}
	kind, patch := "label", federation.AlertPatch{TLP: federation.TLPRed}
	if round%2 == 1 {
		kind, patch = "retraction", federation.AlertPatch{Retraction: "a mistake"}
	}
	isRestored, err := a.at.decide(ctx, inJetStream, func() error {
		_, err := a.at.api.Update(ctx, id, patch)
		return unlessDone(err)
	})
	a.done(kind, func(e *expected) { e.withdraw(a.at.id, id, isRestored) })
	return err
}

// withdraw records that a site has withdrawn an alert. After a restore, the peers may learn of it only after
// [federation.ReturnTime]. The caller holds the lock.
func (e *expected) withdraw(site, id string, isRestored bool) {
	if isRestored {
		e.delayed = append(e.delayed, site+" "+id)
	} else {
		e.withdrawn = append(e.withdrawn, site+" "+id)
	}
}

// erase raises an alert with a note, and later erases the note, the raw log or the whole alert. Or it adds an
// indicator, and erases that.
func (a analyst) erase(ctx context.Context, round int) error {
	targets := federation.ErasureTargets()
	target, secret := targets[(round+slices.Index(a.sites, a.at))%len(targets)], a.expected.canary()
	alert, text := a.shareable("erased"), "the password is "+secret
	note := ask.TimelineInput{Kind: federation.EntryNote, Text: text}
	switch target {
	case federation.EraseEntry:
	case federation.EraseRawLog:
		alert.RawLog, note.Text = federation.RawLog(text), "see the raw log"
	case federation.EraseAlert:
		alert.Title, alert.Description, alert.RawLog = text, text, federation.RawLog(text)
	case federation.EraseIndicator:
		note.Text = "see the indicator"
	}
	id, ok := a.raise(ctx, alert)
	erasure := ask.NewErasure{Target: target, ID: id, Reason: "it contains a password"}
	ok = ok && a.at.create(func() error {
		entry, err := a.at.api.AppendTimeline(ctx, id, note)
		if target == federation.EraseEntry {
			erasure.ID = entry.ID
		}
		return err
	})
	if ok && target == federation.EraseIndicator {
		erasure.ID, ok = a.addIndicator(ctx, secret+".example")
	}
	if a.wait(); !ok {
		return nil
	}
	isRestored, err := a.at.decide(ctx, inJetStream, func() error {
		_, err := a.at.api.Erase(ctx, erasure)
		return unlessDone(err)
	})
	a.done("erased "+string(target), func(e *expected) {
		if e.canaries[secret] = ""; target == federation.EraseAlert {
			e.withdraw(a.at.id, id, isRestored)
		}
	})
	return err
}

// addIndicator adds an indicator, and returns its STIX ID. ok is false if the site may lack it.
func (a analyst) addIndicator(ctx context.Context, value string) (id string, ok bool) {
	ok = a.at.create(func() error {
		_, err := a.at.api.AddIndicators(ctx, ask.NewIndicators{Reason: "advisory", Items: []ask.IndicatorInput{{Value: value}}})
		if err != nil {
			return err
		}
		found, err := a.at.api.Indicators(ctx, federation.IndicatorQuery{Text: value})
		for _, i := range found.Items {
			id = i.STIXID
		}
		return err
	})
	return id, ok && id != ""
}

// unlessDone returns nil for a conflict, which a site reports if an earlier attempt has succeeded. The checks at the
// end find a decision that had no effect.
func unlessDone(err error) error {
	if failure.Is(err, failure.Conflict) {
		return nil
	}
	return err
}
