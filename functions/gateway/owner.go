package gateway

import (
	"context"
	"maps"
	"slices"

	"github.com/auroramesh/auroramesh/functions/gateway/internal/audittrail"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// appendTimeline adds an entry about an alert. It accepts any owner, and warns of one who cannot act.
func (g *gateway) appendTimeline(ctx context.Context, n ask.NewTimelineEntry) (ask.TimelineEntry, error) {
	warnings := g.ownerWarnings(ctx, admin.OwnerOfAlert(n))
	e, err := call(ctx, g, ask.AppendTimeline, n)
	e.Warnings = warnings
	return e, err
}

// appendToCase is [gateway.appendTimeline] for a case, with its assignee and the people of its tasks.
func (g *gateway) appendToCase(ctx context.Context, n ask.NewCaseEntry) (federation.Case, error) {
	warnings := g.ownerWarnings(ctx, admin.OwnerInCase(n))
	c, err := call(ctx, g, ask.AppendToCase, n)
	c.Warnings = warnings
	return c, err
}

func (g *gateway) ownerWarnings(ctx context.Context, q admin.OwnerQuestion) []string {
	if q.Name == "" {
		return nil
	}
	q.Sender, _ = access.PrincipalOf(ctx)
	a, err := call(ctx, g, admin.CheckOwner, q)
	if err != nil {
		return []string{"it is unknown whether this person can act: " + fault.Of(err).Message}
	}
	audittrail.ConfirmOwner(ctx, a)
	all := append(slices.Collect(maps.Values(a.Alerts)), a.Problem, a.Doubt)
	return slices.DeleteFunc(all, func(text string) bool { return text == "" })
}
