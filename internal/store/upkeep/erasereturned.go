package upkeep

import (
	"context"

	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// extendToPeers writes an erasure for all sites if e has stayed at this site by mistake. A restored site may not know
// that it has shared an alert or an indicator, until a peer returns it.
func (x *eraser) extendToPeers(ctx context.Context, e federation.Entry) error {
	b, _ := e.Erasure()
	if !b.IsForAll || e.Site != x.own {
		return nil
	}
	isNeeded, err := x.peersLackErasure(ctx, e)
	if err != nil || !isNeeded {
		return err
	}
	b.IsForAll = false
	author := access.Person{Name: e.Person, Verified: e.Verified}
	_, err = x.writeAs(ctx, author, e.At, e.About, b, federation.DefaultTLP) // a later time would cover later records
	return err
}

// peersLackErasure reports whether a peer has returned the subject of an erasure, and has got no erasure for it.
func (x *eraser) peersLackErasure(ctx context.Context, e federation.Entry) (bool, error) {
	b, _ := e.Erasure()
	if b.Target == federation.EraseIndicator {
		return indicatordb.HasReturned(ctx, x.tx, e)
	}
	if x.alert == nil || x.alert.RecoveredFrom == "" {
		return false, nil
	}
	entries, err := logdb.EntriesAbout(ctx, x.tx, e.About)
	return x.findErasure(entries, b, federation.DefaultTLP) == "", err
}
