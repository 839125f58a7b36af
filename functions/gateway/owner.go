package gateway

import (
	"context"
	"maps"
	"slices"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// appendTimeline adds an entry about an alert. It accepts any owner, and warns of one who cannot act.
func (g *gateway) appendTimeline(ctx context.Context, n ask.NewTimelineEntry) (ask.TimelineEntry, error) {
	e, err := call(ctx, g, ask.AppendTimeline, n)
	if err == nil && n.Input.Owner != nil {
		e.Warnings = g.ownerWarnings(ctx,
			admin.OwnerQuestion{Name: *n.Input.Owner, AlertIDs: []string{n.AlertID}, ThisSiteOnly: n.Input.ThisSiteOnly})
	}
	return e, err
}

// appendToCase is [gateway.appendTimeline] for a case, with its assignee and the people of its tasks.
func (g *gateway) appendToCase(ctx context.Context, n ask.NewCaseEntry) (federation.Case, error) {
	c, err := call(ctx, g, ask.AppendToCase, n)
	switch in := n.Input; {
	case err != nil:
	case in.Kind == federation.EntryChanged && in.Change.Assignee != nil:
		c.Warnings = g.ownerWarnings(ctx, admin.OwnerQuestion{Name: *in.Change.Assignee, CaseID: c.ID})
	case in.Kind == federation.EntryTask && !in.Task.Done:
		c.Warnings = g.ownerWarnings(ctx, admin.OwnerQuestion{Name: in.Task.Person, CaseID: c.ID})
	}
	return c, err
}

func (g *gateway) ownerWarnings(ctx context.Context, q admin.OwnerQuestion) []string {
	q.Sender, _ = access.PrincipalOf(ctx)
	a, err := call(ctx, g, admin.CheckOwner, q)
	if err != nil {
		return []string{"it is unknown whether this person can act: " + fault.Of(err).Message}
	}
	all := append(slices.Collect(maps.Values(a.Alerts)), a.Problem, a.Doubt)
	return slices.DeleteFunc(all, func(text string) bool { return text == "" })
}
