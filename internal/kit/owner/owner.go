// Package owner gives new files to the user who runs a site. Administrators run commands with sudo, but the site could
// not read files that belong to root.
package owner

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Inherit gives a file to the owner of its directory, if the process runs as root and the directory belongs to another
// user.
func Inherit(path string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	parent, err := os.Stat(filepath.Dir(path))
	if err != nil || isRoot(parent) {
		return err
	}
	return Set(path, parent)
}

// MkdirAll creates a directory and its parents with mode 0700. Each new one inherits its owner.
func MkdirAll(path string) error {
	path = filepath.Clean(path)
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
		return err
	}
	if err := MkdirAll(filepath.Dir(path)); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return Inherit(path)
}
