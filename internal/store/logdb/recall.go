package logdb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Recall removes the content of the entry with an ID, and returns the entry as it was. It stores the remains also if
// the entry has not arrived, so that it is never stored. A site can recall only entries about its own indicators.
func Recall(ctx context.Context, tx bun.IDB, own federation.SiteID, id string, recall federation.Entry,
	at time.Time) (federation.Entry, error) {
	if isValid := uuids.IsValid(id); !isValid {
		return federation.Entry{}, nil
	}
	stored, isStored, err := Find(ctx, tx, id)
	if err != nil || isStored && (stored.Site != recall.Site || stored.About != recall.About) {
		return federation.Entry{}, err
	}
	remains := RowOf(own, federation.ErasedEntry{
		ID: id, Site: recall.Site, Kind: federation.EntryIndicator, Order: recall.Order, At: recall.At, TLP: recall.TLP,
	}.Remains(recall))
	remains.StrayAt = StrayTime(recall, at)
	_, err = Replace(ctx, tx, remains)
	return stored.Entry(), err
}
