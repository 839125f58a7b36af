//go:build !unix

package owner

import "os"

// Set does nothing, because files on this system inherit the permissions of their directory.
func Set(string, os.FileInfo) error { return nil }

// Become does nothing, because this system has no user root.
func Become(string) error { return nil }

func isRoot(os.FileInfo) bool { return true }
