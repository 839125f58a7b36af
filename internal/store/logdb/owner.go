package logdb

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// ShareOwners repeats the present owner of each local alert whose label permits sharing again. An entry keeps the label
// that its alert had, so the peers would show an earlier owner.
func ShareOwners(ctx context.Context, tx bun.IDB, own federation.SiteID, changes []alertdb.Change, at time.Time) error {
	for _, c := range changes {
		if c.Now.Origin != nil || c.Now.Withheld() || !c.Was.Alert().Withheld() {
			continue
		}
		if err := shareOwner(ctx, tx, own, c.Now, c.Was.Alert().Tracking.SharedAt, at); err != nil {
			return err
		}
	}
	return nil
}

// shareOwner repeats the owners that were chosen since the alert was withheld.
func shareOwner(ctx context.Context, tx bun.IDB, own federation.SiteID, a federation.Alert,
	withheldAt, at time.Time) error {
	timeline, err := EntriesAbout(ctx, tx, federation.AboutOf(own, a))
	if err != nil {
		return err
	}
	present := federation.ReplacedOwners(timeline)
	for _, hidden := range timeline {
		if hidden.TLP.Shareable() || hidden.At.Before(withheldAt) || !slices.Contains(present, hidden.ID) {
			continue
		}
		var body federation.OwnerBody
		if err := json.Unmarshal(hidden.Body, &body); err != nil {
			return err
		}
		if body.ThisSiteOnly {
			continue
		}
		// The peers must drop the owners that only hidden entries have replaced.
		shared := slices.DeleteFunc(slices.Clone(timeline), func(e federation.Entry) bool { return !e.TLP.Shareable() })
		replaced := slices.DeleteFunc(federation.ReplacedOwners(shared), func(id string) bool {
			return slices.Contains(present, id)
		})
		body.Replaces = sqldb.Distinct(append(replaced, hidden.ID))
		e, err := NewEntry{Kind: federation.EntryOwner, Body: body}.about(own, a)
		if err != nil {
			return err
		}
		if err := WithHead(ctx, tx, func(head *Head) error {
			_, err := AppendAs(ctx, tx, head, own, access.Person{Name: hidden.Person, Verified: hidden.Verified}, e, at)
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}
