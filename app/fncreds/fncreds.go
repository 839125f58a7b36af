// Package fncreds creates and revokes the NATS credentials of a site's own functions.
//
// The user of a function is a line in sites.conf with its public key. The private key is only in the files that
// [Create] writes, which the operator may move to another machine.
package fncreds

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	natsgo "github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/owner"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Files contains the paths of the files with which a function connects.
type Files struct {
	// Credentials is the self-contained file for `functions run` and for the package fn.
	Credentials string
	// Seed contains only the private key, and CA the certificate authority. Other NATS clients need these two.
	Seed, CA string
}

// Paths returns the paths of the files of a function in the directory of a site. The files may not exist.
func Paths(dir enrol.Dir, name string) Files {
	base := dir.File(filepath.Join(enrol.FunctionsDir, name))
	return Files{Credentials: base + ".json", Seed: base + ".nk", CA: dir.File(authority.CertFile)}
}

// Created is the result of [Create].
type Created struct {
	// Files has no paths for Credentials and Seed if the operator has moved the files of an existing user.
	Files
	// URL is the address of the NATS server.
	URL string
	// Notices are sentences for the operator.
	Notices []string
}

// credentials is the content of [Files.Credentials]. The package fn reads it, so its format is a promise.
type credentials struct {
	Name string            `json:"name"`
	Site federation.SiteID `json:"site"`
	URL  string            `json:"url"`
	Seed string            `json:"nkey_seed,omitempty"`
	CA   string            `json:"ca,omitempty"`
}

// Create adds a NATS user for a function and writes its files. If the server runs, it accepts the user when Create
// returns. A function that already has a user keeps it, so Create can be repeated after an error. Its file then gets
// the present certificate authority.
func Create(ctx context.Context, dir enrol.Dir, name string) (Created, error) {
	site, url, err := open(dir, name)
	if err != nil {
		return Created{}, err
	}
	c := Created{Files: Paths(dir, name), URL: url}
	var public string
	err = dir.ChangeLocal(func(l *nats.Local) (err error) {
		if public = l.Functions[name].Nkey; public != "" {
			c.Notices, err = c.update(false)
			return err
		}
		// Files without a user may contain a revoked key, for example after a restore, so the key is always new.
		public, err = writeFiles(c.Files, credentials{Name: name, Site: site.ID, URL: url})
		l.Functions[name] = nats.FunctionUser{Site: site.ID, Nkey: public}
		return err
	})
	if err != nil {
		return Created{}, err
	}
	running, err := dir.Reload(ctx, site, url)
	if enrol.IsUnconfirmed(err) {
		c.Notices = append(c.Notices, "There is "+err.Error()+".")
	} else if err != nil {
		return Created{}, err
	}
	if !running {
		c.Notices = append(c.Notices, "No NATS server runs at "+url+". It accepts the function after its next start.")
	}
	crosses, err := dir.DiscoveryCrosses(site)
	if err != nil {
		return Created{}, err
	}
	if crosses {
		c.Notices = append(c.Notices, "Other sites can discover this function and direct its answers. To prevent this, "+
			"run `"+sitedir.Command("config local-discovery")+"` and restart the site.")
	}
	key, err := readKey(c.Credentials, public)
	switch {
	case err != nil:
		return Created{}, err
	case key == nil:
		c.Notices = append(c.Notices, fmt.Sprintf("%s already has credentials, but they are not in %s. "+
			"To replace them, remove the function and add it again.", name, c.Credentials))
		c.Credentials, c.Seed = "", ""
	case running:
		nc, err := dir.Connect(url, natsgo.Nkey(public, key.Sign))
		if err != nil {
			return Created{}, fault.New(fault.Unavailable, "the NATS server at %s does not accept the user of %s (%v). "+
				"If it runs from a copy of %s, name this copy with --dir", url, name, err, dir)
		}
		nc.Close()
	}
	return c, nil
}

// Revoke removes the NATS user of a function and deletes its files. If the server runs, it has disconnected the
// replicas when Revoke returns. A function without a user is no error, so Revoke can be repeated after an error.
func Revoke(ctx context.Context, dir enrol.Dir, name string) error {
	site, url, err := open(dir, name)
	if err != nil {
		return err
	}
	var notDeleted []error
	err = dir.ChangeLocal(func(l *nats.Local) error {
		delete(l.Functions, name)
		files := Paths(dir, name)
		for _, path := range []string{files.Credentials, files.Seed} {
			if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
				notDeleted = append(notDeleted, err)
			}
		}
		return nil
	})
	if err == nil {
		_, err = dir.Reload(ctx, site, url)
	}
	return errors.Join(append(notDeleted, err)...)
}

// safeName matches the names that can be a file name, a token of a subject and the name of a micro service.
var safeName = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,63}$`)

// open checks the name of a function. It returns the site in dir and the address of its NATS server. As for all
// settings, a variable of the process replaces the one in site.env.
func open(dir enrol.Dir, name string) (site enrol.Site, url string, err error) {
	if !safeName.MatchString(name) {
		return site, "", fault.New(fault.Invalid,
			"invalid function name %q: use up to 64 lower-case letters, digits, - and _", name)
	}
	variables, err := sitedir.Read(dir)
	if err != nil {
		return site, "", err
	}
	url = variables["NATS_URL"]
	if file := variables["NATS_URL"+settings.FileSuffix]; url == "" && file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			return site, "", fmt.Errorf("reading the address of the NATS server: %w", err)
		}
		url = strings.TrimSpace(string(text))
	}
	if site, err = dir.Read(); err == nil && (site.ID == "" || url == "") {
		err = fault.New(fault.NotFound, "%s lacks %s or the setting NATS_URL: name the directory of the site with --dir",
			dir, nats.SiteFile)
	}
	return site, url, err
}

// writeFiles completes c with a new key and the certificate authority, and writes it. It returns the public key.
func writeFiles(f Files, c credentials) (public string, err error) {
	ca, err := os.ReadFile(f.CA)
	if err != nil {
		return "", fmt.Errorf("reading the certificate authority: %w", err)
	}
	key, err := nkeys.CreateUser()
	if err != nil {
		return "", fmt.Errorf("creating an nkey: %w", err)
	}
	seed, err := key.Seed()
	if err != nil {
		return "", fmt.Errorf("creating an nkey: %w", err)
	}
	c.Seed, c.CA = string(seed), string(ca)
	if err := owner.MkdirAll(filepath.Dir(f.Credentials)); err != nil {
		return "", fmt.Errorf("creating the directory for the credentials: %w", err)
	}
	// The seed has no line end, because some NATS clients take the whole file as the seed.
	if err := errors.Join(c.write(f.Credentials), authority.Write(f.Seed, seed, 0o600)); err != nil {
		return "", err
	}
	return key.PublicKey()
}

func (c credentials) write(path string) error {
	text, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	return authority.Write(path, append(text, '\n'), 0o600)
}

// read returns the content of a credentials file, or nil if the file is missing.
func read(path string) (*credentials, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading the credentials: %w", err)
	}
	var c credentials
	if err := json.Unmarshal(text, &c); err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	return &c, nil
}

// readKey returns the key in a credentials file. It returns nil if the file is missing or belongs to another user.
func readKey(path, public string) (nkeys.KeyPair, error) {
	c, err := read(path)
	if c == nil {
		return nil, err
	}
	key, err := nkeys.FromSeed([]byte(c.Seed))
	if err != nil {
		return nil, fmt.Errorf("reading the key in %s: %w", path, err)
	}
	if has, err := key.PublicKey(); err != nil || has != public {
		return nil, err
	}
	return key, nil
}
