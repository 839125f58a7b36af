// Package released_test checks that the current version keeps the promises of the released versions. The newest release
// promises its manual, some Go names, a rolling upgrade and the way back. Every release promises that its data opens.
//
// TestPromisedNamesStayCompatible always runs. It compares the Go names with those in the git history. The other tests
// build the command and run sites, which takes minutes. They run only if AURORAMESH_RELEASED is set.
package released_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/mod/semver"

	"github.com/auroramesh/auroramesh/shared/natstest"
	"github.com/auroramesh/auroramesh/shared/sitetest"
)

const (
	// envReleased names the variable that enables the tests that build the released versions.
	envReleased = "AURORAMESH_RELEASED"

	// root is the root of the repository, seen from this package.
	root = "../.."
)

// thorough reports whether the tests that take minutes are enabled.
func thorough() bool { return os.Getenv(envReleased) != "" }

// releases are the versions whose data later versions must open, oldest first.
var releases = []*release{
	newRelease("0.1.0", "334873b255024b01845cd0c34ed4146d40910c90"),
	newRelease("0.2.0", "9f9acc6049121dc5f2a87a4419156e0d0b006a9a"),
	newRelease("0.3.0", "e5399694a1dde2895c0ce4b96b0f50abc9920b35"),
	newRelease("0.4.0", "da985bffc1e812bcf060c2e5aea09eda73040119"),
	newRelease("0.5.0", "8c7323b5868a1009b088a4ffb7b1617f79dd56c8"),
	newRelease("0.6.0", "20b439bb15cf157d8662f04775602014282b648d"),
}

// newest is the last release. The current version keeps its interfaces, and works in one mesh with it.
var newest = releases[len(releases)-1]

// release is a released version.
type release struct {
	version         string
	checkOut, build func() (string, error) // each does its work once
}

func newRelease(version, commit string) *release {
	r := &release{version: version, checkOut: sync.OnceValues(func() (string, error) { return checkOut(commit) })}
	r.build = sync.OnceValues(func() (string, error) {
		dir, err := r.checkOut()
		if err != nil {
			return "", err
		}
		path := filepath.Join(filepath.Dir(dir), "auroramesh-"+version) // "go build" does not link it again in later runs
		return path, sitetest.Build(path, dir, "./cmd/auroramesh")
	})
	return r
}

// releaseOf returns the release with a version, which must exist.
func releaseOf(version string) *release {
	return releases[slices.IndexFunc(releases, func(r *release) bool { return r.version == version })]
}

// atLeast reports whether the release has the features of a version.
func (r *release) atLeast(version string) bool {
	return semver.Compare("v"+r.version, "v"+version) >= 0
}

// forEachRelease runs a test for each release, all at the same time.
func forEachRelease(t *testing.T, test func(t *testing.T, r *release)) {
	t.Helper()
	for _, r := range releases {
		t.Run(r.version, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

func TestMain(m *testing.M) { os.Exit(natstest.Main(m)) }

// source returns a directory with the source of the release. All tests share it, so they must not change it. If the git
// history lacks the release, source skips the test, or lets it fail if AURORAMESH_RELEASED or CI is set.
func (r *release) source(t *testing.T) string {
	t.Helper()
	dir, err := r.checkOut()
	if errors.Is(err, errNoHistory) && !thorough() && os.Getenv("CI") == "" {
		t.Skipf("SKIPPED, NOT COMPARED WITH VERSION %s: %v", r.version, err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// binary returns the path of the command of the release. It skips the test if AURORAMESH_RELEASED is not set.
func (r *release) binary(t *testing.T) string {
	t.Helper()
	if !thorough() {
		t.Skipf("SKIPPED, NOT RUN WITH VERSION %s: it takes minutes; set %s=1", r.version, envReleased)
	}
	path, err := r.build()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// partner returns the path of the latest command whose sites work in one mesh with those of the release.
func (r *release) partner(t *testing.T) string {
	t.Helper()
	if r == newest {
		return currentBinary(t)
	}
	return releaseOf("0.6.0").binary(t)
}

// currentBinary returns the path of the command built from the current source. It skips the test if AURORAMESH_RELEASED
// is not set.
func currentBinary(t *testing.T) string {
	t.Helper()
	if !thorough() {
		t.Skipf("SKIPPED, NOT RUN WITH THE CURRENT VERSION: it takes minutes; set %s=1", envReleased)
	}
	return sitetest.Program(t)
}

var errNoHistory = errors.New("the git history lacks a released commit; in a shallow clone, run git fetch --unshallow")

func TestMissingHistoryFailsInCI(t *testing.T) {
	t.Parallel()
	for ci, want := range map[string]string{"": "--- SKIP", "true": "--- FAIL"} {
		empty := t.TempDir()
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v",
			"-test.run=TestPromisedNamesStayCompatible")
		cmd.Env = append(os.Environ(), "CI="+ci, envReleased+"=", "GIT_DIR="+empty, "HOME="+empty, "XDG_CACHE_HOME="+empty)
		out, _ := cmd.CombinedOutput() // the output shows the result
		if !strings.Contains(string(out), want) || !strings.Contains(string(out), errNoHistory.Error()) {
			t.Errorf("with CI=%s, the test printed no %q with the reason:\n%s", ci, want, out)
		}
	}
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
		return "", fmt.Errorf("%w: %w", errNoHistory, err)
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
	cmd := exec.Command("git", args...)
	cmd.Dir, cmd.Env = root, append(os.Environ(), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("git %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}
