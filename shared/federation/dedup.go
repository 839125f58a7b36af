package federation

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
)

// DedupHash returns the hash that identifies a local alert. It is the SHA-256 of the title, the source and the
// canonical, sorted IOCs, in hex. Each part is prefixed with its length, so different alerts never produce the same
// input. The hash never equals a [ReplayHash], so a local alert cannot replace an alert from a peer.
func DedupHash(title, source string, iocs []IOC) string {
	parts := make([]string, 0, 3+2*len(iocs))
	parts = append(parts, "local", title, source)
	for _, i := range iocs {
		parts = append(parts, string(i.Type), i.Value)
	}
	return hash(parts...)
}

// ReplayHash returns the hash that identifies an alert from a peer. It is the SHA-256 of the origin's site ID and the
// alert ID, in hex.
func ReplayHash(origin SiteID, alertID string) string { return hash("peer", string(origin), alertID) }

func hash(parts ...string) string {
	data := make([]byte, 0, 1024) // on the stack
	for _, p := range parts {
		data = append(binary.BigEndian.AppendUint64(data, uint64(len(p))), p...)
	}
	sum := sha256.Sum256(data)
	return string(hex.AppendEncode(data[:0], sum[:]))
}
