package sitetest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/auroramesh/auroramesh/internal/kit/filelock"
)

// Releases are the versions whose data later versions must open, oldest first.
var Releases = []Release{
	newRelease("0.1.0", "334873b255024b01845cd0c34ed4146d40910c90"),
	newRelease("0.2.0", "9f9acc6049121dc5f2a87a4419156e0d0b006a9a"),
	newRelease("0.3.0", "e5399694a1dde2895c0ce4b96b0f50abc9920b35"),
	newRelease("0.4.0", "da985bffc1e812bcf060c2e5aea09eda73040119"),
	newRelease("0.5.0", "8c7323b5868a1009b088a4ffb7b1617f79dd56c8"),
	newRelease("0.6.0", "20b439bb15cf157d8662f04775602014282b648d"),
}

// ErrNoHistory is the error of a [Release] that the clone lacks.
var ErrNoHistory = errors.New("the git history lacks a released commit; in a shallow clone, run git fetch --unshallow")

// Release is a released version.
type Release struct {
	Version string
	// CheckOut returns a directory with the source, which the caller must not change. Build returns the path of the
	// command. Each does its work once.
	CheckOut, Build func() (string, error)
}

func newRelease(version, commit string) Release {
	r := Release{Version: version, CheckOut: sync.OnceValues(func() (string, error) { return checkOut(commit) })}
	r.Build = sync.OnceValues(func() (path string, err error) {
		dir, err := r.CheckOut()
		if err != nil {
			return "", err
		}
		path = filepath.Join(filepath.Dir(dir), "auroramesh-"+version) // "go build" does not link it again in later runs
		unlock, err := filelock.Lock(path + ".lock")
		if err != nil {
			return "", err
		}
		defer func() { err = errors.Join(err, unlock()) }()
		return path, Build(path, dir, "./cmd/auroramesh")
	})
	return r
}

// checkOut returns a directory with the source of a commit. The directory is the same in each run, because the build
// cache of Go finds a compiled package only under the same path.
func checkOut(commit string) (dir string, err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir = filepath.Join(cache, "auroramesh-released", commit)
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	if err := git(nil, "cat-file", "-e", commit+"^{commit}"); err != nil {
		return "", fmt.Errorf("%w: %w", ErrNoHistory, err)
	}
	if err := os.MkdirAll(filepath.Dir(dir), 0o700); err != nil {
		return "", err
	}
	partial, err := os.MkdirTemp(filepath.Dir(dir), "partial-")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(partial)) }()
	// An index of its own leaves the index and the working tree of the clone unchanged.
	index, files := []string{"GIT_INDEX_FILE=" + filepath.Join(partial, "index")}, filepath.Join(partial, "files")
	if err := git(index, "read-tree", commit); err != nil {
		return "", err
	}
	if err := git(index, "checkout-index", "--all", "--prefix="+files+"/"); err != nil {
		return "", err
	}
	if err := os.Rename(files, dir); err != nil && !errors.Is(err, os.ErrExist) { // another run may have been faster
		return "", err
	}
	return dir, nil
}

// git runs git in the repository, with additional environment variables.
func git(env []string, args ...string) error {
	root, err := repository()
	if err != nil {
		return err
	}
	cmd := exec.Command("git", args...) //nolint:gosec // this file names the arguments
	cmd.Dir = root
	cmd.Env = append(os.Environ(), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("git %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}
