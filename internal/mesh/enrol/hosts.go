package enrol

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// Hosts returns the names and addresses in the certificate of the site, without those that every certificate has. A
// missing or damaged certificate has none, so that join and promote can replace it.
func (s Site) Hosts() ([]string, error) {
	text, err := os.ReadFile(s.CertFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var hosts []string
	if cert, err := ParseCertificate(text); err == nil {
		hosts = cert.DNSNames
		for _, ip := range cert.IPAddresses {
			hosts = append(hosts, ip.String())
		}
	}
	return HostsWithout(hosts, []string{"localhost", "127.0.0.1", "::1"}), nil
}

// HostsWithout returns the hosts that are not in omitted.
func HostsWithout(hosts, omitted []string) []string {
	return slices.DeleteFunc(slices.Clone(hosts), func(host string) bool {
		return slices.ContainsFunc(omitted, func(other string) bool { return strings.EqualFold(host, other) })
	})
}

// withHosts returns the hosts, followed by those of more that they lack.
func withHosts(hosts, more []string) []string { return slices.Concat(hosts, HostsWithout(more, hosts)) }

// hostsAmong returns those hosts that are also in allowed.
func hostsAmong(hosts, allowed []string) []string {
	return HostsWithout(hosts, HostsWithout(hosts, allowed))
}
