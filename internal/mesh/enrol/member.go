package enrol

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
)

// IsInMesh reports whether the directory contains a site that is part of a mesh, in any role. The result is false if
// [Dir.Join] was interrupted while it wrote the files. A later join that has got no certificate does not change the
// result, because the site still runs with its former one.
func (d Dir) IsInMesh() (bool, error) {
	s, err := d.Read()
	if err != nil || s.ID == "" || s.Single {
		return false, err
	}
	requested, err := os.ReadFile(d.File(joinKey))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	installed, errInstalled := os.ReadFile(s.KeyFile)
	if err := errors.Join(err, errInstalled); err != nil {
		return false, wrap(err, "reading the keys of an interrupted join")
	}
	return !bytes.Equal(requested, installed), nil
}
