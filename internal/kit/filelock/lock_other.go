//go:build !unix && !windows

package filelock

import "errors"

// Lock returns an error, because this system cannot lock files.
func Lock(string) (func() error, error) {
	return nil, errors.New("a site needs a system that can lock files, such as Linux")
}
