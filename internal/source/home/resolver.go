package home

import (
	"iter"
	"net/netip"
	"slices"
)

// resolvers are the addresses of public DNS services.
var resolvers = []netip.Addr{
	netip.MustParseAddr("8.8.8.8"), netip.MustParseAddr("8.8.4.4"), // Google
	netip.MustParseAddr("2001:4860:4860::8888"), netip.MustParseAddr("2001:4860:4860::8844"),
	netip.MustParseAddr("1.1.1.1"), netip.MustParseAddr("1.0.0.1"), // Cloudflare
	netip.MustParseAddr("2606:4700:4700::1111"), netip.MustParseAddr("2606:4700:4700::1001"),
	netip.MustParseAddr("9.9.9.9"), netip.MustParseAddr("149.112.112.112"), // Quad9
	netip.MustParseAddr("2620:fe::fe"), netip.MustParseAddr("2620:fe::9"),
	netip.MustParseAddr("208.67.222.222"), netip.MustParseAddr("208.67.220.220"), // OpenDNS
	netip.MustParseAddr("2620:119:35::35"), netip.MustParseAddr("2620:119:53::53"),
}

// variants are the addresses of the same services with other filters. In records, they are IOCs.
var variants = []netip.Addr{
	netip.MustParseAddr("1.1.1.2"), netip.MustParseAddr("1.0.0.2"), // Cloudflare
	netip.MustParseAddr("1.1.1.3"), netip.MustParseAddr("1.0.0.3"),
	netip.MustParseAddr("9.9.9.10"), netip.MustParseAddr("149.112.112.10"), // Quad9
	netip.MustParseAddr("9.9.9.11"), netip.MustParseAddr("149.112.112.11"),
	netip.MustParseAddr("208.67.222.123"), netip.MustParseAddr("208.67.220.123"), // OpenDNS
}

// IsResolver reports whether an address is a main address of a public DNS service.
func IsResolver(a netip.Addr) bool { return slices.Contains(resolvers, a) }

// Resolvers returns all known addresses of the public DNS services.
func Resolvers() iter.Seq[netip.Addr] { return slices.Values(slices.Concat(resolvers, variants)) }
