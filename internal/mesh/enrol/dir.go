package enrol

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// AuthorityDir is the name of the directory of the authority within the directory of the primary.
const AuthorityDir = "authority"

// Dir is the path of the directory of a site on the machine of this site.
type Dir string

// File returns the path of a file in the directory.
func (d Dir) File(name string) string { return filepath.Join(string(d), name) }

// Site describes the site in a directory.
type Site struct {
	// ID is empty if the directory contains no site.
	ID federation.SiteID
	// Single is set for a site that is not part of a mesh.
	Single bool
	// Alone is set for a single site, and for a primary that accepts no other site.
	Alone bool
	// Hub is set if the server of the site accepts other sites.
	Hub bool
	// Mesh is the fingerprint of the certificate of the authority.
	Mesh string
	// Server is the name of the NATS server.
	Server string
	// NATSFile is the path of the configuration of the NATS server.
	NATSFile          string
	CertFile, KeyFile string
	StoreDir          string
}

// singleListen is the address for leafnodes at a single site, which no other site uses.
const singleListen = "127.0.0.1:0"

// Read returns the site in the directory.
func (d Dir) Read() (Site, error) {
	conf, err := values(d.File(nats.SiteFile), confVariable)
	if err != nil || len(conf) == 0 {
		return Site{}, err
	}
	listen := conf["AURORA_LEAFNODE_LISTEN"]
	s := Site{
		ID: federation.SiteID(conf["AURORA_SITE"]), Hub: listen != "", NATSFile: d.File(nats.LeafFile),
		CertFile: conf["AURORA_CERT_FILE"], KeyFile: conf["AURORA_KEY_FILE"], StoreDir: conf["AURORA_STORE_DIR"],
		Server: conf["AURORA_SERVER_NAME"],
	}
	if s.Hub {
		s.NATSFile = d.File(nats.HubFile)
		users, err := os.ReadFile(d.File(nats.AccessFile))
		if err != nil {
			return s, fmt.Errorf("reading the list of sites: %w", err)
		}
		s.Alone = !strings.Contains(string(users), "LEAFNODE")
		s.Single = s.Alone && listen == natsAddress(singleListen)
	}
	ca, err := ReadCertificate(d.File(authority.CertFile))
	if err != nil {
		return s, err
	}
	s.Mesh = Fingerprint(ca)
	return s, nil
}

// HasServer reports whether the directory has the files of a NATS server. A machine with only functions lacks them.
func (d Dir) HasServer() bool {
	_, err := os.Stat(d.File(nats.SiteFile))
	return !errors.Is(err, fs.ErrNotExist)
}

// Authority returns the directory of the authority of the site. It returns an empty text if the site is not the
// primary, or if the key of the authority is not on this machine.
func (d Dir) Authority() string {
	if c, err := d.Cluster(); err == nil && c.IsReplaced() { // its copy is out of date
		return ""
	}
	if dir := d.File(AuthorityDir); authority.Exists(dir) {
		return dir
	}
	// `authority init` puts the directories of all sites into that of the authority.
	env, err := values(d.File(EnvFile), envVariable)
	parent := filepath.Dir(string(d))
	if err == nil && env["FEDERATION_SITE_TIER"] == string(federation.Primary) &&
		env["FEDERATION_SITE_ID"] == filepath.Base(string(d)) && authority.Exists(parent) {
		return parent
	}
	return ""
}

// enclosingSite returns the directory of the primary, if the given directory of an authority is within it.
func enclosingSite(dir string) (site string, ok bool) {
	dir, err := filepath.Abs(dir)
	if err != nil || filepath.Base(dir) != AuthorityDir {
		return "", false
	}
	_, err = os.Stat(filepath.Join(filepath.Dir(dir), functionsKey))
	return filepath.Dir(dir), err == nil
}

// Prepare lets a NATS server run from the directory in the process of the functions. If the directory was moved here,
// Prepare corrects the paths in its files and returns the old path.
func (d Dir) Prepare() (movedFrom string, err error) {
	l, err := readLayout(string(d))
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(l.file(nats.SiteFile)); errors.Is(err, fs.ErrNotExist) && l.At != "" {
		movedFrom = l.At
		for _, name := range []string{EnvFile, nats.SiteFile} {
			if err := rewrite(d.File(name), func(text string) string { return MovePaths(text, l.At, string(d)) }); err != nil {
				return "", err
			}
		}
	}
	if err := d.prepareLeaf(); err != nil {
		return movedFrom, err
	}
	// The lock needs a directory that can be written, so it is taken only for a change.
	if text, err := os.ReadFile(d.File(nats.AccessFile)); err != nil || nats.AllowInProcess(string(text)) == string(text) {
		return movedFrom, wrap(err, "reading a file of the site")
	}
	_, err = d.updateAccess(func(old string) (string, error) { return nats.AllowInProcess(old), nil })
	return movedFrom, err
}

// MovePaths returns the text of a site.env or site.conf in which the paths within one directory are within another.
func MovePaths(text, from, to string) string {
	var pairs []string
	for _, before := range []string{"=", "'", `"`, ",", ":"} {
		for _, after := range []string{string(filepath.Separator), "'", `"`, "\n"} {
			pairs = append(pairs, before+from+after, before+to+after)
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// rewrite replaces a file if change returns another text.
func rewrite(path string, change func(string) string) error {
	text, err := ReadSettings(path)
	if err != nil {
		return fmt.Errorf("reading a file of the site: %w", err)
	}
	if changed := change(string(text)); changed != string(text) {
		return authority.Write(path, []byte(changed), 0o600)
	}
	return nil
}

// remove deletes those of the files that exist.
func (d Dir) remove(names ...string) error {
	var failed []error
	for _, name := range names {
		if err := os.Remove(d.File(name)); !errors.Is(err, fs.ErrNotExist) {
			failed = append(failed, err)
		}
	}
	return errors.Join(failed...)
}

// ReadCertificate returns the first certificate in a PEM file.
func ReadCertificate(path string) (*x509.Certificate, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading a certificate: %w", err)
	}
	cert, err := ParseCertificate(data)
	return cert, wrap(err, path)
}

// ParseCertificate returns the first certificate in PEM data.
func ParseCertificate(data []byte) (*x509.Certificate, error) {
	block, _ := pem.Decode(data)
	if block == nil {
		return nil, errors.New("no certificate in PEM")
	}
	return x509.ParseCertificate(block.Bytes)
}

// Fingerprint returns the SHA-256 hash of a certificate in hexadecimal digits.
func Fingerprint(c *x509.Certificate) string {
	sum := sha256.Sum256(c.Raw)
	return hex.EncodeToString(sum[:])
}

func encodePEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
