package function

import (
	"context"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// revocations is implemented by a [Keyring] that knows the revoked sites.
type revocations interface {
	IsRevoked(context.Context, federation.SiteID) (bool, error)
}

// rejectRevoked returns an error with the given code if a peer is revoked. A hub with an old list may still connect it,
// so the site neither sends requests to it nor answers them.
func (b *Bus) rejectRevoked(ctx context.Context, peer federation.SiteID, code fault.Code) error {
	known, ok := b.peers.(revocations)
	if !ok {
		return nil
	}
	isRevoked, err := known.IsRevoked(ctx, peer)
	if isRevoked {
		return fault.New(code, "%s is revoked", peer)
	}
	return err
}
