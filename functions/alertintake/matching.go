package alertintake

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/functions/internal/queueview"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// updateMatching changes the status of the next alerts that match a query, oldest first.
func (i writer) updateMatching(ctx context.Context, u ask.MatchingUpdate) (ask.MatchingUpdated, error) {
	result := ask.MatchingUpdated{Failed: []ask.AlertUpdated{}}
	r := ask.QueryRequest{Query: u.Query, Me: access.PersonOf(ctx).Name}
	terms, err := query.Parse(r.Query, i.now(), r.Me)
	if err != nil {
		return result, err
	}
	if r.After, err = federation.ParseCursor("after", u.After); err != nil {
		return result, err
	}
	if u.SeenAt != nil {
		r.Query = "received:<=" + u.SeenAt.UTC().Format(time.RFC3339Nano) + " " + terms.String()
	}
	page, err := queueview.ReadBatch(ctx, i.bus, r)
	if err != nil {
		return result, err
	}
	result.Next = page.Next.String()
	change := ask.AlertsUpdate{Status: u.Status, Reason: u.Reason, Duplicate: u.Duplicate, ReadAt: map[string]time.Time{}}
	change.Seen = map[string]federation.Seen{}
	hasChanged := map[string]bool{}
	for _, a := range page.Items {
		switch hasChanged[a.ID] = u.SeenAt != nil && a.UpdatedAt.After(*u.SeenAt); {
		case a.Status == u.Status:
			result.Unchanged++
		case hasChanged[a.ID]: // the change fails, and says whether the severity has risen
			change.IDs, change.ReadAt[a.ID] = append(change.IDs, a.ID), *u.SeenAt
		default:
			change.IDs, change.ReadAt[a.ID] = append(change.IDs, a.ID), a.UpdatedAt
			if u.Seen != nil {
				change.Seen[a.ID] = *u.Seen
			}
		}
	}
	if len(change.IDs) == 0 {
		return result, nil
	}
	done, err := i.updateAll(ctx, change)
	for _, item := range done.Items {
		if item.Problem == "" {
			result.Changed++
		} else if item.Worse != "" || !hasChanged[item.ID] {
			result.Failed = append(result.Failed, item)
		}
	}
	return result, err
}
