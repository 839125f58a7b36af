package sitetest

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/auroramesh/auroramesh/internal/kit/filelock"
)

// Program returns the path of the command, built from this source.
func Program(t testing.TB) string {
	t.Helper()
	return Shared(t, "auroramesh", "./cmd/auroramesh")
}

// NATSServer returns the path of nats-server, in the version that the command contains.
func NATSServer(t testing.TB) string {
	t.Helper()
	return Shared(t, "nats-server", "github.com/nats-io/nats-server/v2")
}

// builds has the build of each program of [Shared] by its name.
var builds sync.Map

// Shared builds a package of the repository with flags of `go build`, and returns the path bin/test/NAME. The tests of
// all packages share this file, and Go links it again only after a change.
func Shared(t testing.TB, name, pkg string, flags ...string) string {
	t.Helper()
	build, _ := builds.LoadOrStore(name, sync.OnceValues(func() (string, error) { return buildShared(name, pkg, flags) }))
	path, err := build.(func() (string, error))() //nolint:errcheck // the map has only this type
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// repository returns the root directory of the source.
func repository() (string, error) {
	goMod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		return "", fmt.Errorf("finding the repository: %w", err)
	}
	return filepath.Dir(strings.TrimSpace(string(goMod))), nil
}

func buildShared(name, pkg string, flags []string) (path string, err error) {
	root, err := repository()
	if err != nil {
		return "", err
	}
	path = filepath.Join(root, "bin", "test", name)
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		return "", err
	}
	unlock, err := filelock.Lock(path + ".lock")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	return path, Build(path, root, pkg, flags...)
}

// Build builds the package pkg with the source in dir and writes the program to out.
func Build(out, dir, pkg string, flags ...string) error {
	// "go test" repeats a result while the files that the test has read are unchanged. It does not know what "go build"
	// reads, so Build lists the directories of the source itself.
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != dir && (strings.HasPrefix(d.Name(), ".") || d.Name() == "bin") {
			return fs.SkipDir
		}
		return err
	})
	if err != nil {
		return err
	}
	// Without debug information it links faster. A flag for the compiler, such as -trimpath, would compile every package a
	// second time.
	args := append([]string{"build", "-ldflags=-w", "-o", out}, flags...)
	cmd := exec.Command("go", append(args, pkg)...) //nolint:gosec // the test names the package
	cmd.Dir = dir
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("building %s: %w: %s", pkg, err, output)
	}
	return nil
}
