package sensor

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/source/home"
	"github.com/auroramesh/auroramesh/shared/federation"
)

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
		home.IsResolver(a) || slices.Contains(d.ignored, a) {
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
		d.home.HasAddress(a)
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

func isInternalName(name string) bool {
	return slices.ContainsFunc(internalSuffixes, func(end string) bool { return strings.HasSuffix(name, end) })
}

// hostName returns a name in lower case, without its port and its final dot.
func hostName(s string) string {
	name := strings.ToLower(strings.TrimSpace(s))
	if before, _, ok := strings.Cut(name, ":"); ok && strings.Count(name, ":") == 1 {
		name = before
	}
	return strings.TrimSuffix(name, ".")
}

// host adds the name or address of a host, with or without a port. Internal names are assets. Other names are assets if
// own is true, which means that the host belongs to the site. Otherwise, they are IOCs. Names for reverse lookups are
// ignored.
func (d *draft) host(s string, own bool) {
	if _, ok := parseAddress(s); ok {
		d.address(s)
		return
	}
	switch name := hostName(s); {
	case name == "" || strings.HasSuffix(name, ".arpa"):
	case name == d.behindProxy:
		d.ioc(federation.Domain, name)
	case own || !strings.Contains(name, ".") || isInternalName(name), d.home.HasName(name) && d.corrects():
		d.guessed = append(d.guessed, name)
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
	site := o.site()
	ok := site.Add(text)
	o.Home, o.Domains = site.Networks, site.Domains
	return ok
}

func (o *Options) site() home.Site { return home.Site{Networks: o.Home, Domains: o.Domains} }

// IsHome reports whether an IOC belongs to the site: it is a private address or an internal name, is in one of the
// site's networks or domains, or is a URL with such a host.
func (o *Options) IsHome(i federation.IOC) bool {
	d := &draft{home: o.site()}
	host := i.Value
	if u, err := url.Parse(i.Value); err == nil && i.Type == federation.URL {
		host = u.Hostname()
	}
	return isInternalName(host) || d.isOwnText(host) || d.home.HasNameOf(i)
}
