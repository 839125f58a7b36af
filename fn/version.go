package fn

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
)

// VersionHeader is the header in which a reply names the version of its function. VersionKey is the key of the version
// in the metadata of the micro service.
const (
	VersionHeader = "Aurora-Version"
	VersionKey    = "version"
)

const (
	maxVersionLength = 64
	digestLength     = 12
)

var (
	versionForm = regexp.MustCompile(`^[0-9A-Za-z]+([.+-][0-9A-Za-z]+)*$`)
	releaseForm = regexp.MustCompile(`^(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)$`)
)

// CheckVersion returns an error unless the text can be the version of a function.
func CheckVersion(version string) error {
	if len(version) > maxVersionLength || !versionForm.MatchString(version) {
		return fmt.Errorf("invalid version %q: use up to %d letters and digits, separated by ., - or +, such as 1.4.0",
			version, maxVersionLength)
	}
	return nil
}

// VersionOf returns a version that changes with the content of the files: the start of its SHA-256.
func VersionOf(paths ...string) (string, error) {
	sum := sha256.New()
	for _, path := range paths {
		if err := copyFile(sum, path); err != nil {
			return "", fmt.Errorf("computing the version: %w", err)
		}
	}
	return hex.EncodeToString(sum.Sum(nil))[:digestLength], nil
}

func copyFile(w io.Writer, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(w, f)
	return err
}

// version returns the configured version, or else that of the running program.
func (c Config) version() (string, error) {
	if c.Version != "" {
		return c.Version, CheckVersion(c.Version)
	}
	path, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("computing the version: %w", err)
	}
	return VersionOf(path)
}

// semantic returns a version in the form that NATS micro requires.
func semantic(version string) string {
	if releaseForm.MatchString(version) {
		return version
	}
	return "0.0.0+" + strings.ReplaceAll(version, "+", ".")
}
