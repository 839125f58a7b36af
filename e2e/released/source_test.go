// Package released_test checks that the current version keeps the promises of the released versions. The newest release
// promises its manual, some Go names, a rolling upgrade and the way back. Every release promises that its data opens.
//
// TestPromisedNamesStayCompatible always runs. It compares the Go names with those in the git history. The other tests
// build the command and run sites, which takes minutes. They run only if AURORAMESH_RELEASED is set.
package released_test

import (
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/semver"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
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
var releases = func() (all []*release) {
	for _, r := range sitetest.Releases {
		all = append(all, &release{version: r.Version, checkOut: r.CheckOut, build: r.Build})
	}
	return all
}()

// newest is the last release. The current version keeps its interfaces, and works in one mesh with it.
var newest = releases[len(releases)-1]

// release is a released version.
type release struct {
	version         string
	checkOut, build func() (string, error) // each does its work once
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
	if errors.Is(err, sitetest.ErrNoHistory) && !thorough() && os.Getenv("CI") == "" {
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

func TestMissingHistoryFailsInCI(t *testing.T) {
	t.Parallel()
	for ci, want := range map[string]string{"": "--- SKIP", "true": "--- FAIL"} {
		empty := t.TempDir()
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v",
			"-test.run=TestPromisedNamesStayCompatible")
		cmd.Env = append(os.Environ(), "CI="+ci, envReleased+"=", "GIT_DIR="+empty, "HOME="+empty, "XDG_CACHE_HOME="+empty)
		out, _ := cmd.CombinedOutput() // the output shows the result
		if !strings.Contains(string(out), want) || !strings.Contains(string(out), sitetest.ErrNoHistory.Error()) {
			t.Errorf("with CI=%s, the test printed no %q with the reason:\n%s", ci, want, out)
		}
	}
}
