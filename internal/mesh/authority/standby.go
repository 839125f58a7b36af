package authority

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Standby is the secondary site that accepts the other sites while the primary is away.
type Standby struct {
	// Site and Address are empty if the mesh has no standby.
	Site    federation.SiteID `json:"site_id,omitempty"`
	Address string            `json:"address,omitempty"`
	// ChangedAt is the time at which the standby was added or removed.
	ChangedAt time.Time `json:"changed_at"`
}

// Standby returns the standby of the mesh.
func (a *Authority) Standby() Standby { return a.register.Standby }

// InviteStandby is [Authority.Invite] for a site that becomes the standby when it joins. The other sites reach it at
// its first host name and the given port. If the port is 0, they use the one at which the site listens.
func (a *Authority) InviteStandby(site federation.SiteID, hosts []string, port int, now time.Time,
	lifetime, valid time.Duration) (Pair, error) {
	if len(a.register.Relays) > 0 {
		return Pair{}, fault.New(fault.Conflict, "a mesh with relays needs no standby: its sites do not depend on the primary")
	}
	if other, _ := a.plannedStandby(now); other != "" && other != site {
		return Pair{}, fault.New(fault.Conflict, "%s is already the standby or invited as such, and a mesh has only one: "+
			"first run `auroramesh authority remove-standby`", other)
	}
	var wrong fault.Fields
	if hosts = a.hostsOf(site, hosts, now); len(hosts) == 0 {
		wrong.Add("--host", "", "this flag is required, with the name at which the other sites reach the standby")
	}
	for _, h := range hosts {
		if other := a.otherSiteWithHost(site, h, now); other != "" { // it could impersonate the standby
			wrong.Add("--host", h, "a name or address that is not in the certificate of "+other)
		}
	}
	if err := wrong.Err("the site cannot be the standby"); err != nil {
		return Pair{}, err
	}
	return a.invite(site, invitation{Hosts: hosts, Standby: true, Port: port}, now, lifetime, valid)
}

// RemoveStandby makes the standby an ordinary secondary site, withdraws an invitation as the standby, and returns the
// ID of this site.
func (a *Authority) RemoveStandby(now time.Time) (federation.SiteID, error) {
	site, _ := a.plannedStandby(now)
	if site == "" {
		return "", fault.New(fault.NotFound,
			"the mesh has no standby: `auroramesh invite SITE_ID --standby --host NAME` adds one")
	}
	maps.DeleteFunc(a.register.Invitations, func(_ string, i invitation) bool { return i.Standby })
	a.endStandby(site, now)
	return site, a.save()
}

// endStandby removes the standby if it is the given site.
func (a *Authority) endStandby(site federation.SiteID, now time.Time) {
	if a.register.Standby.Site == site {
		a.register.Standby = Standby{ChangedAt: now.UTC()}
	}
}

// plannedStandby returns the site that is the standby or is invited as such, with its host names.
func (a *Authority) plannedStandby(now time.Time) (site federation.SiteID, hosts []string) {
	site = a.register.Standby.Site
	hosts = a.register.Sites[string(site)].Hosts
	for id, i := range a.register.Invitations {
		if i.Standby && i.isOpen(now) {
			return federation.SiteID(id), slices.Concat(hosts, i.Hosts)
		}
	}
	return site, hosts
}

// otherSiteWithHost returns the ID of another site that has an unexpired certificate or an invitation for a host name.
// A revoked site counts too, because NATS does not check whether the certificate of a hub is revoked.
func (a *Authority) otherSiteWithHost(site federation.SiteID, host string, now time.Time) string {
	for id, e := range a.register.Sites {
		if id != string(site) && hasHost(e.Hosts, host) &&
			slices.ContainsFunc(e.Certificates, func(c Certificate) bool { return now.Before(c.NotAfter) }) {
			return id
		}
	}
	for id, i := range a.register.Invitations {
		if id != string(site) && i.isOpen(now) && hasHost(i.Hosts, host) {
			return id
		}
	}
	return ""
}

// hasHost reports whether a host name is in a list. The names of loopback do not count: every certificate has them.
func hasHost(hosts []string, host string) bool {
	same := func(other string) bool { return strings.EqualFold(other, host) }
	return slices.ContainsFunc(hosts, same) && !slices.ContainsFunc(loopback, same)
}
