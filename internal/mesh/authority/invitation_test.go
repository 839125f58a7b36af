package authority_test

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var invitedAt = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

const validity = 3 * time.Hour

func value[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func decodePEM(text []byte) []byte {
	block, _ := pem.Decode(text)
	return block.Bytes
}

// invited returns a new authority and a valid request of site-b, which asks for the host name of the primary. The
// function signs a changed request with the key of the invitation.
func invited(t *testing.T) (*authority.Authority, authority.JoinRequest, func(authority.JoinRequest) authority.JoinRequest) {
	t.Helper()
	a := value(authority.Create(t.TempDir(), "site-a", []string{"hub.example.org"}, invitedAt))
	t.Cleanup(func() {
		if err := a.Close(); err != nil {
			t.Error(err)
		}
	})
	pair := value(a.Invite("site-b", []string{"b.example.org"}, invitedAt, time.Hour, validity))
	invitationKey := value(x509.ParsePKCS8PrivateKey(decodePEM(pair.Key))).(*ecdsa.PrivateKey)
	sign := func(r authority.JoinRequest) authority.JoinRequest {
		r.Signature = value(ecdsa.SignASN1(rand.Reader, invitationKey, r.Digest()))
		return r
	}
	csr := value(x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{DNSNames: a.Hosts()},
		value(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))))
	return a, sign(authority.JoinRequest{Site: "site-b", Serial: pair.Serial, CertificateRequest: csr, SigningKey: "U1"}), sign
}

func accept() error { return nil }

func TestInvitationIsUsedOnceAndTakesNamesFromRegister(t *testing.T) {
	a, r, sign := invited(t)
	reserved := a.Users(invitedAt)["site-b"]
	other := r
	other.SigningKey = "U2"
	if _, err := a.Join(other, invitedAt, accept); !fault.Is(err, fault.Forbidden) {
		t.Errorf("a request that a relay has changed gives %v", err)
	}
	if _, err := a.Join(r, invitedAt.Add(time.Hour), accept); !fault.Is(err, fault.Forbidden) {
		t.Errorf("an expired invitation gives %v", err)
	}
	failed := errors.New("no database")
	if _, err := a.Join(sign(other), invitedAt, func() error { return failed }); !errors.Is(err, failed) {
		t.Errorf("a request that cannot be accepted gives %v", err)
	}
	first := value(a.Join(r, invitedAt, accept))
	cert := value(x509.ParseCertificate(decodePEM(first)))
	if !slices.Equal(cert.DNSNames, []string{"localhost", "b.example.org"}) ||
		!slices.Equal(reserved, []string{cert.URIs[0].String()}) || !slices.Equal(reserved, a.Users(invitedAt)["site-b"]) {
		t.Errorf("the certificate is for %v and %v, but the hubs accept %v", cert.DNSNames, cert.URIs, reserved)
	}
	if again := value(a.Join(r, invitedAt.Add(time.Minute), func() error { return failed })); !bytes.Equal(again, first) {
		t.Error("the same request got another certificate")
	}
	if _, err := a.Join(sign(other), invitedAt, accept); !fault.Is(err, fault.Conflict) {
		t.Errorf("a second use gives %v", err)
	}
	if left := a.Invitations(invitedAt.Add(time.Hour)); len(left) != 0 {
		t.Errorf("the hubs still accept %v", left)
	}
}

func TestRenewalKeepsUserAndKeyUntilSiteIsRevoked(t *testing.T) {
	a, r, _ := invited(t)
	first := value(x509.ParseCertificate(decodePEM(value(a.Join(r, invitedAt, accept)))))
	due := invitedAt.Add(2 * time.Hour)
	if early := value(a.Renew("site-b", first, due.Add(-time.Second))); early != nil {
		t.Error("the certificate was renewed before two thirds of its lifetime")
	}
	second := value(x509.ParseCertificate(decodePEM(value(a.Renew("site-b", first, due)))))
	if !second.NotAfter.Equal(due.Add(validity)) || second.URIs[0].String() != first.URIs[0].String() ||
		!bytes.Equal(second.RawSubjectPublicKeyInfo, first.RawSubjectPublicKeyInfo) {
		t.Errorf("the new certificate is for %v until %v", second.URIs, second.NotAfter)
	}
	if end := a.Enrolled()["site-b"].Certificates[0].NotAfter; !end.Equal(second.NotAfter) {
		t.Errorf("the register has the end %v, want %v", end, second.NotAfter)
	}
	value(a.Enrol("site-c", nil, invitedAt, validity))
	for _, site := range []federation.SiteID{"site-a", "site-c"} {
		if _, err := a.Renew(site, second, second.NotAfter); !fault.Is(err, fault.Forbidden) {
			t.Errorf("%s renews the certificate of site-b: %v", site, err)
		}
	}
	if err := a.Revoke("site-b", due); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Renew("site-b", second, second.NotAfter.Add(-time.Minute)); !fault.Is(err, fault.Conflict) {
		t.Errorf("a revoked site renews: %v", err)
	}
	value(a.Enrol("site-b", nil, due, validity))
	if _, err := a.Renew("site-b", second, second.NotAfter.Add(-time.Minute)); !fault.Is(err, fault.Conflict) {
		t.Errorf("a revoked certificate is renewed after the site was enrolled again: %v", err)
	}
}

func TestRestoredRegisterLearnsOfLaterRenewal(t *testing.T) {
	a, r, _ := invited(t)
	first := value(x509.ParseCertificate(decodePEM(value(a.Join(r, invitedAt, accept)))))
	backup := filepath.Join(t.TempDir(), "backup")
	if err := os.CopyFS(backup, os.DirFS(a.Dir())); err != nil {
		t.Fatal(err)
	}
	due := invitedAt.Add(2 * time.Hour)
	second := value(x509.ParseCertificate(decodePEM(value(a.Renew("site-b", first, due)))))
	restored := value(authority.Open(backup))
	late := first.NotAfter.Add(time.Minute)
	if users := restored.Users(late)["site-b"]; len(users) != 1 {
		t.Errorf("after the end of the first certificate, the hubs accept %v", users)
	}
	value(restored.Renew("site-b", second, late))
	if end := restored.Enrolled()["site-b"].Certificates[0].NotAfter; !end.Equal(second.NotAfter) {
		t.Errorf("the register has the end %v, want %v", end, second.NotAfter)
	}
	if err := restored.Close(); err != nil {
		t.Error(err)
	}
}
