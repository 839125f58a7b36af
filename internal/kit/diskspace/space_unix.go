//go:build linux || darwin

package diskspace

import "syscall"

// Of returns the bytes that an ordinary user can still write to the file system with the directory, and its size.
func Of(dir string) (free, size uint64, err error) {
	var s syscall.Statfs_t
	err = syscall.Statfs(dir, &s)
	return s.Bavail * uint64(s.Bsize), s.Blocks * uint64(s.Bsize), err
}
