// Package atomicfile replaces files so that readers find either the old or the new content, also after a crash.
package atomicfile

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Write replaces the file at path with one that contains data and has the mode 0600.
func Write(path string, data []byte) error {
	return Replace(path, func(f *os.File) error {
		_, err := f.Write(data)
		return err
	})
}

// Replace calls write with a new file of the mode 0600, and moves this file to path. write may change its mode and
// owner. After an error, the file at path is unchanged.
func Replace(path string, write func(*os.File) error) error {
	return replace(path, 0o600, write, os.OpenFile, os.Rename, os.Remove)
}

// ReplaceIn is like [Replace] for a path within root. The new file has the mode perm, before the umask.
func ReplaceIn(root *os.Root, path string, perm fs.FileMode, write func(*os.File) error) error {
	return replace(path, perm, write, root.OpenFile, root.Rename, root.Remove)
}

func replace(
	path string, perm fs.FileMode, write func(*os.File) error,
	open func(string, int, fs.FileMode) (*os.File, error), rename func(from, to string) error, remove func(string) error,
) error {
	temporary := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+"."+rand.Text()[:10])
	f, err := open(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, perm)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		failed.Path = path // the user does not know the temporary file
	}
	if err != nil {
		return err
	}
	if err = write(f); err == nil {
		err = f.Sync() // after a power failure, the new name must not exist without the content
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = rename(temporary, path)
	}
	if err != nil {
		return errors.Join(err, remove(temporary))
	}
	return nil
}
