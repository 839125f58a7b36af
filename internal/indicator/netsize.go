package indicator

import (
	"math"
	"net/netip"
)

// The shortest prefixes that need no confirmation. The DROP lists of Spamhaus have had a /10 and, for IPv6, a /28. A
// line that has lost its last digit has at most /3 or, for IPv6, /12.
const (
	minBitsIPv4 = 10
	minBitsIPv6 = 20
)

// IsLargeNetwork reports whether networks together have so many addresses that they need a confirmation.
func IsLargeNetwork(networks ...netip.Prefix) bool {
	share := 0.0 // of the largest network that needs none
	for _, n := range networks {
		limit := minBitsIPv4
		if n.Addr().Is6() {
			limit = minBitsIPv6
		}
		share += math.Ldexp(1, limit-n.Bits())
	}
	return share > 1
}
