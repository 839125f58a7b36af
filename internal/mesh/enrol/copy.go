package enrol

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/owner"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// UpdateCopy is for a hub whose server runs from a copy of its directory on this machine. It updates sites.conf and the
// certificate in the copy, and returns the paths of the changed files. Their owners stay the same. Call [Apply]
// afterwards.
//
// The parameter at is the path of the copy. If it is empty, UpdateCopy uses the path in site.conf. It ignores the
// directory at that path if it belongs to another server or cannot be written.
func UpdateCopy(a *authority.Authority, hub, at string, now time.Time) (written []string, err error) {
	if err := writeAccess(a, now); err != nil {
		return nil, err
	}
	dir, given := siteDir(a, federation.SiteID(hub)), at != ""
	if !given {
		l, err := readLayout(dir)
		if err != nil {
			return nil, err
		}
		at = l.At
	}
	belongs, err := sameServer(dir, at)
	if err == nil && belongs {
		cert := certName(a, federation.SiteID(hub))
		for _, name := range []string{nats.AccessFile, cert + ".key", cert + ".crt"} {
			path, err := copyChanged(dir, at, name)
			if err != nil && given {
				return written, err
			}
			if path != "" {
				written = append(written, path)
			}
		}
		return written, nil
	}
	if given {
		return nil, errors.Join(fault.New(fault.Invalid,
			"invalid --at %q: use the directory from which the server of %s runs",
			at, hub), err)
	}
	return nil, nil
}

// sameServer reports whether two directories belong to the same server. Each server has its own system key.
func sameServer(dir, at string) (bool, error) {
	const key = "AURORA_SYSTEM_NKEY"
	here, err := values(filepath.Join(dir, nats.SiteFile), confVariable)
	if err != nil {
		return false, err
	}
	there, err := values(filepath.Join(at, nats.SiteFile), confVariable)
	return here[key] != "" && here[key] == there[key], err
}

// copyChanged replaces an existing file in another directory if its content is different, and returns the path of that
// file. The owner and the mode of the file stay the same.
func copyChanged(from, to, name string) (written string, err error) {
	path := filepath.Join(to, name)
	text, err := os.ReadFile(filepath.Join(from, name))
	if err != nil {
		return "", fmt.Errorf("reading the file to copy: %w", err)
	}
	old, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && bytes.Equal(old, text) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("reading the copy: %w", err)
	}
	if name == nats.AccessFile { // the copy has its own functions
		if changed, err := Dir(to).setAccess(string(text)); err != nil || !changed {
			return "", err
		}
		return path, nil
	}
	before, err := os.Stat(path)
	if err != nil {
		return "", fmt.Errorf("reading the copy: %w", err)
	}
	if err := authority.Write(path, text, before.Mode().Perm()); err != nil {
		return "", err
	}
	return path, owner.Set(path, before)
}
