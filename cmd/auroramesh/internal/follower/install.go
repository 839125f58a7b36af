package follower

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// installation is a temporary directory with the files of a release.
type installation struct {
	dir     string
	written map[string]fs.FileInfo // by path
}

// install downloads files to a new directory. It leaves nothing after an error.
func install(ctx context.Context, s site, files []federation.PolicyFile) (installation, error) {
	if err := federation.ValidateReleaseFiles(files); err != nil {
		return installation{}, err
	}
	dir, err := os.MkdirTemp("", "auroramesh-release-")
	if err != nil {
		return installation{}, err
	}
	in := installation{dir: dir, written: map[string]fs.FileInfo{}}
	for _, f := range files {
		if err := in.add(ctx, s, f); err != nil {
			return installation{}, errors.Join(fmt.Errorf("installing %s: %w", f.Path, err), in.remove())
		}
	}
	return in, nil
}

func (in installation) add(ctx context.Context, s site, f federation.PolicyFile) error {
	content := make([]byte, 0, f.Size)
	for chunk := 0; int64(chunk)*federation.FileChunk < f.Size; chunk++ {
		answer, err := s.ask(ctx, ask.RunnerQuery{SHA256: f.SHA256, Chunk: chunk})
		if err != nil {
			return err
		}
		content = append(content, answer.Data...)
	}
	if sum := sha256.Sum256(content); hex.EncodeToString(sum[:]) != f.SHA256 {
		return errors.New("the site has another content than the publisher has signed")
	}
	path := filepath.Join(in.dir, filepath.FromSlash(f.Path))
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(path, content, 0o500); err != nil { //nolint:gosec // each file can be a program
		return err
	}
	info, err := os.Lstat(path)
	in.written[path] = info
	return err
}

func (in installation) program() string { return filepath.Join(in.dir, federation.ReleaseProgram) }

// check returns an error if a file was changed or deleted. It reads no content, because it runs before each process.
func (in installation) check() error {
	for path, then := range in.written {
		now, err := os.Lstat(path)
		if err != nil {
			return err
		}
		if !os.SameFile(now, then) || now.Size() != then.Size() || !now.ModTime().Equal(then.ModTime()) {
			return fmt.Errorf("%s was changed after its installation", path)
		}
	}
	return nil
}

func (in installation) remove() error { return os.RemoveAll(in.dir) }
