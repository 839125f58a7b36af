package sensor

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// publicResolvers are the addresses of public DNS services. Sites use them, so they are neither IOCs nor assets.
var publicResolvers = []netip.Addr{
	netip.MustParseAddr("8.8.8.8"), netip.MustParseAddr("8.8.4.4"), // Google
	netip.MustParseAddr("2001:4860:4860::8888"), netip.MustParseAddr("2001:4860:4860::8844"),
	netip.MustParseAddr("1.1.1.1"), netip.MustParseAddr("1.0.0.1"), // Cloudflare
	netip.MustParseAddr("2606:4700:4700::1111"), netip.MustParseAddr("2606:4700:4700::1001"),
	netip.MustParseAddr("9.9.9.9"), netip.MustParseAddr("149.112.112.112"), // Quad9
	netip.MustParseAddr("2620:fe::fe"), netip.MustParseAddr("2620:fe::9"),
	netip.MustParseAddr("208.67.222.222"), netip.MustParseAddr("208.67.220.220"), // OpenDNS
	netip.MustParseAddr("2620:119:35::35"), netip.MustParseAddr("2620:119:53::53"),
}

// parseAddress parses an IP address with or without a port.
func parseAddress(s string) (netip.Addr, bool) {
	s = strings.TrimSpace(s)
	a, err := netip.ParseAddr(strings.Trim(s, "[]"))
	if err != nil {
		var withPort netip.AddrPort
		withPort, err = netip.ParseAddrPort(s)
		a = withPort.Addr()
	}
	return a.Unmap().WithZone(""), err == nil
}

// address adds an address of the site to the assets and any other to the IOCs. It ignores addresses that belong to no
// host, and those of public DNS services.
func (d *draft) address(s string) {
	a, ok := parseAddress(s)
	if !ok || a.IsMulticast() || a.IsUnspecified() || a == netip.AddrFrom4([4]byte{255, 255, 255, 255}) ||
		slices.Contains(publicResolvers, a) {
		return
	}
	if d.isOwn(a) {
		d.asset(a.String())
		return
	}
	d.ioc(federation.IP, a.String())
}

// carrierNetwork contains the addresses behind the NAT of internet providers (RFC 6598).
var carrierNetwork = netip.MustParsePrefix("100.64.0.0/10")

// isOwn reports whether an address belongs to the site.
func (d *draft) isOwn(a netip.Addr) bool {
	return a.IsPrivate() || a.IsLoopback() || a.IsLinkLocalUnicast() || carrierNetwork.Contains(a) || d.own[a] ||
		slices.ContainsFunc(d.home, func(p netip.Prefix) bool { return p.Contains(a) })
}

func (d *draft) isOwnText(s string) bool {
	a, ok := parseAddress(s)
	return ok && d.isOwn(a)
}

// addHome marks the address of one of the site's hosts as an address of the site.
func (d *draft) addHome(s string) {
	if a, ok := parseAddress(s); ok && d.countCandidate() {
		if d.own == nil {
			d.own = map[netip.Addr]bool{}
		}
		d.own[a] = true
	}
}

// internalSuffixes are the ends of names that only internal DNS servers resolve.
var internalSuffixes = []string{".local", ".localdomain", ".internal", ".intranet", ".lan", ".home", ".corp"}

// host adds the name or address of a host, with or without a port. Internal names are assets. Other names are assets if
// own is true, which means that the host belongs to the site. Otherwise, they are IOCs. Names for reverse lookups are
// ignored.
func (d *draft) host(s string, own bool) {
	if _, ok := parseAddress(s); ok {
		d.address(s)
		return
	}
	name := strings.ToLower(strings.TrimSpace(s))
	if before, _, ok := strings.Cut(name, ":"); ok && strings.Count(name, ":") == 1 {
		name = before
	}
	name = strings.TrimSuffix(name, ".")
	hasSuffix := func(suffix string) bool { return strings.HasSuffix(name, suffix) }
	switch {
	case name == "" || hasSuffix(".arpa"):
	case own || !strings.Contains(name, ".") || slices.ContainsFunc(internalSuffixes, hasSuffix):
		d.asset(name)
	default:
		d.ioc(federation.Domain, name)
	}
}
