package sensor

import (
	"net/netip"
	"net/url"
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
	case own || !strings.Contains(name, ".") || slices.ContainsFunc(internalSuffixes, hasSuffix),
		d.isOwnDomain(name) && d.corrects():
		d.asset(name)
	default:
		d.ioc(federation.Domain, name)
	}
}

// ownHost adds the addresses and names of a host whose role shows that it belongs to the site, such as the host on
// which an event occurred. If it has a foreign address, it is added like any other host.
func (d *draft) ownHost(values []string) {
	if slices.ContainsFunc(values, func(v string) bool { a, ok := parseAddress(v); return ok && !d.isOwn(a) }) {
		d.endpoint(values)
		return
	}
	for _, v := range values {
		if !strings.Contains(v, "/") {
			d.host(v, true)
		} else if u, err := url.Parse(v); err == nil { // any other text names no host
			d.host(u.Host, true)
		}
	}
}

// AddHome adds a public network or a domain of the site to [Options.Home] or [Options.Domains]. It reports whether the
// text is one of them.
func (o *Options) AddHome(text string) bool {
	text = strings.TrimSpace(text)
	if network, err := netip.ParsePrefix(text); err == nil {
		o.Home = append(slices.Clip(o.Home), network.Masked())
		return true
	}
	i, ok := federation.ReadIOC(string(federation.Domain), strings.TrimLeft(text, "*."))
	if ok {
		o.Domains = append(slices.Clip(o.Domains), i.Value)
	}
	return ok
}

// IsHome reports whether an IOC belongs to the site: it is a private address or an internal name, is in one of the
// site's networks or domains, or is a URL with such a host.
func (o *Options) IsHome(i federation.IOC) bool {
	d := &draft{home: o.Home, domains: o.Domains}
	host := i.Value
	if u, err := url.Parse(i.Value); err == nil && i.Type == federation.URL {
		host = u.Hostname()
	}
	isInternal := slices.ContainsFunc(internalSuffixes, func(end string) bool { return strings.HasSuffix(host, end) })
	return isInternal || d.isOwnText(host) || d.isOwnIOC(i)
}

// isOwnDomain reports whether a name in lower case is one of the site's domains or below one.
func (d *draft) isOwnDomain(name string) bool {
	return slices.ContainsFunc(d.domains, func(domain string) bool {
		rest, ok := strings.CutSuffix(name, domain)
		return ok && (rest == "" || strings.HasSuffix(rest, "."))
	})
}

// isOwnIOC reports whether an IOC is a host, a URL or an email address in one of the site's domains.
func (d *draft) isOwnIOC(i federation.IOC) bool {
	switch {
	case len(d.domains) == 0:
	case i.Type == federation.Domain, i.Type == federation.Email:
		return d.isOwnDomain(strings.ToLower(i.Value[strings.LastIndexByte(i.Value, '@')+1:]))
	case i.Type == federation.URL:
		u, err := url.Parse(i.Value)
		return err == nil && d.isOwnDomain(strings.ToLower(u.Hostname()))
	}
	return false
}
