package enrol

import (
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/filelock"
	"github.com/auroramesh/auroramesh/internal/kit/owner"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
)

// Commands change the directory of one machine, and the other machines of the site need some parts of it. A part gets
// a new version when its content has changed, and the highest version wins. See docs/adr/0050-serve-is-the-member.md.

const (
	// versionsFile has the version of each part. A backup contains it, so that a restore undoes nothing at the others.
	versionsFile = "machines-versions.json"
	versionsLock = ".machines.lock"
)

// The name of a part is its kind, a space, and the name of a function or file, or the fingerprint of the mesh. So a
// machine that has changed to a new primary does not affect one that has yet to.
const (
	functionPart    = "function"             // the public key of an own function
	credentialsPart = functionPart + "-file" // a file with which it connects
	sitesPart       = "sites"                // the sites and invitations that the primary accepts
	hostsPart       = "hosts"                // of the machines
	certificatePart = "certificate"          // of the site, followed by its key
	successorPart   = "successor"
)

// part is a version of a part. Content is nil if it was not sent, and empty if the part was deleted.
type part struct {
	Version int64   `json:"version"`
	Hash    string  `json:"hash"`
	Content *string `json:"content,omitempty"`
}

func (p part) replaces(old part) bool {
	return p.Hash != old.Hash && cmp.Or(cmp.Compare(p.Version, old.Version), cmp.Compare(p.Hash, old.Hash)) > 0
}

// parts contains parts by their names.
type parts map[string]part

// forMachines returns the parts, with the content only of those that another machine needs, and whether there is any.
func (all parts) forMachines(others ...parts) (offer parts, hasContent bool) {
	offer = parts{}
	for name, p := range all {
		offer[name] = part{Version: p.Version, Hash: p.Hash}
		for _, other := range others {
			if p.replaces(other[name]) {
				offer[name], hasContent = p, true
			}
		}
	}
	return offer, hasContent
}

// RecordVersions gives the changes of the directory their versions. Call it before the directory is copied.
func (d Dir) RecordVersions() error {
	_, _, err := d.updateParts()
	return err
}

// updateParts writes those of the received parts that are newer, and returns all parts of this machine.
func (d Dir) updateParts(received ...parts) (own parts, isChanged bool, err error) {
	unlock, err := filelock.Lock(d.File(versionsLock))
	if err != nil {
		return nil, false, fmt.Errorf("locking %s: %w", d.File(versionsFile), err)
	}
	defer func() { err = errors.Join(err, unlock()) }()
	s, errSite := d.Read()
	c, errCluster := d.Cluster()
	stored, err := readIfExists(d.File(versionsFile))
	if err := errors.Join(errSite, errCluster, err, owner.Inherit(d.File(versionsLock))); err != nil {
		return nil, false, err
	}
	if own, err = d.readParts(s, c, stored); err != nil {
		return nil, false, err
	}
	for _, other := range received {
		for name, p := range other {
			switch old, isKnown := own[name]; {
			case p.Hash == old.Hash && isKnown:
				own[name] = part{max(p.Version, old.Version), old.Hash, old.Content}
			case err == nil && p.Content != nil && p.replaces(old) && (isKnown || strings.HasPrefix(name, functionPart)):
				if err = d.writePart(s, c, name, *p.Content); err == nil {
					own[name], isChanged = p, true
				}
			}
		}
	}
	versions, _ := own.forMachines()
	text, errText := json.Marshal(versions)
	if errText == nil && string(text) != stored {
		errText = authority.Write(d.File(versionsFile), text, 0o600)
	}
	return own, isChanged, errors.Join(err, errText)
}

// readParts returns the present parts. stored is the content of versionsFile.
func (d Dir) readParts(s Site, c Cluster, stored string) (parts, error) {
	known, own := parts{}, parts{}
	errStored := wrap(json.Unmarshal([]byte(cmp.Or(stored, "{}")), &known), "reading "+d.File(versionsFile))
	info, errInfo := os.Stat(d.File(nats.AccessFile))
	contents, err := d.readContents(s, c)
	if err := errors.Join(errStored, errInfo, err); err != nil {
		return nil, err
	}
	changedAt := time.Now()
	if stored == "" { // of the machines that were set up by hand, the one with the newest list wins
		changedAt = info.ModTime()
	}
	for name := range known {
		if _, exists := contents[name]; !exists && strings.HasPrefix(name, functionPart) {
			contents[name] = ""
		}
	}
	for name, content := range contents {
		p := part{known[name].Version, fmt.Sprintf("%x", sha256.Sum256([]byte(content))), &content}
		if p.Hash != known[name].Hash {
			p.Version = max(p.Version+1, changedAt.UnixMilli())
		}
		own[name] = p
	}
	return own, nil
}

func (d Dir) readContents(s Site, c Cluster) (map[string]string, error) {
	var failed error
	read := func(path string) string {
		text, err := readIfExists(path)
		failed = errors.Join(failed, err)
		return text
	}
	access := read(d.File(nats.AccessFile))
	all := map[string]string{successorPart + " " + s.Mesh: read(d.File(successorFile))}
	for name, user := range nats.ReadLocal(access).Functions {
		all[functionPart+" "+name] = user.Nkey
		if c.IsManaged() {
			for _, file := range []string{name + ".json", name + ".nk"} {
				if text := read(d.credentials(file)); text != "" {
					all[credentialsPart+" "+file] = text
				}
			}
		}
	}
	if s.Hub {
		all[sitesPart+" "+s.Mesh] = nats.Local{}.Apply(access)
	}
	if c.IsManaged() {
		cert, key := read(s.CertFile), read(s.KeyFile)
		_, err := tls.X509KeyPair([]byte(cert), []byte(key)) // fails while a command replaces them
		failed = errors.Join(failed, wrap(err, "reading "+s.CertFile))
		all[certificatePart+" "+s.Mesh], all[hostsPart] = cert+"\x00"+key, strings.Join(c.Hosts, " ")
	}
	return all, failed
}

func (d Dir) writePart(s Site, c Cluster, name, content string) (err error) {
	switch kind, function, _ := strings.Cut(name, " "); {
	case kind == functionPart:
		return d.ChangeLocal(func(l *nats.Local) error {
			if l.Functions[function] = (nats.FunctionUser{Site: s.ID, Nkey: content}); content == "" {
				delete(l.Functions, function)
			}
			return nil
		})
	case kind == credentialsPart && content == "":
		return d.remove(filepath.Join(FunctionsDir, filepath.Base(function)))
	case kind == credentialsPart:
		return errors.Join(owner.MkdirAll(d.File(FunctionsDir)),
			authority.Write(d.credentials(function), []byte(content), 0o600))
	case kind == sitesPart:
		_, err = d.setAccess(content)
		return err
	case kind == hostsPart:
		c.Hosts = strings.Fields(content)
		return d.SetCluster(s, c)
	case kind == certificatePart:
		cert, key, _ := strings.Cut(content, "\x00")
		return errors.Join(authority.Write(s.KeyFile, []byte(key), 0o600), authority.Write(s.CertFile, []byte(cert), 0o600))
	case content == "":
		return d.CancelChange(s)
	default:
		return authority.Write(d.File(successorFile), []byte(content), 0o600)
	}
}

func (d Dir) credentials(file string) string {
	return d.File(filepath.Join(FunctionsDir, filepath.Base(file)))
}

// readIfExists returns the content of a file, or an empty text if it does not exist.
func readIfExists(path string) (string, error) {
	text, err := os.ReadFile(path) //nolint:gosec // a file of the site
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(text), err
}
