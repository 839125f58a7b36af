// Package meshtest runs sites in tests as users run them. It creates their directories with the commands init, invite
// and join, and runs them with the code of serve: with TLS, the authority and all functions.
//
// A site runs in the process of the test, so that the race detector watches it. It gets a process of its own only if
// the test needs one: see [Site.OwnProcess]. A failed test keeps the log of each site.
package meshtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Site is the machine of one site. Its methods end the test if they fail.
type Site struct {
	ID federation.SiteID
	// Home is the home directory of the user. Dir is the directory of the site, which the commands find without a flag.
	Home, Dir string
	// Env has the variables of the commands and of serve, as NAME=VALUE. A later one replaces an earlier one.
	Env []string
	// The addresses are free ports of loopback. Only a primary or a standby listens at LeafnodeAddress.
	NATSAddress, HTTPAddress, LeafnodeAddress string
	// API is the base URL of the API.
	API string
	// Line carries the connection to the primary, if the site is a secondary of a [Mesh].
	Line *linkproxy.Proxy

	// OwnProcess makes the site run in a process of its own, which the test can kill or freeze.
	OwnProcess bool
	// Program is the path of another build or version of the command, or empty. It implies OwnProcess.
	Program string
	// Now is the clock of the functions, if they run in the process of the test. Default: [time.Now].
	Now func() time.Time

	t       testing.TB
	serving *serving // the last start, or nil
}

// noSignIn lets the clients of a test use the API without a key.
const noSignIn = "HTTP_AUTH=none"

// UseDefaultSignIn makes the site protect its API as it does without HTTP_AUTH.
func (s *Site) UseDefaultSignIn() {
	s.Env = slices.DeleteFunc(s.Env, func(pair string) bool { return pair == noSignIn })
}

// NewSite returns a machine without a site.
func NewSite(t testing.TB, id federation.SiteID) *Site {
	t.Helper()
	s := &Site{
		t: t, ID: id, Home: t.TempDir(),
		NATSAddress: sitetest.FreeAddress(t), HTTPAddress: sitetest.FreeAddress(t), LeafnodeAddress: sitetest.FreeAddress(t),
	}
	s.Dir = filepath.Join(s.Home, ".config", "auroramesh", "site")
	s.API = "http://" + s.HTTPAddress
	s.Env = []string{"HOME=" + s.Home, "PATH=" + os.Getenv("PATH"), noSignIn}
	// The directory of the package would be found first, and other systems have another directory for users.
	if _, err := os.Stat("/etc/auroramesh"); err == nil || runtime.GOOS != "linux" {
		s.Env = append(s.Env, sitedir.Variable+"="+s.Dir)
	}
	return s
}

func (s *Site) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%s: %v", s.ID, err)
	}
}

func (s *Site) program() string {
	s.t.Helper()
	if s.Program != "" {
		return s.Program
	}
	return sitetest.Program(s.t)
}

// Try runs a command, and returns its standard output. The error contains its standard error.
func (s *Site) Try(args ...string) (string, error) {
	s.t.Helper()
	out, err := sitetest.Try(s.t, s.Env, s.program(), args...)
	return string(out), err
}

// Run is [Site.Try] for a command that must succeed.
func (s *Site) Run(args ...string) string {
	s.t.Helper()
	out, err := s.Try(args...)
	s.check(err)
	return out
}

// AddressFlags returns the flags that give a new site the addresses of this machine.
func (s *Site) AddressFlags() []string {
	return []string{"--listen", s.NATSAddress, "--http-listen", s.HTTPAddress}
}

// Init makes the site the primary of a new mesh.
func (s *Site) Init(flags ...string) {
	s.t.Helper()
	args := []string{"init", string(s.ID), "--host", "127.0.0.1", "--leafnode-listen", s.LeafnodeAddress}
	s.Run(slices.Concat(args, s.AddressFlags(), flags)...)
}

// Invite returns the token with which a site joins the mesh of this primary.
func (s *Site) Invite(id federation.SiteID, flags ...string) (token string) {
	s.t.Helper()
	out := s.Run(append([]string{"invite", string(id)}, flags...)...)
	_, token, ok := strings.Cut(out, "\nauroramesh join ")
	if !ok {
		s.t.Fatalf("invite printed %q, want the command for the other site", out)
	}
	return strings.TrimSpace(token)
}

// Join lets a new site join the mesh of a running primary. The flags are those of the invitation.
func (s *Site) Join(primary *Site, flags ...string) {
	s.t.Helper()
	args := []string{"join", primary.Invite(s.ID, flags...)}
	if slices.Contains(flags, "--standby") {
		args = append(args, "--leafnode-listen", s.LeafnodeAddress)
	}
	s.Run(append(args, s.AddressFlags()...)...)
}

// StandbyFlags returns the flags of an invitation for a standby that the other sites reach at the port of an address.
func StandbyFlags(address string) []string {
	return []string{"--standby", "--host", "127.0.0.1", "--port", address[strings.LastIndex(address, ":")+1:]}
}

// ReplaceIn replaces texts in a file of the site, as an operator would. oldNew has pairs of texts.
func (s *Site) ReplaceIn(name string, oldNew ...string) {
	s.t.Helper()
	path := filepath.Join(s.Dir, name)
	text, err := os.ReadFile(path)
	s.check(err)
	changed := strings.NewReplacer(oldNew...).Replace(string(text))
	if changed == string(text) {
		s.t.Fatalf("replacing %q does not change %s", oldNew, path)
	}
	s.check(os.WriteFile(path, []byte(changed), 0o600)) //nolint:gosec // the test names the file
}

// ReadFile is [os.ReadFile] for any file of a running site. It reads those of SQLite in another process, because a
// process that closes such a file loses all its locks on it. A command could then damage the database.
func ReadFile(path string) ([]byte, error) {
	if !strings.Contains(filepath.Base(path), ".db") {
		return os.ReadFile(path)
	}
	return exec.Command("cat", path).Output() //nolint:gosec // the test names the file
}

func (s *Site) variables() map[string]string {
	all := map[string]string{}
	for _, pair := range s.Env {
		name, value, _ := strings.Cut(pair, "=")
		all[name] = value
	}
	return all
}

// Settings returns the settings with which the site would start now.
func (s *Site) Settings() settings.Settings {
	s.t.Helper()
	variables, err := sitedir.ReadWith(enrol.Dir(s.Dir), s.variables())
	s.check(err)
	all, err := settings.Load(variables)
	s.check(err)
	return all
}

// NATSOptions returns the credentials of the functions for the NATS server of the site.
func (s *Site) NATSOptions() []nats.Option {
	s.t.Helper()
	options, err := site.NATSOptions(s.Settings())
	s.check(err)
	return options
}

// Bus connects to the NATS server of the site until t ends, with the credentials of its functions. The bus claims to be
// of the site as, and signs with [natstest.Key].
func (s *Site) Bus(t testing.TB, as federation.SiteID, name string) *function.Bus {
	t.Helper()
	return natstest.BusAt(t, s.Settings().NATSURL, as, name, s.NATSOptions()...)
}
