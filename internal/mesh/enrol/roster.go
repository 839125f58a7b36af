package enrol

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// rosterFile contains the last roster that an authority has signed, or that a site has applied to its directory.
const rosterFile = "roster.pem"

// CAFile returns the path of the certificate with which a site verifies rosters, or an empty text if it has none.
func CAFile(s settings.Settings) string {
	if s.NATSCA != "" && s.Dir != "" {
		return Dir(s.Dir).File(authority.CertFile)
	}
	return s.NATSCA
}

// readRoster returns the roster in the directory of a site or an authority, and the certificate that verifies it.
func (d Dir) readRoster() (roster.Roster, *x509.Certificate, error) {
	ca, err := ReadCertificate(d.File(authority.CertFile))
	if err != nil {
		return roster.Roster{}, nil, err
	}
	text, err := os.ReadFile(d.File(rosterFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return roster.Roster{}, nil, fmt.Errorf("reading the roster: %w", err)
	}
	return roster.Load(string(text), ca), ca, nil
}

func (d Dir) writeRoster(r roster.Roster) error {
	return authority.Write(d.File(rosterFile), []byte(r.Signed.Encode()), 0o600)
}

// Roster returns the newer one of the roster in the directory and the stored one from the database.
func (d Dir) Roster(stored string) (roster.Roster, error) {
	applied, ca, err := d.readRoster()
	if err != nil {
		return applied, err
	}
	if r := roster.Load(stored, ca); r.Replaces(applied) {
		return r, nil
	}
	return applied, nil
}

// SignRoster returns the roster for the present register, and signs a new one if that has changed. admitted are sites
// that were revoked and enrolled again, and that the other sites may now accept.
func SignRoster(a *authority.Authority, admitted ...federation.SiteID) (roster.Roster, error) {
	return signRoster(a, roster.Signed{}, roster.Content{}, admitted)
}

// addToRoster signs a roster that also has the retirements and rebuilds of added. The register does not contain them,
// because older versions cannot open a register with further fields.
func addToRoster(a *authority.Authority, added roster.Content) error {
	_, err := signRoster(a, roster.Signed{}, added, nil)
	return err
}

// Retire revokes a site, unless it is revoked already, and signs a roster that lets all others delete it. Call [Apply]
// afterwards to disconnect it.
func Retire(a *authority.Authority, site federation.SiteID, r roster.Retirement) error {
	if _, isKnown := a.Enrolled()[string(site)]; site == a.Primary() || !isKnown && !slices.Contains(a.Missing(), site) {
		return badfield.Error("the site cannot be retired",
			"site_id", string(site), "a site that has joined and is not the primary: see `auroramesh authority list`")
	}
	if err := errors.Join(a.Exclude(r.At, site), writeAccess(a, r.At)); err != nil {
		return err
	}
	if joined := a.Enrolled()[string(site)].EnrolledAt; joined.After(r.At) { // the clock was set back
		r.At = joined
	}
	return addToRoster(a, roster.Content{Retired: map[federation.SiteID]roster.Retirement{site: r}})
}

// AnnounceRebuild signs a roster that asks the other sites to confirm the new key of a rebuilt site.
func AnnounceRebuild(a *authority.Authority, site federation.SiteID, r roster.Rebuild) error {
	last, _, err := Dir(a.Dir()).readRoster()
	if err != nil {
		return err
	}
	r.EndsIndicators = last.Retired[site].EndsIndicators
	return addToRoster(a, roster.Content{Rebuilt: map[federation.SiteID]roster.Rebuild{site: r}})
}

// signRoster is [SignRoster] after it has merged another roster of this authority into the register.
func signRoster(a *authority.Authority, signed roster.Signed, added roster.Content,
	admitted []federation.SiteID) (roster.Roster, error) {
	last, ca, err := Dir(a.Dir()).readRoster()
	if err != nil {
		return last, err
	}
	other, err := signed.Verify(ca)
	if err == nil && other.ID != "" {
		err = a.Merge(other.Sites, other.Standby)
	}
	if err != nil {
		return last, err
	}
	if other.Replaces(last) {
		last = other
	}
	c, err := nextContent(a, last.Content, other.Content, admitted)
	if err != nil {
		return last, err
	}
	for _, earlier := range []roster.Content{last.Content, other.Content, added} {
		c.Include(earlier)
	}
	setMachines(a, &c, last.Content, other.WithNewMachines(last.Content), added)
	maps.Copy(c.Rebuilt, added.Rebuilt) // an earlier one may have a wrong time
	before, errBefore := json.Marshal(last.Content)
	after, errAfter := json.Marshal(c)
	if err := errors.Join(errBefore, errAfter); err != nil || other.ID == "" && bytes.Equal(before, after) {
		return last, err
	}
	c.Includes = setWithout(slices.Concat(last.Includes, other.Includes, []string{last.ID, other.ID}))
	next, err := c.Sign(a)
	if err != nil {
		return last, err
	}
	return next, Dir(a.Dir()).writeRoster(next)
}

// nextContent returns the content for the present register, with the former addresses and the revoked sites of two
// earlier rosters. It equals last if nothing has changed.
func nextContent(a *authority.Authority, last, other roster.Content,
	admitted []federation.SiteID) (roster.Content, error) {
	c := roster.Content{Includes: last.Includes, Primary: a.Primary(), Standby: a.Standby(), Sites: a.Enrolled()}
	if isHub(a, a.Primary()) {
		addresses, err := hubAddresses(a, "")
		if err != nil && !fault.Is(err, fault.Invalid) { // a primary at any free port has no address
			return c, err
		}
		c.Address = first(addresses, "")
	}
	c.FormerAddresses = setWithout(slices.Concat(last.FormerAddresses, other.FormerAddresses,
		[]string{last.Address, other.Address}), c.Address)
	c.FormerStandbys = setWithout(slices.Concat(last.FormerStandbys, other.FormerStandbys,
		[]string{last.Standby.Address, other.Standby.Address}), c.Standby.Address, c.Address)
	waiting := setWithout(slices.Concat(last.Revoked, other.Revoked), admitted...)
	for _, id := range slices.Sorted(maps.Keys(c.Sites)) {
		if site := federation.SiteID(id); c.Sites[id].RevokedAt != nil || slices.Contains(waiting, site) {
			c.Revoked = append(c.Revoked, site)
		}
	}
	return c, nil
}

// AnnounceMachines signs a roster with the machines of a hub, and reports whether they have changed. It ignores other
// sites, and the hosts that an administrator of the primary has not given to the hub.
func AnnounceMachines(a *authority.Authority, site federation.SiteID, hosts []string) (isChanged bool, _ error) {
	last, _, err := Dir(a.Dir()).readRoster()
	if err != nil || hosts == nil || slices.Equal(hubHosts(a, site, hosts), last.Machines[site]) {
		return false, err
	}
	return true, addToRoster(a, roster.Content{Machines: map[federation.SiteID][]string{site: hosts}})
}

// hubHosts returns those hosts at which other sites may dial a site.
func hubHosts(a *authority.Authority, site federation.SiteID, hosts []string) []string {
	switch {
	case isHub(a, site):
		return hostsAmong(a.Hosts(), hosts)
	case site == a.Standby().Site:
		return hostsAmong(a.Enrolled()[string(site)].Hosts, hosts)
	}
	return nil
}

// setMachines gives c the machines of each hub from the last of the earlier rosters that has any, and makes the sites
// drop the addresses of all other machines.
func setMachines(a *authority.Authority, c *roster.Content, earlier ...roster.Content) {
	c.Machines = map[federation.SiteID][]string{}
	for _, e := range earlier {
		for site, hosts := range e.Machines {
			if c.Machines[site] = hubHosts(a, site, hosts); len(c.Machines[site]) == 0 {
				delete(c.Machines, site)
			}
		}
		c.FormerStandbys = slices.Concat(c.FormerStandbys, e.StandbyAddresses(),
			HostsWithout(e.PrimaryAddresses(), c.FormerAddresses))
	}
	c.FormerStandbys = setWithout(c.FormerStandbys, slices.Concat(c.PrimaryAddresses(), c.StandbyAddresses())...)
	c.FormerAddresses = setWithout(c.FormerAddresses, c.PrimaryAddresses()...)
}

// setWithout sorts a list, and deletes repeated, empty and omitted values.
func setWithout[T ~string](all []T, omitted ...T) []T {
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(v T) bool { return v == "" || slices.Contains(omitted, v) })
}
