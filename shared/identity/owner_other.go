//go:build !unix

package identity

import "os"

func setOwner(string, os.FileInfo) error { return nil }
