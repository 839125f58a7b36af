package authority_test

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var now = time.Date(2026, 11, 30, 12, 0, 0, 0, time.UTC)

const day = 24 * time.Hour

// create returns a new, open authority and its directory.
func create(t *testing.T) (*authority.Authority, string) {
	t.Helper()
	dir := t.TempDir()
	a, err := authority.Create(dir, "site-a", []string{"hub.example.org"}, now)
	if err != nil {
		t.Fatal(err)
	}
	return a, dir
}

// closeAuthority closes an authority and reports an error.
func closeAuthority(t *testing.T, a *authority.Authority) {
	t.Helper()
	if err := a.Close(); err != nil {
		t.Error(err)
	}
}

// must returns a function that fails the test if err is not nil, and returns v otherwise.
func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func parse(t *testing.T, p authority.Pair) *x509.Certificate {
	t.Helper()
	block, _ := pem.Decode(p.Cert)
	return must(x509.ParseCertificate(block.Bytes))(t)
}

func TestCertificatesHaveExpectedUsersHostsAndExpiry(t *testing.T) {
	a, dir := create(t)
	defer closeAuthority(t, a)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(filepath.Join(dir, authority.CertFile)))(t))
	pair := must(a.Enrol("site-b", []string{"nats.b.example.org", "192.0.2.1"}, now, 90*day))(t)
	cert := parse(t, pair)
	for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth} {
		o := x509.VerifyOptions{Roots: roots, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{use}}
		if _, err := cert.Verify(o); err != nil {
			t.Errorf("the certificate is not valid for key usage %d: %v", use, err)
		}
	}
	user := authority.User("site-b", pair.Serial)
	if len(cert.URIs) != 1 || cert.URIs[0].String() != user || len(cert.EmailAddresses) != 0 {
		t.Errorf("the certificate has the URIs %v and email addresses %v, want only %s", cert.URIs, cert.EmailAddresses, user)
	}
	for _, host := range []string{"localhost", "127.0.0.1", "nats.b.example.org", "192.0.2.1"} {
		if err := cert.VerifyHostname(host); err != nil {
			t.Error(err)
		}
	}
	server := parse(t, must(a.ServerPair(now, 90*day))(t))
	if len(server.URIs) != 0 || slices.Contains(server.ExtKeyUsage, x509.ExtKeyUsageClientAuth) {
		t.Error("the certificate of the primary's server can be used to join")
	}
	if err := server.VerifyHostname("hub.example.org"); err != nil {
		t.Error(err)
	}
	long := parse(t, must(a.Enrol("site-c", nil, now, 100*365*day))(t))
	if long.NotAfter.After(a.NotAfter()) {
		t.Error("the certificate of a site expires after the one of the authority")
	}
}

func TestUsersOmitsRevokedAndExpiredCertificates(t *testing.T) {
	a, dir := create(t)
	one := must(a.Enrol("site-b", nil, now, 90*day))(t)
	two := must(a.Rotate("site-b", now.Add(10*day), 90*day, 7*day))(t)
	other := must(a.Enrol("site-c", nil, now, 30*day))(t)
	if err := a.Revoke("site-c", now.Add(20*day)); err != nil {
		t.Fatal(err)
	}
	closeAuthority(t, a)
	a = must(authority.Open(dir))(t)
	defer closeAuthority(t, a)
	user := func(site federation.SiteID, p authority.Pair) string { return authority.User(site, p.Serial) }
	for after, want := range map[time.Duration][]string{
		11 * day:  {user("site-b", one), user("site-b", two), user("site-c", other)},
		18 * day:  {user("site-b", two), user("site-c", other)},
		21 * day:  {user("site-b", two)},
		101 * day: nil,
	} {
		var got []string
		for _, users := range a.Users(now.Add(after)) {
			got = append(got, users...)
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("after %d days the users are %q, want %q", after/day, got, want)
		}
	}
	if _, err := a.Rotate("site-c", now, day, 0); !fault.Is(err, fault.Conflict) {
		t.Errorf("rotating a revoked site: %v, want a conflict", err)
	}
	again := must(a.Enrol("site-c", nil, now.Add(22*day), 30*day))(t)
	if users := a.Users(now.Add(23 * day))["site-c"]; len(users) != 1 || users[0] != user("site-c", again) {
		t.Errorf("after the site was enrolled again its users are %q", users)
	}
}

func TestEnrolWithoutHostsKeepsPreviousHosts(t *testing.T) {
	a, _ := create(t)
	defer closeAuthority(t, a)
	must(a.Enrol("site-b", []string{"nats-b", "r.example.org"}, now, day))(t)
	if err := a.Revoke("site-b", now); err != nil {
		t.Fatal(err)
	}
	must(a.RelayPair("relay-1", []string{"r.example.org"}, now, day))(t)
	site := must(a.Enrol("site-b", nil, now, day))(t)
	primary := must(a.Enrol("site-a", nil, now, day))(t)
	relay := must(a.RelayPair("relay-1", nil, now, day))(t)
	for name, test := range map[string]struct {
		pair authority.Pair
		want []string
	}{
		"a site, without the host that belongs to a relay": {site, []string{"localhost", "nats-b"}},
		"the primary as a leafnode of the relays":          {primary, []string{"localhost", "hub.example.org"}},
		"a relay": {relay, []string{"localhost", "r.example.org"}},
	} {
		if got := parse(t, test.pair).DNSNames; !slices.Equal(got, test.want) {
			t.Errorf("%s: the certificate is for %q, want %q", name, got, test.want)
		}
	}
}

func TestOpenRejectsDamagedDirectory(t *testing.T) {
	for name, c := range map[string]struct {
		file, text, want string
		code             fault.Code
	}{
		"a truncated register":          {"register.json", `{"version": 1`, "cannot be read", fault.Malformed},
		"a register of a later version": {"register.json", `{"version": 2}`, "has version 2", fault.Unsupported},
		"an invalid key":                {"ca.key", "none", "is not PEM", fault.Malformed},
		"an invalid certificate":        {"ca.crt", "", "is not PEM", fault.Malformed},
	} {
		a, dir := create(t)
		closeAuthority(t, a)
		if err := os.WriteFile(filepath.Join(dir, c.file), []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := authority.Open(dir); !fault.Is(err, c.code) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	a, dir := create(t)
	closeAuthority(t, a)
	other, otherDir := create(t)
	closeAuthority(t, other)
	otherKey := must(os.ReadFile(filepath.Join(otherDir, "ca.key")))(t)
	if err := os.WriteFile(filepath.Join(dir, "ca.key"), otherKey, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := authority.Open(dir); err == nil || !strings.Contains(err.Error(), "does not belong to its certificate") {
		t.Errorf("the key of another authority: %v", err)
	}
	for _, path := range []string{"ca.key", "register.json"} {
		if info, err := os.Stat(filepath.Join(dir, path)); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("other users can read %s: %v", path, info.Mode())
		}
	}
}

func TestOpenWaitsUntilAuthorityIsClosed(t *testing.T) {
	a, dir := create(t)
	opened := make(chan error)
	go func() {
		b, err := authority.Open(dir)
		if err == nil {
			if _, known := b.Enrolled()["site-b"]; !known {
				t.Error("the second process does not see the site that the first one enrolled")
			}
			err = b.Close()
		}
		opened <- err
	}()
	if _, err := a.Enrol("site-b", nil, now, day); err != nil {
		t.Fatal(err)
	}
	select {
	case <-opened:
		t.Error("the authority was opened while it was open")
	default:
	}
	closeAuthority(t, a)
	if err := <-opened; err != nil {
		t.Error(err)
	}
}
