// Package home recognises the hosts on which a site depends: its own networks and domains, and the public resolvers.
// Readers of records do not report them as attackers, and block lists leave them out.
package home

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Site contains the public networks and the domains of a site. The zero value contains none.
type Site struct {
	Networks []netip.Prefix
	Domains  []string // in lower case
}

// Parse returns the site with the networks and domains of a validated setting, in which commas separate them.
func Parse(setting string) Site {
	var s Site
	for text := range strings.SplitSeq(setting, ",") {
		s.Add(text)
	}
	return s
}

// Add adds a network or a domain, and reports whether the text is one of them. It changes no copy of the site.
func (s *Site) Add(text string) bool {
	text = strings.TrimSpace(text)
	if network, err := netip.ParsePrefix(text); err == nil {
		s.Networks = append(slices.Clip(s.Networks), network.Masked())
		return true
	}
	i, ok := federation.ReadIOC(string(federation.Domain), strings.TrimLeft(text, "*."))
	if ok {
		s.Domains = append(slices.Clip(s.Domains), i.Value)
	}
	return ok
}

// HasAddress reports whether an address is in one of the networks.
func (s Site) HasAddress(a netip.Addr) bool {
	return slices.ContainsFunc(s.Networks, func(p netip.Prefix) bool { return p.Contains(a) })
}

// HasName reports whether a name in lower case is one of the domains or below one.
func (s Site) HasName(name string) bool {
	return slices.ContainsFunc(s.Domains, func(domain string) bool {
		rest, ok := strings.CutSuffix(name, domain)
		return ok && (rest == "" || strings.HasSuffix(rest, "."))
	})
}

// HasNameOf reports whether an IOC is a host, a URL or an email address in one of the domains.
func (s Site) HasNameOf(i federation.IOC) bool { return len(s.Domains) > 0 && s.HasName(Host(i)) }

// Host returns the host of a domain, a URL or an email address in lower case, and an empty string for other IOCs.
func Host(i federation.IOC) string {
	if i.Type == federation.Domain || i.Type == federation.Email {
		return strings.ToLower(i.Value[strings.LastIndexByte(i.Value, '@')+1:])
	}
	if i.Type == federation.URL {
		if u, err := url.Parse(i.Value); err == nil {
			return strings.ToLower(u.Hostname())
		}
	}
	return ""
}
