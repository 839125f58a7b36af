// Package reserved recognises the addresses that do not belong to the public internet. As indicators, they would match
// and block the own hosts of each site.
package reserved

import (
	"net/netip"
	"slices"
)

// networks are from the registries of special-purpose addresses of IANA, with multicast. The networks for documentation
// are not among them, because they stand for attackers in examples and drills.
var networks = func() (all []netip.Prefix) {
	for _, text := range []string{
		"0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12", "192.0.0.0/24",
		"192.168.0.0/16", "198.18.0.0/15", "224.0.0.0/3",
		"::/127", "::ffff:0:0/96", "64:ff9b:1::/48", "100::/64", "fc00::/7", "fe80::/9", "ff00::/8",
	} {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}()

// Overlaps reports whether a text is a private or reserved address, or a network that contains one.
func Overlaps(text string) bool {
	if address, err := netip.ParseAddr(text); err == nil {
		address = address.Unmap()
		return slices.ContainsFunc(networks, netip.PrefixFrom(address, address.BitLen()).Overlaps)
	}
	network, err := netip.ParsePrefix(text)
	return err == nil && slices.ContainsFunc(networks, network.Overlaps)
}

// Contains reports whether a network is within one private or reserved range.
func Contains(network netip.Prefix) bool {
	return slices.ContainsFunc(networks, func(n netip.Prefix) bool {
		return n.Bits() <= network.Bits() && n.Overlaps(network)
	})
}

// ContainsRange reports whether a text is a network with a whole private or reserved range, such as 10.0.0.0/8.
func ContainsRange(text string) bool {
	network, err := netip.ParsePrefix(text)
	return err == nil && slices.ContainsFunc(networks, func(n netip.Prefix) bool {
		return network.Bits() <= n.Bits() && network.Overlaps(n)
	})
}
