package oidc

import (
	"net/netip"
	"net/url"
	"strings"
)

// ValidURL reports whether a URL of an issuer is protected against interception: it must use https, or http on
// loopback, and have no user and no fragment.
func ValidURL(address string) bool {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.User != nil || u.Fragment != "" {
		return false
	}
	ip, err := netip.ParseAddr(u.Hostname())
	loopback := strings.EqualFold(u.Hostname(), "localhost") || err == nil && ip.IsLoopback()
	return u.Scheme == "https" || u.Scheme == "http" && loopback
}
