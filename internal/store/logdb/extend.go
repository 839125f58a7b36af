package logdb

import (
	"context"
	"fmt"
	"slices"
	"time"
	"uuid"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// An erasure stays at its site if its content has never left. But a restored site may not know that it has shared the
// content, until a peer returns it. The site then writes an extension, which is the same erasure for all sites.

// ExtensionID returns the ID of the extension of an erasure.
func ExtensionID(erasureID string) string {
	return uuids.OfName(uuid.Nil(), []byte("extension\n"+erasureID)).String()
}

// OwnErasuresSince returns the erasures that this site has ordered at or after a time, which may be zero, in their
// order. The parameter abouts has values of [federation.Entry.About].
func OwnErasuresSince(ctx context.Context, tx bun.IDB, own federation.SiteID, since time.Time,
	abouts ...string) (erasures []federation.Entry, err error) {
	var known []ErasureRow
	err = tx.NewSelect().Model(&known).Column("id", "at").Where("about IN ?", bun.Tuple(abouts)).Scan(ctx)
	if err != nil {
		return nil, err
	}
	for _, erasure := range known {
		if erasure.At.Before(since.Truncate(time.Microsecond)) {
			continue
		}
		row, _, err := Find(ctx, tx, erasure.ID)
		if err != nil {
			return nil, err
		}
		if row.Site == own {
			erasures = append(erasures, row.Entry())
		}
	}
	slices.SortFunc(erasures, federation.CompareEntries)
	return erasures, nil
}

// Extend writes the extension of an erasure of this site, unless it exists. It has the author, the time and the order
// of the erasure, so that it removes nothing that came later.
func Extend(ctx context.Context, tx bun.IDB, head *Head, erasure federation.Entry, at time.Time) error {
	e := erasure
	e.ID = ExtensionID(erasure.ID)
	if _, exists, err := Find(ctx, tx, e.ID); err != nil || exists {
		return err
	}
	b, _ := erasure.Erasure()
	b.IsForAll = false
	body, err := federation.Marshal(b)
	if err != nil {
		return fmt.Errorf("encoding an erasure: %w", err)
	}
	e.TLP = federation.DefaultTLP
	e.Body = body
	row := RowOf(e.Site, e)
	row.Position = head.NextPosition()
	if _, isIndicator := e.IndicatorAuthor(); isIndicator {
		row.StrayAt = StrayTime(e, at)
	}
	if _, err := tx.NewInsert().Model(&row).Exec(ctx); err != nil {
		return err
	}
	return noteErasures(ctx, tx, e)
}
