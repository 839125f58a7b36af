// Package alertid derives the ID under which sites store the alert of a peer.
package alertid

import (
	"crypto/sha256"
	"uuid"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// AtPeer returns the ID of an alert at each peer of its origin. It is the same when the alert returns after a restore.
//
// The first half is the time in the ID at the origin, which keeps the order of the alerts and makes the index fast. The
// second half is a hash that includes the origin, and the version is 8. So a peer cannot choose the ID of an alert of
// another peer or of this site.
func AtPeer(origin federation.SiteID, originID string) string {
	sum := sha256.Sum256([]byte(string(origin) + "/" + originID))
	id := uuid.UUID(sum[:16])
	if there, err := uuid.Parse(originID); err == nil {
		copy(id[:8], there[:8])
	}
	id[6], id[8] = id[6]&0x0f|0x80, id[8]&0x3f|0x80
	return id.String()
}
