package notify

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// problemWatch has the problems that this replica has read the last two times. A change counts when both agree, so that
// a restart or a single failed attempt notifies nobody.
type problemWatch struct {
	reading sync.Mutex
	reader  problems.Watch // reading guards it

	mu          sync.Mutex
	before, now []problems.Problem
	reads       int
	readAt      time.Time
	// unstored maps the name of a target to the failure of the database that [notify.sendUnstored] has sent to it.
	unstored sync.Map
}

func contains(all []problems.Problem, p problems.Problem) bool {
	_, ok := problems.Find(all, p)
	return ok
}

// observe records a list. It ignores one that closely follows the previous one: after a restart, the old tick and the
// next one can both arrive while the functions start.
func (w *problemWatch) observe(found []problems.Problem, at time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if at.Sub(w.readAt) >= watchInterval/2 {
		w.before, w.now, w.reads, w.readAt = w.now, found, w.reads+1, at
	}
}

// isOverdue reports whether no list was recorded for longer than an interval, counted from a time on.
func (w *problemWatch) isOverdue(from time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return min(time.Since(w.readAt), time.Since(from)) > watchInterval+time.Second/2
}

// lasting returns the problems that a target must get. A peer has already waited before it has reported its own.
func (w *problemWatch) lasting(own federation.SiteID, t *target.Target) []problems.Problem {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.now), func(p problems.Problem) bool {
		return p.Pending || p.Known != nil || !t.WantsProblem(own, p) ||
			!contains(w.before, p) && (p.Site == own || w.reads < 2)
	})
}

func (w *problemWatch) hasEnded(own federation.SiteID, p problems.Problem) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.reads > 1 && problems.HasEnded(own, w.before, p) && problems.HasEnded(own, w.now, p)
}

// readProblems records the present problems, if a target wants them, and updates the pagers.
func (n notify) readProblems(ctx context.Context, file *target.File) {
	if !slices.ContainsFunc(file.Sorted(), func(t *target.Target) bool { return bool(t.Problems) }) {
		return
	}
	n.problems.reading.Lock()
	defer n.problems.reading.Unlock()
	n.problems.observe(problems.WithoutQuotes(n.problems.reader.Read(ctx, n.bus, false)), time.Now())
	for _, t := range file.Sorted() {
		if t.Kind == target.Alertmanager {
			n.updatePager(file, t)
		}
	}
}

// watchProblems notifies the targets when a problem begins and ends.
func (n notify) watchProblems(ctx context.Context) (failed error) {
	file, err := n.file.read()
	if err != nil {
		return nil //nolint:nilerr // as in send
	}
	n.readProblems(ctx, file)
	for _, t := range file.Sorted() {
		if t.Kind != target.Alertmanager && t.Problems {
			failed = errors.Join(failed, n.reportProblems(ctx, file, t))
		}
	}
	return failed
}

// updatePager makes a pager due if a problem has begun or ended. A mark ends only a page that no peer sends.
func (n notify) updatePager(file *target.File, t *target.Target) {
	own, pager := n.bus.Site().ID, n.pagers.of(t)
	pager.mu.Lock()
	defer pager.mu.Unlock()
	paged := n.problems.lasting(own, t)
	if slices.ContainsFunc(paged, func(p problems.Problem) bool { return !contains(pager.problems, p) }) {
		pager.dueAt = time.Time{}
	}
	for _, p := range pager.problems {
		present, _ := problems.Find(problems.At(own, n.problems.now), p)
		if present.Known != nil || n.problems.hasEnded(own, p) {
			page := file.ProblemPage(p)
			page.EndsAt = n.now()
			pager.ended, pager.dueAt = append(pager.ended, page), time.Time{}
		} else if !contains(paged, p) && !contains(n.problems.now, p) {
			paged = append(paged, p)
		}
	}
	pager.problems = paged
}

func (n notify) reportProblems(ctx context.Context, file *target.File, t *target.Target) error {
	lasting := n.problems.lasting(n.bus.Site().ID, t)
	if len(lasting) > 0 && lasting[0].Kind == problems.Database { // it is the worst kind
		return n.sendUnstored(ctx, file, t, lasting[0])
	}
	if err := n.endUnstored(ctx, file, t); err != nil {
		return err
	}
	reported, err := n.store.ReportedProblems(ctx, t.Name)
	if err != nil {
		return err
	}
	for _, p := range slices.Concat(lasting, reported) {
		hasEnded := n.problems.hasEnded(n.bus.Site().ID, p)
		if !hasEnded && contains(reported, p) {
			continue
		}
		one, err := file.ProblemNotification(t, p, hasEnded, n.now())
		if err == nil {
			err = n.store.ReportProblem(ctx, p, hasEnded, one)
			n.bus.WakeSoon("notify", "send")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sendUnstored notifies a target that the database fails. Each replica does so once, because they cannot agree.
func (n notify) sendUnstored(ctx context.Context, file *target.File, t *target.Target, p problems.Problem) error {
	if _, isSent := n.problems.unstored.Load(t.Name); isSent {
		return nil
	}
	one, err := file.ProblemNotification(t, p, false, n.now())
	if err != nil {
		return err
	}
	m, err := file.NewMessage(n.bus.Site(), federation.NotificationMessage{
		ID: "msg_" + uuid.New().String(), Count: 1, At: one.At, First: []federation.Notification{one},
		Groups: []federation.NotificationGroup{{Kind: one.Kind, Label: one.Label, Count: 1}},
	})
	if err == nil {
		err = t.Send(ctx, m, n.now())
	}
	if err == nil {
		n.problems.unstored.Store(t.Name, p)
	}
	return err
}

// endUnstored stores the notification that the database works again, if the target has got the one about its failure.
func (n notify) endUnstored(ctx context.Context, file *target.File, t *target.Target) error {
	sent, _ := n.problems.unstored.Load(t.Name)
	p, isSent := sent.(problems.Problem)
	if !isSent || !n.problems.hasEnded(n.bus.Site().ID, p) {
		return nil
	}
	one, err := file.ProblemNotification(t, p, true, n.now())
	if err == nil {
		err = n.queue(ctx, "", []federation.Notification{one})
	}
	if err == nil {
		n.problems.unstored.Delete(t.Name)
	}
	return err
}
