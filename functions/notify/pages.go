package notify

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// searchTime is the time after which the search for them omits the older alerts.
	searchTime = 10 * time.Second
	// maxPages limits the pages in one request. One further page stands for the others. Open pages stay, up to maxOpen.
	maxPages, maxOpen = 1000, 10_000
)

// pagers has the pager of each Alertmanager. Replicas need not agree, because a repeated page changes nothing.
type pagers struct {
	mu     sync.Mutex
	byName map[string]*pager
}

// of returns the pager of a target. After a change of the file, it is a new one, which is due at once.
func (all *pagers) of(t *target.Target) *pager {
	all.mu.Lock()
	defer all.mu.Unlock()
	if p := all.byName[t.Name]; p == nil || p.target != t {
		all.byName[t.Name] = &pager{target: t}
	}
	return all.byName[t.Name]
}

// pager decides when an Alertmanager gets the present state.
type pager struct {
	target *target.Target
	// Only the goroutine that sends to the target uses these.
	ofAlerts round
	failures int

	mu       sync.Mutex
	dueAt    time.Time
	problems []problems.Problem // that were paged, and have not ended
	ended    []target.Page      // sent once: a page also ends without its repetitions
}

// hurry makes the pager due within the given time.
func (p *pager) hurry(within time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if at := time.Now().Add(within); at.Before(p.dueAt) {
		p.dueAt = at
	}
}

// startIfDue reports whether the pager is due, and then sets the time of the repetition.
func (p *pager) startIfDue() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	isDue := !time.Now().Before(p.dueAt)
	if isDue {
		p.dueAt = time.Now().Add(time.Duration(p.target.RepeatEvery))
	}
	return isDue
}

// page sends the present state to an Alertmanager if it is due. It also sends an empty state, so that a broken target
// is a problem before it is needed.
func (n notify) page(ctx context.Context, file *target.File, t *target.Target) error {
	p := n.pagers.of(t)
	if !p.startIfDue() {
		return nil
	}
	var errRead error
	isAside := n.bus.IsAside() // another replica then pages for the alerts, and knows better which are still open
	if !isAside {
		var found round
		if found, errRead = n.alertPages(ctx, file, t, p.ofAlerts); errRead == nil { // a failed database ends no page
			p.ofAlerts = found
		}
	}
	p.mu.Lock()
	pages := p.ended
	p.ended = nil
	p.mu.Unlock()
	if !isAside {
		pages = slices.Concat(p.ofAlerts.pages, pages)
	}
	for _, problem := range n.problems.lasting(n.bus.Site().ID, t) {
		pages = append(pages, file.ProblemPage(problem))
	}
	now := n.now()
	failure := t.SendPages(ctx, n.bus.Site(), pages, now)
	if failure = cmp.Or(failure, errRead); failure == nil {
		p.failures = 0
	} else {
		p.hurry(backoff.Delay(p.failures, minRetry, maxRetry))
		if p.failures++; p.failures == 1 {
			n.log.Warn("failed to send notifications, retrying", "target", t.Name, "error", failure)
		}
	}
	if isAside {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, leaseMargin) // a locked database must not delay the next pages
	defer cancel()
	return errors.Join(errRead, n.store.ChangeTarget(ctx, t.Name, func(s *federation.NotificationTarget) {
		if failure != nil {
			s.FailingSince, s.Error, s.Attempts = cmp.Or(s.FailingSince, &now), failure.Error(), s.Attempts+1
			return
		}
		s.FailingSince, s.Error, s.Attempts, s.LastSentAt, s.Sent = nil, "", 0, &now, s.Sent+len(pages)
	}))
}

// alertPages returns the pages for the alerts that the target selects and nobody has taken, given the last ones.
func (n notify) alertPages(ctx context.Context, file *target.File, t *target.Target, last round) (round, error) {
	rule, own := t.Alerts, n.bus.Site().ID
	if rule == nil {
		return round{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*searchTime)
	defer cancel()
	state, errState := query.ParseStored(alertrule.Untaken, n.now())
	terms, err := query.ParseStored(rule.Query, n.now())
	if err := cmp.Or(err, errState); err != nil {
		return round{}, err
	}
	terms = slices.Concat(query.OfSensors(rule.MinSeverity, rule.Sources, rule.Origins), state, terms)
	rules, isComplete, err := n.store.TallyRules(ctx, querydb.Selection{Query: terms, Own: own, Time: searchTime})
	if err != nil {
		return round{}, err
	}
	next, omitted := newPageMaker(file, t, last, n.pagesOfOthers(ctx, t, rules)).pagesOf(rules, isComplete)
	if !isComplete {
		omitted = federation.Critical // it is not known
	}
	if omitted != "" {
		further := file.AlertPage(t, own, federation.Alert{
			Title: tooMany, Severity: omitted, TLP: federation.TLPGreen,
		})
		further.URL = file.Console
		next.pages = append(next.pages, further)
	}
	return next, nil
}

// pagesOfOthers returns the pages that an Alertmanager has, so that this site continues those of its peers, and its own
// from before a restart. Without them, it still pages for each alert.
func (n notify) pagesOfOthers(ctx context.Context, t *target.Target, rules []alertrule.Tally) []target.Page {
	if len(rules) == 0 || (len(rules) == 1 && rules[0].Alerts == 1) { // there is nothing to choose
		return nil
	}
	pages, err := t.OpenPages(ctx)
	if err != nil {
		n.log.DebugContext(ctx, "failed to read the open pages", "target", t.Name, "error", err)
	}
	return pages
}
