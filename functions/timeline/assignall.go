package timeline

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func (t timeline) assignAll(ctx context.Context, r admin.Assignments) (admin.Assigned, error) {
	names, err := t.ownNamesFor(ctx, federation.EntryOwner)
	if err != nil {
		return admin.Assigned{}, err
	}
	own, request := t.bus.Site().ID, r.Entry()
	self, owner := assignment.Person{Name: access.PersonOf(ctx).Name, Site: own},
		assignment.Person{Name: r.Owner, Site: own}
	unchanged := map[string]bool{} // a set, because the transaction can be repeated
	changed, err := t.store.AppendEntries(ctx, own, r.AlertIDs, t.now(),
		func(a federation.Alert, existing []federation.Entry) (logdb.NewEntry, bool) {
			if a.Owners = federation.Owners(existing); owner.Keeps(a) {
				unchanged[a.ID] = true
				return logdb.NewEntry{}, false
			}
			request.Input.TakeOver = !slices.ContainsFunc(a.Owners, func(o federation.Owner) bool {
				return !slices.Contains(r.Replaces, o.Person)
			})
			e, conflict := newOwner(r.Owner, self, request, existing)
			e.Body = names.marked(e.Body)
			return e, conflict == nil
		})
	if changed > 0 {
		t.announce(ctx)
	}
	return admin.Assigned{Changed: changed, Unchanged: len(unchanged)}, err
}
