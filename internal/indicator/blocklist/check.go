package blocklist

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/indicator"
	"github.com/auroramesh/auroramesh/internal/kit/reserved"
	"github.com/auroramesh/auroramesh/internal/source/home"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var resolvers = NewAllowed(func(yield func(string) bool) {
	for a := range home.Resolvers() {
		if !yield(a.String()) {
			return
		}
	}
})

// Check decides what a site gives to products that block. docs/adr/0043-each-site-checks-its-block-lists.md describes
// the design.
type Check struct {
	site    federation.SiteID
	home    home.Site
	own     *Allowed // the networks and domains of home
	allowed *Allowed
}

// NewCheck returns the check of a site without allow lists.
func NewCheck(site federation.SiteID, h home.Site) Check {
	own := slices.Clone(h.Domains)
	for _, n := range h.Networks {
		own = append(own, n.String())
	}
	return Check{site: site, home: h, own: NewAllowed(slices.Values(own)), allowed: &Allowed{}}
}

// WithAllowed returns the check with the values of the allow lists.
func (c Check) WithAllowed(a *Allowed) Check {
	c.allowed = a
	return c
}

// IsPrivate reports whether a new indicator gets [federation.Indicator.WatchOnly] unless it is confirmed. A label that
// forbids sharing keeps a value out of the lists anyway.
func IsPrivate(kind, value string, tlp federation.TLP) bool {
	kind, value = asBlocked(federation.Indicator{Type: kind, Value: value})
	return kind == string(federation.IP) && tlp.OrDefault().Shareable() && reserved.Overlaps(value)
}

// IsWatchOnly returns [federation.Indicator.WatchOnly] for a new indicator. Only the reader of a list has seen a range
// as a whole, so the other sites cannot find this risk themselves.
func IsWatchOnly(i ask.IndicatorInput, confirmsPrivate bool) bool {
	if IsPrivate(i.Type, i.Value, i.TLP) {
		return !confirmsPrivate
	}
	return i.InLargeRange && i.Type == string(federation.IP) && i.TLP.OrDefault().Shareable()
}

// asBlocked returns the host of a URL without a path, because products then block all of it. It returns other
// indicators unchanged.
func asBlocked(i federation.Indicator) (kind, value string) {
	if i.Type != string(federation.URL) {
		return i.Type, i.Value
	}
	u, err := url.Parse(i.Value)
	if err != nil || u.RawQuery != "" || strings.Trim(u.Path, "/*") != "" && !isFolderOfUpdates(u) {
		return i.Type, i.Value
	}
	if _, isAddress := networkOf(string(federation.IP), u.Hostname()); isAddress {
		return string(federation.IP), u.Hostname()
	}
	return string(federation.Domain), strings.TrimSuffix(strings.ToLower(u.Hostname()), ".")
}

// Risk returns why the site leaves out an indicator or a part of its network. It is empty if the site does not.
func (c Check) Risk(i federation.Indicator) federation.BlockRisk {
	risk := c.Unconfirmed(i)
	if risk == "" && (c.allowed.IsCoveredBy(asBlocked(i)) || c.allowed.isListed(i.Value)) {
		return federation.RiskAllowed
	}
	return risk
}

// Unconfirmed is [Check.Risk] for the risks that a person at this site can confirm.
func (c Check) Unconfirmed(i federation.Indicator) federation.BlockRisk {
	network, isNetwork := networkOf(i.Type, i.Value)
	// A list, or a version up to 0.4.0, confirms private addresses only by the absence of WatchOnly.
	isReserved := isNetwork && reserved.Contains(network)
	isConfirmed := i.Confirmed != "" || isReserved && !i.WatchOnly
	// A person who accepts the size of a network has not been asked about the addresses in it.
	acceptsHosts := isConfirmed && i.Confirmed != federation.RiskLargeNetwork
	host := home.Host(federation.IOC{Type: federation.IOCType(i.Type), Value: i.Value})
	kind, value := asBlocked(i)
	covers := func(a *Allowed) bool {
		if _, isAddress := networkOf(string(federation.IP), host); isAddress {
			return a.IsCoveredBy(string(federation.IP), host)
		}
		return (isNetwork || kind == string(federation.Domain)) && a.IsCoveredBy(kind, value)
	}
	switch {
	case !isConfirmed && isNetwork && !isReserved && indicator.IsLargeNetwork(network),
		i.WatchOnly && isNetwork && !reserved.Overlaps(i.Value):
		return federation.RiskLargeNetwork
	case i.WatchOnly:
		return federation.RiskPrivate
	case !acceptsHosts && covers(resolvers):
		return federation.RiskResolver
	case (!acceptsHosts || i.Site != c.site) && (covers(c.own) || c.home.HasName(strings.TrimSuffix(host, "."))):
		return federation.RiskOwn
	case !isConfirmed:
		return riskOfWellKnown(kind, value)
	}
	return ""
}

// MayConfirmAgain reports whether a confirmation at this site would block no more than an indicator of the API does.
// That of a large network covers only its size, so the resolvers and own addresses in it stay left out.
func MayConfirmAgain(i federation.Indicator) bool {
	network, isNetwork := networkOf(i.Type, i.Value)
	return !i.WatchOnly || isNetwork && indicator.IsLargeNetwork(network) && !reserved.Contains(network) &&
		i.Confirmed == federation.RiskLargeNetwork && isOfAddresses(i.LeftOut)
}

// isOfAddresses reports whether a risk applies to single addresses of a network, and not to the network as a whole.
func isOfAddresses(risk federation.BlockRisk) bool {
	return risk == federation.RiskResolver || risk == federation.RiskOwn || risk == federation.RiskAllowed
}

// AppendBlockable appends the value of an indicator unless it has a risk. If only some addresses of a network are
// resolvers, own or allowed, it appends the smaller networks that contain the other addresses.
func (c Check) AppendBlockable(values []string, i federation.Indicator) []string {
	risk := c.Risk(i)
	if risk == "" {
		return append(values, i.Value)
	}
	network, ok := networkOf(i.Type, i.Value)
	if !ok || network.IsSingleIP() || !isOfAddresses(risk) ||
		risk == federation.RiskOwn && c.own.contains(network) || c.allowed.contains(network) {
		return values
	}
	bits, upper := network.Bits(), network.Addr().AsSlice()
	upper[bits/8] |= 0x80 >> (bits % 8)
	middle, _ := netip.AddrFromSlice(upper) // has the right length
	for _, start := range []netip.Addr{network.Addr(), middle} {
		i.Value = networkText(netip.PrefixFrom(start, bits+1))
		values = c.AppendBlockable(values, i)
	}
	return values
}
