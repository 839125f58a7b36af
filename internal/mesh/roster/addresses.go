package roster

import (
	"net"
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Addresses returns the addresses that a site must dial, in order. has are its present addresses, and works reports
// whether the primary answers at an address.
//
//   - The standby is last, so that NATS dials the primary next. The address of a removed standby goes at once.
//   - A former address of the primary stays until the new one works.
//   - Any other address is from a person, and stands for the primary. It keeps its place. If it has a former name of
//     the primary and another port, the new name with this port follows it.
func (c Content) Addresses(site federation.SiteID, has []string, works func(address string) bool) []string {
	var all []string
	add := func(address string) {
		if address != "" && !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	for _, address := range has {
		switch renamed := c.Renamed(address); {
		case address == c.Standby.Address || slices.Contains(c.FormerStandbys, address):
		case renamed != "" && slices.Contains(c.FormerAddresses, address) && works(renamed):
			add(renamed)
		default:
			add(address)
			add(renamed)
		}
	}
	if len(all) == 0 {
		add(c.Address)
	}
	if site != c.Standby.Site {
		add(c.Standby.Address)
	}
	if len(all) == 0 { // NATS does not start without an address
		return has
	}
	return all
}

// Renamed returns the address that replaces one with a former name or port of the primary, or else an empty text.
func (c Content) Renamed(address string) string {
	if c.Address == "" || slices.Contains(c.FormerAddresses, address) {
		return c.Address
	}
	host, port := split(address)
	current, _ := split(c.Address)
	for _, former := range c.FormerAddresses {
		if name, _ := split(former); name == host && name != current && address != c.Standby.Address {
			return net.JoinHostPort(current, port)
		}
	}
	return ""
}

// split returns the host and the port of an address. Without a port, it returns the default of NATS.
func split(address string) (host, port string) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address, "7422"
	}
	return host, port
}
