package roster

import (
	"maps"
	"net"
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Addresses returns the addresses that a site must dial, in order. has are its present addresses, and works reports
// whether the primary answers at an address.
//
//   - The standby is last, so that NATS dials the primary next. The address of a removed standby goes at once.
//   - The machines of the primary come before the standby. The address of a replaced one goes at once.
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
		case slices.Contains(c.StandbyAddresses(), address) || slices.Contains(c.FormerStandbys, address):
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
	further := c.machinesAt(c.Primary, c.Address)
	if site != c.Standby.Site {
		further = append(further, c.StandbyAddresses()...)
	}
	for _, address := range further {
		add(address)
	}
	if len(all) == 0 { // NATS does not start without an address
		return has
	}
	return all
}

// PrimaryAddresses returns the address of the primary, followed by those of its other machines.
func (c Content) PrimaryAddresses() []string { return c.addressesOf(c.Primary, c.Address) }

// StandbyAddresses returns the address of the standby, followed by those of its other machines.
func (c Content) StandbyAddresses() []string { return c.addressesOf(c.Standby.Site, c.Standby.Address) }

func (c Content) addressesOf(hub federation.SiteID, first string) []string {
	if first == "" {
		return nil
	}
	others := slices.DeleteFunc(c.machinesAt(hub, first), func(address string) bool { return address == first })
	return append([]string{first}, others...)
}

// machinesAt returns the addresses of the machines of a hub with the given address.
func (c Content) machinesAt(hub federation.SiteID, address string) (all []string) {
	if _, port := split(address); address != "" {
		for _, host := range c.Machines[hub] {
			all = append(all, net.JoinHostPort(host, port))
		}
	}
	return all
}

// WithNewMachines returns c with those machines of other that c has never had. An authority from a backup can announce
// a machine before it gets c from the mesh, and a hub repeats its announcement only after an hour.
func (c Content) WithNewMachines(other Content) Content {
	var removed []string
	for _, address := range slices.Concat(c.FormerAddresses, c.FormerStandbys) {
		host, _ := split(address)
		removed = append(removed, host)
	}
	c.Machines = maps.Clone(c.Machines)
	for hub, hosts := range c.Machines {
		added := slices.DeleteFunc(slices.Clone(other.Machines[hub]), func(host string) bool {
			return slices.Contains(hosts, host) || slices.Contains(removed, host)
		})
		c.Machines[hub] = slices.Concat(hosts, added)
	}
	return c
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
