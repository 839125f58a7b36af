package problemlist

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// findTime is the time within which a site finds its problems again after a restart.
const findTime = 2 * time.Minute

// Mark marks a problem as known.
func (l *List) Mark(ctx context.Context, m problems.Marking) (problems.Problem, error) {
	now := l.site.Now().UTC()
	latest := now.AddDate(0, 0, federation.MaxKnownDays).Truncate(time.Second)
	var wrong fault.Fields
	// The clock of the client may be ahead.
	if end := m.Mark.Until; !end.IsZero() && (!end.After(now) || end.After(latest.Add(time.Minute))) {
		wrong.Add("until", end.Format(time.RFC3339), fmt.Sprintf("a time within the next %d days", federation.MaxKnownDays))
	}
	if err := cmp.Or(m.Mark.Validate(), wrong.Err("the problem cannot be marked as known")); err != nil {
		return problems.Problem{}, err
	}
	m.Mark = federation.ProblemMark{Reason: strings.TrimSpace(m.Mark.Reason), Until: cmp.Or(m.Mark.Until, latest)}
	by := access.ChangeRecordOf(ctx).Entry()
	return l.change(ctx, m.ID, &federation.KnownProblem{ProblemMark: m.Mark, By: cmp.Or(by.Name, by.Who), At: now})
}

// Unmark deletes the mark of a known problem.
func (l *List) Unmark(ctx context.Context, m problems.Marking) (problems.Problem, error) {
	return l.change(ctx, m.ID, nil)
}

// change sets or removes the mark of a problem. It stores no text of the problem, which could quote an alert.
func (l *List) change(ctx context.Context, id string, mark *federation.KnownProblem) (problems.Problem, error) {
	all := l.check(access.WithChangeRecord(ctx, nil))
	i := slices.IndexFunc(all, func(p problems.Problem) bool { return p.ID == id })
	if i < 0 {
		return problems.Problem{}, fault.New(fault.NotFound,
			"there is no problem %.200q, or it has ended: `auroramesh problems` lists the IDs", id)
	}
	defer l.cache.expire()
	p := problems.WithoutQuotes(all)[i]
	p.Known = mark
	return p, l.site.Store.SetKnownProblem(ctx, problems.Problem{
		ID: id, Site: p.Site, Kind: p.Kind, Subject: p.Subject, Check: p.Check, Known: mark,
	})
}

// updateMarks reads the marks, and deletes those that have ended. all has the problems at the given time. After an
// error, the marks of the previous round apply.
func (l *List) updateMarks(ctx context.Context, all []problems.Problem, at time.Time) error {
	marked, err := l.site.Store.KnownProblems(ctx)
	if err != nil {
		return err
	}
	known := map[string]problems.Problem{}
	for _, p := range marked {
		hasEnded, running := at.After(p.Known.At) && problems.HasEnded(l.own, all, p), time.Since(l.startedAt)
		if hasEnded && p.Site != l.own && !problems.IsOfLink(p) {
			link, _, err := l.site.Store.FindLink(ctx, federation.LinkID(l.own, p.Site))
			if err != nil {
				return err
			}
			running = min(running, at.Sub(link.Since)) // the peer may have restarted
		}
		if at.Before(p.Known.Until) && (!hasEnded || running < min(findTime, at.Sub(p.Known.At))) {
			known[p.ID] = p
		} else if err := l.site.Store.SetKnownProblem(ctx, problems.Problem{ID: p.ID}); err != nil {
			return err
		}
	}
	l.known = known
	return nil
}
