package sitetest

import (
	"fmt"
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"
)

// Build builds the package pkg with the source in dir and writes the program to out.
func Build(out, dir, pkg string, flags ...string) error {
	// "go test" repeats a result while the files that the test has read are unchanged. It does not know what "go build"
	// reads, so Build lists the directories of the source itself.
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != dir && strings.HasPrefix(d.Name(), ".") {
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
