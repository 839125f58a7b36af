package logsync

import (
	"context"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// applyRebuilds corrects the offers that concern the former site of a rebuilt peer. The rebuilt site gets neither its
// entries, nor those about its alerts and cases. No origin forwards the entries about these alerts, so their author
// gives them to the audience. Like all own entries, they do not wait until this site has caught up: the statement of
// the former site is final, and a receiver that knows an erasure does not store them.
func applyRebuilds(ctx context.Context, tx bun.IDB, own, peer federation.SiteID, reader *audience.Reader,
	offers []offer) error {
	rebuilt, err := meshdb.ReadRebuilds(ctx, tx)
	if err != nil || len(rebuilt) == 0 {
		return err
	}
	var aboutRebuilt []logdb.Row
	var cases []string
	for _, o := range offers {
		if _, ok := rebuilt[o.AboutSite]; ok {
			aboutRebuilt = append(aboutRebuilt, o.Row)
		} else if _, isCase := o.Entry().Case(); isCase {
			cases = append(cases, o.AboutID)
		}
	}
	all, err := audiencesOf(ctx, tx, aboutRebuilt)
	if err != nil {
		return err
	}
	var formerCases []string
	if keys := rebuilt[peer].FormerKeys; len(keys) > 0 && len(cases) > 0 {
		err = tx.NewSelect().Distinct().Model((*logdb.Row)(nil)).Column("about_id").
			Where("about_id IN ?", bun.Tuple(sqldb.Distinct(cases))).Where("key IN ?", bun.Tuple(keys)).Scan(ctx, &formerCases)
	}
	for i := range offers {
		o := &offers[i]
		switch e := o.Entry(); {
		case o.Site == peer && rebuilt.IsFormerEntry(e), slices.Contains(formerCases, o.AboutID),
			o.AboutSite == peer && all.isFormer(o.Row) && e.Kind != federation.EntryErasure: // every site confirms those
			o.isForPeer, o.isDeferred = false, false
		case o.Site == own && reader != nil && all.isFormer(o.Row):
			o.isForPeer = o.isForPeer || all.forward(o.Row, own, peer)
		}
	}
	return err
}
