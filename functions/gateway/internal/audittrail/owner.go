package audittrail

import (
	"context"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
)

// ConfirmOwner lets the further records of a request name an owner, if their site knows them.
func ConfirmOwner(ctx context.Context, a admin.OwnerAnswer) {
	if t, isAudited := ctx.Value(trailKey{}).(*Trail); isAudited && a.IsKnown {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.owner = a.Name
	}
}

// withOwner adds the person to whom a request assigns work. The API accepts any text as a name, so a record names only
// the sender or a confirmed owner.
func (t *Trail) withOwner(a access.Activity, request any) access.Activity {
	var name string
	switch r := request.(type) {
	case ask.NewTimelineEntry:
		name = admin.OwnerOfAlert(r).Name
	case admin.Assignments:
		name = r.Owner
	case ask.NewCaseEntry:
		name = admin.OwnerInCase(r).Name
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	folded := access.FoldName(name)
	isKnown := folded == access.FoldName(t.owner) || folded == access.FoldName(t.request.Entry().Name)
	if folded != "" && !isKnown {
		name = activity.NotRecorded
	}
	return a.With("owner", name)
}
