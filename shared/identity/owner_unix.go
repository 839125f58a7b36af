//go:build unix

package identity

import (
	"fmt"
	"os"
	"syscall"
)

// setOwner changes the owner of the file at path to the owner of another file.
func setOwner(path string, other os.FileInfo) error {
	if s, ok := other.Sys().(*syscall.Stat_t); ok {
		if err := os.Chown(path, int(s.Uid), int(s.Gid)); err != nil {
			return fmt.Errorf("keeping the owner of the file: %w", err)
		}
	}
	return nil
}
