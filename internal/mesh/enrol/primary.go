package enrol

import (
	"cmp"
	"errors"
	"os"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// defaultLeafnodeListen is the address at which a hub accepts sites.
const defaultLeafnodeListen = "0.0.0.0:7422"

// CreateSingle creates a site that is not part of a mesh in an empty directory. It can later become a primary or join
// a mesh.
func (d Dir) CreateSingle(id federation.SiteID, l Layout, now time.Time) error {
	if _, err := os.Stat(d.File(joinKey)); err == nil {
		return fault.New(fault.Conflict, "`auroramesh join` has not finished in %s: run it again", d)
	}
	l.LeafnodeListen = singleListen
	return d.makePrimary(id, l, now)
}

// Init makes the directory that of the primary of a new mesh. It may be empty, or contain a single site with this ID.
func (d Dir) Init(id federation.SiteID, l Layout, now time.Time) error {
	s, err := d.Read()
	switch {
	case err != nil:
		return err
	case s.ID != "" && s.ID != id:
		return d.otherSite(s.ID, id)
	case s.ID != "" && !s.Single && (s.Hub || d.Authority() != ""):
		return fault.New(fault.Conflict, "%s is already a primary. To change its host name, run "+
			"`auroramesh authority rotate %s --host NAME --dir %s`", id, id, d)
	case s.ID != "" && !s.Single:
		return fault.New(fault.Conflict, "%s is a secondary site. If its primary is lost, run `auroramesh promote`", id)
	}
	l.LeafnodeListen = cmp.Or(l.LeafnodeListen, defaultLeafnodeListen)
	return d.makePrimary(id, l, now)
}

// makePrimary writes the authority and the files of its primary.
func (d Dir) makePrimary(id federation.SiteID, l Layout, now time.Time) (err error) {
	var wrong fault.Fields
	if !id.Valid() {
		wrong.Add("site_id", string(id), federation.SiteIDForm)
	}
	l.At = string(d)
	if err := errors.Join(wrong.Err("the site cannot be created"), l.check()); err != nil {
		return err
	}
	previous, err := readLayout(string(d))
	if err != nil {
		return err
	}
	if _, _, err := createKeys(string(d)); err != nil {
		return err
	}
	a, err := openOrCreate(d.File(AuthorityDir), id, l.Hosts, now)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.Close()) }()
	if a.Primary() != id {
		return d.otherSite(a.Primary(), id)
	}
	if _, err := a.SetServerHosts(l.Hosts); err != nil {
		return err
	}
	pair, err := a.ServerPair(now, l.valid())
	if err != nil {
		return err
	}
	if err := writeMember(a, id, previous, l, pair, now); err != nil {
		return err
	}
	return d.remove("site.key", "site.crt")
}

func openOrCreate(dir string, primary federation.SiteID, hosts []string, now time.Time) (*authority.Authority, error) {
	if authority.Exists(dir) {
		return authority.Open(dir)
	}
	return authority.Create(dir, primary, hosts, now)
}

// otherSite returns the error for a directory that belongs to another site than the wanted one.
func (d Dir) otherSite(has, wanted federation.SiteID) error {
	return fault.New(fault.Conflict, "%s contains the site %s, not %s. A site keeps its ID, because its signatures "+
		"contain it. To keep its data, use the ID %s for init or invite. To start again, stop the site, and delete "+
		"its directory and its database", d, has, wanted, has)
}

// WithAuthority opens the authority in dir, calls do and closes the authority.
func WithAuthority(dir string, do func(*authority.Authority) error) error {
	a, err := authority.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(do(a), a.Close())
}
