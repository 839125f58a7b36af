// Package machines contains what a site needs to run on several machines: their names, the certificates of their
// routes, and the move of its streams into their cluster. Package enrol writes their files.
package machines

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// ServerName returns the name of the NATS server of a site on one of several machines.
func ServerName(site federation.SiteID, host string) string { return string(site) + "@" + host }

// SiteOf returns the site in a [ServerName]. Any other name stays whole.
func SiteOf(server string) federation.SiteID {
	site, _, _ := strings.Cut(server, "@")
	return federation.SiteID(site)
}

// HostOf returns the machine in a [ServerName]. Any other name stays whole.
func HostOf(server string) string { return server[strings.IndexByte(server, '@')+1:] }

// Name returns the name of this machine: the value of its setting, or else the name in the operating system.
func Name(setting string) string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return cmp.Or(setting, host)
}

// Resolve returns the addresses of a host.
func Resolve(ctx context.Context, host string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	all, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for i := range all {
		all[i] = all[i].Unmap()
	}
	return all, err
}

// IsLocal reports whether a host is this machine. It binds its addresses, because the unit for systemd may not list
// the interfaces.
func IsLocal(ctx context.Context, host string) bool {
	all, err := Resolve(ctx, host)
	return err == nil && slices.ContainsFunc(all, func(a netip.Addr) bool {
		l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(a, 0)))
		return err == nil && l.Close() == nil
	})
}

// LocalFirst moves the server on this machine to the start of a list of URLs. ok is false unless the list has servers
// both here and elsewhere.
func LocalFirst(ctx context.Context, list string) (sorted string, ok bool) {
	if !strings.Contains(list, ",") {
		return list, false
	}
	var here, elsewhere []string
	for address := range strings.SplitSeq(list, ",") {
		if u, err := url.Parse(strings.TrimSpace(address)); err == nil && IsLocal(ctx, u.Hostname()) {
			here = append(here, address)
		} else {
			elsewhere = append(elsewhere, address)
		}
	}
	return strings.Join(slices.Concat(here, elsewhere), ","), here != nil && elsewhere != nil
}
