package authority

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/atomicfile"
	"github.com/auroramesh/auroramesh/internal/kit/filelock"
	"github.com/auroramesh/auroramesh/internal/kit/owner"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Files in the directory of an authority.
const (
	CertFile     = "ca.crt"
	keyFile      = "ca.key"
	registerFile = "register.json"
	lockFile     = "lock"
)

// Authority is a certificate authority that this process has opened. Only one process can have it open at a time.
type Authority struct {
	dir      string
	ca       *CA
	register register
	unlock   func() error
}

// register lists all certificates that the authority has issued. It is stored in register.json.
type register struct {
	Version int                `json:"version"`
	Primary federation.SiteID  `json:"primary"`
	Hosts   []string           `json:"hosts"` // host names and IP addresses of the primary's server
	Server  []Certificate      `json:"server"`
	Sites   map[string]Enrolee `json:"sites"`
	Relays  map[string]Enrolee `json:"relays,omitempty"`
	// Invitations contains the newest invitation of each site.
	Invitations map[string]invitation `json:"invitations,omitempty"`
	// Predecessor is the fingerprint of the authority that this one replaces, after the loss of a primary.
	Predecessor string  `json:"predecessor,omitempty"`
	Standby     Standby `json:"standby,omitzero"`
	// InheritedHosts contains the host names that the predecessor had given to each site.
	InheritedHosts map[string][]string `json:"inherited_hosts,omitempty"`
}

const registerVersion = 1

// Enrolee is an enrolled or revoked site, or a relay (a NATS server that connects sites).
type Enrolee struct {
	Hosts        []string      `json:"hosts,omitempty"`
	EnrolledAt   time.Time     `json:"enrolled_at"` // most recent enrolment
	RevokedAt    *time.Time    `json:"revoked_at,omitempty"`
	Certificates []Certificate `json:"certificates"` // newest last
	// Joined is set if the site has created its own keys, and has joined with an invitation.
	Joined bool `json:"joined,omitempty"`
}

// Certificate describes an issued certificate.
type Certificate struct {
	Serial   string    `json:"serial"` // of the first certificate; a renewal keeps it, because it is part of the user
	IssuedAt time.Time `json:"issued_at"`
	NotAfter time.Time `json:"not_after"`
	// Until is the time at which a rotated or revoked certificate stops being valid. It is nil for other certificates.
	Until *time.Time `json:"until,omitempty"`
}

// HoldsAt reports whether the certificate is valid at the given time.
func (c Certificate) HoldsAt(now time.Time) bool {
	return now.Before(c.NotAfter) && (c.Until == nil || now.Before(*c.Until))
}

// Create creates an authority for a primary in dir and opens it. The directory must not contain an authority. hosts are
// the host names and IP addresses of the primary's server.
func Create(dir string, primary federation.SiteID, hosts []string, now time.Time) (*Authority, error) {
	if err := owner.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("creating the directory of the authority: %w", err)
	}
	a, err := lockDirectory(dir)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, registerFile)); !errors.Is(err, fs.ErrNotExist) {
		err := fault.New(fault.Conflict, "--dir: %q already contains an authority: use it, or choose another directory", dir)
		return nil, errors.Join(err, a.Close())
	}
	if a.ca, err = newCA("auroramesh of "+string(primary), now); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	pair, err := a.ca.pair()
	if err == nil {
		err = errors.Join(
			Write(filepath.Join(dir, keyFile), pair.Key, 0o600),
			Write(filepath.Join(dir, CertFile), pair.Cert, 0o644))
	}
	a.register = register{Version: registerVersion, Primary: primary, Hosts: hosts, Sites: map[string]Enrolee{}}
	if err = errors.Join(err, a.save()); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

// Open opens the authority in dir. If another process has it open, Open waits until that process closes it.
func Open(dir string) (*Authority, error) {
	if _, err := os.Stat(filepath.Join(dir, registerFile)); errors.Is(err, fs.ErrNotExist) {
		return nil, fault.New(fault.NotFound, "--dir: %q contains no authority: create one with `auroramesh authority init`",
			dir)
	}
	a, err := lockDirectory(dir)
	if err != nil {
		return nil, err
	}
	if err := a.load(); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

// Exists reports whether dir contains an authority with its key.
func Exists(dir string) bool {
	_, noRegister := os.Stat(filepath.Join(dir, registerFile))
	_, noKey := os.Stat(filepath.Join(dir, keyFile))
	return noRegister == nil && noKey == nil
}

// lockDirectory locks dir and returns its authority without loading the register and the key.
func lockDirectory(dir string) (*Authority, error) {
	unlock, err := filelock.Lock(filepath.Join(dir, lockFile))
	if err != nil {
		return nil, fmt.Errorf("locking the directory of the authority: %w", err)
	}
	if err := owner.Inherit(filepath.Join(dir, lockFile)); err != nil {
		return nil, errors.Join(err, unlock())
	}
	return &Authority{dir: dir, unlock: unlock}, nil
}

// load reads the register, the certificate and the key. The caller must hold the lock.
func (a *Authority) load() error {
	files := map[string][]byte{}
	for _, name := range []string{registerFile, CertFile, keyFile} {
		data, err := os.ReadFile(filepath.Join(a.dir, name))
		if err != nil {
			return fmt.Errorf("opening the authority: %w", err)
		}
		files[name] = data
	}
	path := filepath.Join(a.dir, registerFile)
	dec := json.NewDecoder(bytes.NewReader(files[registerFile]))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&a.register); err != nil {
		return fault.New(fault.Malformed, "%s cannot be read: %v", path, err)
	}
	if a.register.Version != registerVersion {
		return fault.New(fault.Unsupported, "%s has version %d: this program supports only version %d",
			path, a.register.Version, registerVersion)
	}
	var err error
	if a.ca, err = parseCA(files[CertFile], files[keyFile]); err != nil {
		return fault.New(fault.Malformed, "%s: %v", a.dir, err)
	}
	return nil
}

// save replaces the stored register atomically.
func (a *Authority) save() error {
	data, err := json.MarshalIndent(a.register, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding the register: %w", err)
	}
	return Write(filepath.Join(a.dir, registerFile), append(data, '\n'), 0o600)
}

// Close releases the lock, so that another process can open the authority.
func (a *Authority) Close() error { return a.unlock() }

// Dir returns the directory of the authority.
func (a *Authority) Dir() string { return a.dir }

// Primary returns the ID of the primary site.
func (a *Authority) Primary() federation.SiteID { return a.register.Primary }

// Hosts returns the host names and IP addresses of the primary's server.
func (a *Authority) Hosts() []string { return a.register.Hosts }

// Cert returns the authority's certificate in PEM.
func (a *Authority) Cert() ([]byte, error) {
	pair, err := a.ca.pair()
	return pair.Cert, err
}

// NotAfter returns the time at which the authority's certificate expires.
func (a *Authority) NotAfter() time.Time { return a.ca.cert.NotAfter }

// Enrolled returns the enrolled and revoked sites by ID.
func (a *Authority) Enrolled() map[string]Enrolee { return a.register.Sites }

// ServerCertificates returns the certificates issued to the primary's server, newest last.
func (a *Authority) ServerCertificates() []Certificate { return a.register.Server }

// SetServerHosts replaces the host names and IP addresses of the primary's server, and returns the previous ones.
func (a *Authority) SetServerHosts(hosts []string) (previous []string, err error) {
	var wrong fault.Fields
	for id, e := range a.register.Sites {
		for _, h := range hosts { // the certificate of that site would let it impersonate the primary
			if id != string(a.register.Primary) && hasHost(e.Hosts, h) {
				wrong.Add("host", h, "a name or address that is not the one of "+id)
			}
		}
	}
	if err := wrong.Err("the host names of the primary cannot be changed"); err != nil {
		return nil, err
	}
	previous, a.register.Hosts = a.register.Hosts, hosts
	return previous, a.save()
}

// ServerPair issues a certificate for the primary's server. The certificate is valid for the hosts in [Authority.Hosts]
// and the additional hosts.
func (a *Authority) ServerPair(now time.Time, valid time.Duration, additional ...string) (Pair, error) {
	hosts := slices.Clone(a.register.Hosts)
	for _, h := range additional {
		if !slices.Contains(hosts, h) {
			hosts = append(hosts, h)
		}
	}
	pair, err := a.ca.server(a.register.Primary, hosts, now, valid)
	if err != nil {
		return Pair{}, err
	}
	a.register.Server = append(a.register.Server, issued(pair, now))
	return pair, a.save()
}

// issued returns the register entry for a new certificate.
func issued(p Pair, now time.Time) Certificate {
	return Certificate{Serial: p.Serial, IssuedAt: now.UTC(), NotAfter: p.NotAfter}
}

// Enrol adds a new site, or adds a revoked site again, and issues a certificate to it. hosts are the host names and IP
// addresses at which the functions of the site reach its server. If hosts is empty, the site keeps its previous hosts.
func (a *Authority) Enrol(site federation.SiteID, hosts []string, now time.Time, valid time.Duration) (Pair, error) {
	if err := a.checkSite(site, hosts, now).Err("the site cannot be enrolled"); err != nil {
		return Pair{}, err
	}
	e, known := a.register.Sites[string(site)]
	if e.Joined && e.RevokedAt == nil {
		return Pair{}, fault.New(fault.Conflict, "%s has already joined: `auroramesh invite %s --again` lets it get a "+
			"new certificate", site, site)
	}
	if known && e.RevokedAt == nil {
		return Pair{}, fault.New(fault.Conflict,
			"%s is already enrolled: `auroramesh authority rotate %s` issues a new certificate", site, site)
	}
	e.Hosts, e.EnrolledAt, e.RevokedAt, e.Joined = a.hostsOf(site, hosts, now), now.UTC(), nil, false
	delete(a.register.Invitations, string(site))
	return a.issue(site, e, now, valid)
}

// checkSite returns the reasons why a site with these host names cannot be part of the mesh.
func (a *Authority) checkSite(site federation.SiteID, hosts []string, now time.Time) *fault.Fields {
	var wrong fault.Fields
	if !site.Valid() {
		wrong.Add("site_id", string(site), federation.SiteIDForm)
	}
	if _, relay := a.register.Relays[string(site)]; relay {
		wrong.Add("site_id", string(site), "an ID that is not the name of a relay")
	}
	if site == a.register.Primary && len(a.register.Relays) == 0 {
		wrong.Add("site_id", string(site), "a site that is not the primary, unless there are relays")
	}
	for _, h := range hosts {
		if a.ownedByHub(site, h, now) { // its certificate would let the site impersonate the hub
			wrong.Add("host", h, "a name or address that is not the primary's or a relay's, nor the standby's")
		}
	}
	return &wrong
}

// hostsOf returns the given host names of a site or, if there are none, its previous ones.
func (a *Authority) hostsOf(site federation.SiteID, given []string, now time.Time) []string {
	if len(given) > 0 {
		return given
	}
	e, known := a.register.Sites[string(site)]
	if site == a.register.Primary && !known {
		e.Hosts = a.register.Hosts
	} else if !known {
		e.Hosts = a.register.InheritedHosts[string(site)]
	}
	return slices.DeleteFunc(slices.Clone(e.Hosts), func(h string) bool { return a.ownedByHub(site, h, now) })
}

// ownedByHub reports whether a host name belongs to another hub, so that the site cannot use it.
func (a *Authority) ownedByHub(site federation.SiteID, host string, now time.Time) bool {
	if standby, hosts := a.plannedStandby(now); standby != site && hasHost(hosts, host) {
		return true
	}
	for _, r := range a.register.Relays {
		if hasHost(r.Hosts, host) {
			return true
		}
	}
	return site != a.register.Primary && hasHost(a.register.Hosts, host)
}

// Rotate issues a new certificate to an enrolled site. Its previous certificates stay valid for the grace period.
func (a *Authority) Rotate(site federation.SiteID, now time.Time, valid, grace time.Duration) (Pair, error) {
	e, err := a.enrolled(site)
	if err != nil {
		return Pair{}, err
	}
	if e.Joined {
		return Pair{}, fault.New(fault.Conflict, "%s creates its own keys and renews its certificate itself. "+
			"For a new key, run `auroramesh invite %s --again`", site, site)
	}
	e.Certificates = endBy(e.Certificates, now.Add(grace))
	return a.issue(site, e, now, valid)
}

// Revoke invalidates all certificates of a site, and withdraws its invitation.
func (a *Authority) Revoke(site federation.SiteID, now time.Time) error {
	_, invited := a.register.Invitations[string(site)]
	if !invited && slices.Contains(a.Missing(), site) {
		return a.Exclude(now, site)
	}
	delete(a.register.Invitations, string(site))
	e, err := a.enrolled(site)
	if err != nil && invited {
		return a.save()
	}
	if err != nil {
		return err
	}
	a.revoke(site, e, now)
	return a.save()
}

func (a *Authority) revoke(site federation.SiteID, e Enrolee, now time.Time) {
	e.RevokedAt, e.Certificates = cmp.Or(e.RevokedAt, new(now.UTC())), endBy(e.Certificates, now)
	a.endStandby(site, now)
	a.register.Sites[string(site)] = e
}

// enrolled returns the register entry of a site. It returns an error if the site is not enrolled or was revoked.
func (a *Authority) enrolled(site federation.SiteID) (Enrolee, error) {
	e, known := a.register.Sites[string(site)]
	switch {
	case !known && site == a.register.Primary:
		return e, fault.New(fault.NotFound, "site_id: %q is not enrolled, because it is the primary: to replace it, run "+
			"`auroramesh promote` at another site", string(site))
	case !known:
		return e, fault.New(fault.NotFound,
			"site_id: %q is not enrolled: `auroramesh authority list` lists all sites", string(site))
	case e.RevokedAt != nil && e.Joined:
		return e, fault.New(fault.Conflict, "%s was revoked at %s: `auroramesh invite %s` lets it join again",
			site, e.RevokedAt.Format(time.RFC3339), site)
	case e.RevokedAt != nil:
		return e, fault.New(fault.Conflict, "%s was revoked at %s: `auroramesh authority enrol %s` enrols it again",
			site, e.RevokedAt.Format(time.RFC3339), site)
	}
	return e, nil
}

// endBy returns a copy of certs in which no certificate is valid after end.
func endBy(certs []Certificate, end time.Time) []Certificate {
	end = end.UTC()
	ended := slices.Clone(certs)
	for i, c := range ended {
		if c.Until == nil || end.Before(*c.Until) {
			ended[i].Until = &end
		}
	}
	return ended
}

// issue issues a certificate to a site and saves the register.
func (a *Authority) issue(site federation.SiteID, e Enrolee, now time.Time, valid time.Duration) (Pair, error) {
	pair, err := a.ca.leafnode(site, e.Hosts, now, valid)
	if err != nil {
		return Pair{}, err
	}
	e.Certificates = append(e.Certificates, issued(pair, now))
	a.register.Sites[string(site)] = e
	return pair, a.save()
}

// RelayPair issues a certificate for a relay. hosts are the host names and IP addresses at which sites and other relays
// reach it. If hosts is empty, the relay keeps its previous hosts.
func (a *Authority) RelayPair(name string, hosts []string, now time.Time, valid time.Duration) (Pair, error) {
	if standby, _ := a.plannedStandby(now); standby != "" {
		return Pair{}, fault.New(fault.Conflict, "a mesh has relays or a standby, and %s is the standby: "+
			"first run `auroramesh authority remove-standby`", standby)
	}
	var wrong fault.Fields
	_, site := a.register.Sites[name]
	if !federation.SiteID(name).Valid() || site || name == string(a.register.Primary) {
		wrong.Add("name", name, federation.SiteIDForm+", and not the ID of a site")
	}
	if err := wrong.Err("the relay cannot be created"); err != nil {
		return Pair{}, err
	}
	r := a.register.Relays[name]
	if len(hosts) == 0 {
		hosts = r.Hosts
	}
	pair, err := a.ca.relay(name, hosts, now, valid)
	if err != nil {
		return Pair{}, err
	}
	r.Hosts, r.EnrolledAt, r.Certificates = hosts, now.UTC(), append(r.Certificates, issued(pair, now))
	if a.register.Relays == nil {
		a.register.Relays = map[string]Enrolee{}
	}
	a.register.Relays[name] = r
	return pair, a.save()
}

// Relays returns the relays by name.
func (a *Authority) Relays() map[string]Enrolee { return a.register.Relays }

// Users returns the NATS users in the valid certificates of each site, and those that invited sites will get.
func (a *Authority) Users(now time.Time) map[federation.SiteID][]string {
	users := map[federation.SiteID][]string{}
	for id, e := range a.register.Sites {
		if valid := e.Users(federation.SiteID(id), now); len(valid) > 0 {
			users[federation.SiteID(id)] = valid
		}
	}
	for id, i := range a.register.Invitations {
		if site := federation.SiteID(id); i.isOpen(now) {
			users[site] = append(users[site], User(site, i.Serial))
		}
	}
	return users
}

// Users returns the NATS users in the valid certificates of the site.
func (e Enrolee) Users(site federation.SiteID, now time.Time) (users []string) {
	for _, c := range e.Certificates {
		// TLS enforces the expiry. A register from a backup may not know that a site has renewed its certificate.
		if c.HoldsAt(now) || e.Joined && c.Until == nil {
			users = append(users, User(site, c.Serial))
		}
	}
	return users
}

// Write replaces a file atomically: other processes read either the old or the new content. If root writes to a
// directory of another user, the file belongs to that user.
func Write(path string, data []byte, mode fs.FileMode) error {
	err := atomicfile.Replace(path, func(f *os.File) error {
		_, err := f.Write(data)
		return errors.Join(err, f.Chmod(mode), owner.Inherit(f.Name()))
	})
	if err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return nil
}
