//go:build unix

package owner

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// Set changes the owner of the file at path to the owner of another file. It does not follow a symbolic link.
func Set(path string, other os.FileInfo) error {
	if s, ok := other.Sys().(*syscall.Stat_t); ok {
		if err := os.Lchown(path, int(s.Uid), int(s.Gid)); err != nil {
			return fmt.Errorf("setting the owner of a file: %w", err)
		}
	}
	return nil
}

// Become makes a process of root run as the owner of a directory. It does not change a process of another user.
func Become(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	s, ok := info.Sys().(*syscall.Stat_t)
	if !ok || s.Uid == 0 || os.Geteuid() != 0 {
		return nil
	}
	if err := errors.Join(syscall.Setgroups(nil), syscall.Setgid(int(s.Gid)), syscall.Setuid(int(s.Uid))); err != nil {
		return fmt.Errorf("changing to the owner of %s: %w", dir, err)
	}
	return nil
}

func isRoot(info os.FileInfo) bool {
	s, ok := info.Sys().(*syscall.Stat_t)
	return !ok || s.Uid == 0
}
