package blocklist

import (
	"iter"
	"net/netip"
	"slices"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/sharing/policyfile"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Allowed contains the values that no product may block. The zero value contains none.
type Allowed struct {
	keys     []string               // sorted; see [match.Key]
	networks []netip.Prefix         // sorted; none contains another
	lists    *policyfile.AllowLists // also has patterns and whole domains; can be nil
}

// NewAllowed returns the given values and networks as a set.
func NewAllowed(values iter.Seq[string]) *Allowed {
	var a Allowed
	var networks []netip.Prefix
	for v := range values {
		if network, err := netip.ParsePrefix(v); err == nil {
			networks = append(networks, network.Masked())
		} else {
			a.keys = append(a.keys, match.Key(v))
		}
	}
	slices.Sort(a.keys)
	slices.SortFunc(networks, func(p, q netip.Prefix) int {
		if c := p.Addr().Compare(q.Addr()); c != 0 {
			return c
		}
		return p.Bits() - q.Bits()
	})
	for _, n := range networks {
		if last := len(a.networks) - 1; last < 0 || !a.networks[last].Overlaps(n) {
			a.networks = append(a.networks, n)
		}
	}
	return &a
}

// AllowedBy returns the values of allow lists as a set.
func AllowedBy(lists *policyfile.AllowLists) *Allowed {
	a := NewAllowed(lists.All())
	a.lists = lists
	return a
}

func (a *Allowed) isListed(value string) bool {
	_, ok := a.lists.Find(value)
	return ok
}

// IsCoveredBy reports whether a product that blocks an indicator would also block an allowed value. A public suffix
// covers the names below it too, because resolvers block them with it.
func (a *Allowed) IsCoveredBy(kind, value string) bool {
	if isListed := a.isListed(value); isListed || len(a.keys)+len(a.networks) == 0 {
		return isListed
	}
	if network, ok := networkOf(kind, value); ok && a.overlapping(network).IsValid() {
		return true
	}
	ranges := match.Search(federation.IndicatorTerm(kind, value), false).Ranges()
	return slices.ContainsFunc(ranges, func(r match.Range) bool {
		at, _ := slices.BinarySearch(a.keys, r.From)
		return at < len(a.keys) && a.keys[at] <= r.To
	})
}

// contains reports whether one allowed network contains all addresses of the given one.
func (a *Allowed) contains(network netip.Prefix) bool {
	allowed := a.overlapping(network)
	return allowed.IsValid() && allowed.Bits() <= network.Bits()
}

// overlapping returns an allowed network that has an address in common with the given one, or an invalid network.
func (a *Allowed) overlapping(network netip.Prefix) netip.Prefix {
	at, _ := slices.BinarySearchFunc(a.networks, network.Addr(), func(p netip.Prefix, start netip.Addr) int {
		return p.Addr().Compare(start)
	})
	for _, n := range a.networks[max(at-1, 0):min(at+1, len(a.networks))] {
		if n.Overlaps(network) {
			return n
		}
	}
	return netip.Prefix{}
}

// networkOf returns the addresses of an indicator. ok is false if it is neither an address nor a network.
func networkOf(kind, value string) (network netip.Prefix, ok bool) {
	if kind != string(federation.IP) {
		return network, false
	}
	if address, err := netip.ParseAddr(value); err == nil {
		address = address.Unmap()
		return netip.PrefixFrom(address, address.BitLen()), true
	}
	network, err := netip.ParsePrefix(value)
	return network.Masked(), err == nil
}

// networkText returns a network in CIDR notation, or only the address if it has one address.
func networkText(network netip.Prefix) string {
	if network.IsSingleIP() {
		return network.Addr().String()
	}
	return network.String()
}
