package main

import (
	"cmp"
	"fmt"
	"runtime/debug"
	"strings"

	"golang.org/x/mod/semver"
)

// version is the semantic version of this binary. Releases set it with -ldflags "-X main.version=1.2.3". Otherwise it
// comes from the build information.
var version string

// unknownVersion is the version of a binary that was built without the flag, and outside a clone or with
// -buildvcs=false.
const unknownVersion = "0.0.0-dev"

func init() {
	info, _ := debug.ReadBuildInfo() // nil if the binary has none
	version = cmp.Or(version, moduleVersion(info))
}

// moduleVersion returns the version that Go has recorded for the main module: the one that `go install` has fetched, or
// in a clone the tag or a pseudo-version with the time and hash of the commit.
func moduleVersion(info *debug.BuildInfo) string {
	if info == nil || !semver.IsValid(info.Main.Version) {
		return unknownVersion
	}
	return strings.TrimPrefix(info.Main.Version, "v")
}

// checkVersion returns an error unless version is a complete semantic version. NATS rejects any other version for its
// micro services, so no function could start.
func checkVersion(version string) error {
	if v := "v" + version; semver.IsValid(v) && semver.Canonical(v)+semver.Build(v) == v {
		return nil
	}
	return fmt.Errorf(
		"invalid version %q: build with -ldflags \"-X main.version=1.2.3\", a semantic version without a leading v", version)
}
