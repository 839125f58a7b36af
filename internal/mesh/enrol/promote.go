package enrol

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// nextAuthorityDir contains the authority of a site that is about to become the primary. No server trusts it yet.
const nextAuthorityDir = "next-authority"

// Promotion contains the parameters of [Dir.PreparePromotion] and [Dir.Promote].
type Promotion struct {
	Layout Layout
	// Roster is the stored roster from the database of the site.
	Roster string
	// Excluded are the sites to revoke, in addition to the old primary and the sites that it has revoked.
	Excluded []federation.SiteID
}

// Prepared describes the next authority.
type Prepared struct {
	// Fingerprint is empty if no promotion is prepared.
	Fingerprint string
	Hosts       []string
	// Ready are the sites that have a certificate of this authority, and Missing those that may still get one.
	Ready, Missing, Revoked []federation.SiteID
}

// nextAuthority returns the directory for the authority that replaces the one of a secondary site. That is
// [AuthorityDir] if [Dir.Promote] was interrupted.
func (d Dir) nextAuthority(s Site) (string, error) {
	conflict := fault.New(fault.Conflict, "%s is already the primary", s.ID)
	switch dir := d.Authority(); {
	case s.Single:
		return "", fault.New(fault.Conflict, "%s is not part of a mesh: run `auroramesh init %s --host NAME`", s.ID, s.ID)
	case s.Hub:
		return "", conflict
	case dir != "":
		return dir, WithAuthority(dir, func(a *authority.Authority) error {
			if len(a.Enrolled()) > 0 && (len(a.Relays()) > 0 || a.Predecessor() == "") {
				return conflict
			}
			return nil
		})
	}
	return d.File(nextAuthorityDir), nil
}

// Prepared returns the state of a prepared or interrupted promotion. The error is Conflict unless the site is a
// secondary.
func (d Dir) Prepared(s Site) (p Prepared, err error) {
	dir, err := d.nextAuthority(s)
	if err != nil || !authority.Exists(dir) {
		return p, err
	}
	err = WithAuthority(dir, func(a *authority.Authority) error {
		if a.Predecessor() != s.Mesh && dir == d.File(nextAuthorityDir) { // incomplete, or from a backup
			return nil
		}
		ca, err := ReadCertificate(Dir(dir).File(authority.CertFile))
		if err != nil {
			return err
		}
		p = Prepared{Fingerprint: Fingerprint(ca), Hosts: a.Hosts(), Missing: a.Missing()}
		for _, id := range slices.Sorted(maps.Keys(a.Enrolled())) {
			if a.Enrolled()[id].RevokedAt == nil {
				p.Ready = append(p.Ready, federation.SiteID(id))
			} else {
				p.Revoked = append(p.Revoked, federation.SiteID(id))
			}
		}
		return nil
	})
	return p, err
}

// PreparePromotion creates the next authority at the standby, and returns the last roster of the present one. The mesh
// keeps working. A repeated call keeps the authority.
func (d Dir) PreparePromotion(s Site, p Promotion, now time.Time) (roster.Roster, error) {
	last, err := d.Roster(p.Roster)
	if err != nil {
		return last, err
	}
	switch standby := last.Standby.Site; standby {
	case "":
		return last, fault.New(fault.Conflict, "only a standby can prepare the change, and this mesh has none: run "+
			"`auroramesh promote --host NAME`, and invite each site")
	case s.ID:
	default:
		return last, fault.New(fault.Conflict, "only the standby can prepare the change: run this command at %s", standby)
	}
	host, _, err := net.SplitHostPort(last.Standby.Address)
	if err != nil {
		return last, fmt.Errorf("reading the address of the standby: %w", err)
	}
	p.Layout.Hosts = withHosts(p.Layout.Hosts, []string{host})
	_, _, err = d.createNextAuthority(s, p, now)
	return last, err
}

// Promote makes a secondary site the primary of a new authority, or of the prepared one. The site keeps its host names,
// after those in the layout. If Promote is interrupted, it can be repeated.
func (d Dir) Promote(s Site, p Promotion, now time.Time) error {
	asStandby, err := d.StandbyListen()
	if err != nil {
		return err
	}
	dir, hosts, err := d.createNextAuthority(s, p, now)
	if err != nil {
		return err
	}
	if dir == d.File(nextAuthorityDir) {
		if err := d.retireAuthority(now); err != nil { // a former one without its key
			return err
		}
		if err := os.Rename(dir, d.File(AuthorityDir)); err != nil {
			return fmt.Errorf("installing the new authority: %w", err)
		}
	}
	l := p.Layout
	l.Hosts, l.LeafnodeListen = hosts, cmp.Or(l.LeafnodeListen, asStandby, defaultLeafnodeListen)
	if err := d.remove(successorFile); err != nil {
		return err
	}
	return d.makePrimary(s.ID, l, now)
}

// createNextAuthority creates or updates the next authority, and returns its directory and its host names.
func (d Dir) createNextAuthority(s Site, p Promotion, now time.Time) (dir string, hosts []string, err error) {
	prepared, err := d.Prepared(s)
	if err != nil {
		return "", nil, err
	}
	dir, errDir := d.nextAuthority(s)
	had, errHosts := s.Hosts()
	last, errRoster := d.Roster(p.Roster)
	err = errors.Join(errDir, errHosts, errRoster, p.Layout.check(), p.checkExcluded(s.ID, last, prepared))
	if err != nil {
		return "", nil, err
	}
	if prepared.Fingerprint == "" {
		if err := os.RemoveAll(d.File(nextAuthorityDir)); err != nil {
			return "", nil, err
		}
	}
	hosts = withHosts(withHosts(p.Layout.Hosts, prepared.Hosts), had)
	a, err := openOrCreate(dir, s.ID, hosts, now)
	if err != nil {
		return "", nil, err
	}
	defer func() { err = errors.Join(err, a.Close()) }()
	if _, err := a.SetServerHosts(hosts); err != nil {
		return "", nil, err
	}
	return dir, hosts, inherit(a, s, last, p.Excluded, now)
}

// checkExcluded returns an error for a misspelt site, because the intended one would stay in the mesh.
func (p Promotion) checkExcluded(own federation.SiteID, last roster.Roster, prepared Prepared) error {
	known := append(slices.Collect(maps.Keys(last.Sites)), string(last.Primary))
	for _, site := range slices.Concat(prepared.Ready, prepared.Missing, prepared.Revoked) {
		known = append(known, string(site))
	}
	known = setWithout(known, string(own))
	var wrong fault.Fields
	for _, site := range p.Excluded {
		if !slices.Contains(known, string(site)) {
			wrong.Add("--exclude", string(site), "another site of this mesh: "+strings.Join(known, ", "))
		}
	}
	return wrong.Err("the flags are not valid")
}

// inherit copies the revocations from the last roster of the former authority, and revokes its primary. Only the first
// call copies the sites, so that the old primary cannot add any after a person has reviewed them.
func inherit(a *authority.Authority, s Site, last roster.Roster, excluded []federation.SiteID, now time.Time) error {
	revoked := setWithout(slices.Concat(last.Revoked, excluded, []federation.SiteID{last.Primary}))
	if err := a.Exclude(now, revoked...); err != nil {
		return err
	}
	// No site gets this roster. It only carries the retirements and rebuilds to the next one.
	first := roster.Content{Primary: s.ID, Sites: a.Enrolled()}
	if first.Include(last.Content); len(first.Retired)+len(first.Rebuilt) > 0 {
		signed, err := first.Sign(a)
		if err == nil {
			err = Dir(a.Dir()).writeRoster(signed)
		}
		if err != nil {
			return err
		}
	}
	if a.Predecessor() != "" {
		return nil
	}
	if err := a.InheritHosts(last.Sites); err != nil {
		return err
	}
	return a.SetPredecessor(s.Mesh)
}

// Adopt issues a certificate of the prepared authority. The caller must have verified that the request comes from the
// given site.
func (d Dir) Adopt(site federation.SiteID, r AdoptionRequest, now time.Time) (answer Adoption, err error) {
	s, err := d.Read()
	if err != nil {
		return answer, err
	}
	switch prepared, err := d.Prepared(s); {
	case s.Hub:
		return answer, fault.New(fault.Conflict, "%s is already the primary: restart it, run `auroramesh invite %s --again` "+
			"there, and join with the token", s.ID, site)
	case err != nil:
		return answer, err
	case prepared.Fingerprint == "":
		code := fault.Conflict
		if c, err := d.Cluster(); err == nil && c.IsActive() { // the site asks again, and reaches another machine
			code = fault.Unavailable
		}
		return answer, fault.New(code, "%s has not prepared a change of the primary: first run "+
			"`auroramesh promote --prepare` there", s.ID)
	case prepared.Fingerprint != r.Fingerprint:
		return answer, wrongFingerprint(s.ID, r.Fingerprint)
	}
	last, _, err := d.readRoster()
	if err != nil {
		return answer, err
	}
	valid := Layout{Days: DefaultDays}.valid()
	if certs := last.Sites[string(site)].Certificates; len(certs) > 0 {
		valid = certs[len(certs)-1].NotAfter.Sub(certs[len(certs)-1].IssuedAt.Truncate(time.Second))
	}
	err = WithAuthority(d.File(nextAuthorityDir), func(a *authority.Authority) (err error) {
		if r.Cancels {
			return a.CancelAdoption(site, r.PublicKey)
		}
		if answer.CA, err = a.Cert(); err == nil {
			answer.Cert, err = a.Adopt(site, r.PublicKey, now, valid)
		}
		return err
	})
	return answer, err
}

func wrongFingerprint(site federation.SiteID, fingerprint string) error {
	return fault.New(fault.Forbidden, "the fingerprint %s is not that of the authority that %s has prepared, so nothing "+
		"was changed. `auroramesh promote --prepare` at %[2]s prints it again", fingerprint, site)
}

// IsOfAuthority reports whether a path within the directory of a site belongs to a present, former or next authority.
func IsOfAuthority(path string) bool {
	return strings.HasPrefix(path, AuthorityDir) || strings.HasPrefix(path, nextAuthorityDir)
}
