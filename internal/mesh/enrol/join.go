package enrol

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// joinKey is the file with the new key of the certificate. It exists from before the request until the last step of a
// join, so that a repeated join sends the same keys and gets the same certificate.
const joinKey = "join.key"

// PublisherSetting names the site whose policies a site applies.
const PublisherSetting = "FEDERATION_POLICY_PUBLISHER"

// JoinOptions are the parameters of [Dir.Join].
type JoinOptions struct {
	Layout Layout
	// StandbyListen is the address at which a standby accepts the other sites. Default: 0.0.0.0:7422.
	StandbyListen string
	// LeaveMesh lets a site join although it is part of another mesh.
	LeaveMesh bool
	// HasNoHistory is set if the database of the site knows no peer. If the mesh knows its ID, the site was rebuilt.
	HasNoHistory bool
	// IdentityDir is the directory of the signing key of an existing site. Default: the directory of the site.
	IdentityDir string
	// Proxies are the HTTP proxies to try, in order; nil stands for a direct connection, which is the default. The
	// link of the site uses the first that works.
	Proxies []*url.URL
	// PolicyPublisher becomes the value of [PublisherSetting], unless it is empty.
	PolicyPublisher federation.SiteID
	// PrepareDatabase stores the signing key of the primary, and whether the site replaces a former one. It is called
	// when the files of the site are complete.
	PrepareDatabase func(isRebuilt bool) error
}

// Join makes the directory that of a secondary site. It creates the missing keys, and gets a certificate from the
// authority. An existing site keeps its data and its signing key. If the token is rejected, nothing changes. If Join is
// interrupted, it can be repeated. The result is false if the site has already joined with this token.
func (d Dir) Join(ctx context.Context, t Token, o JoinOptions, now time.Time) (joined bool, err error) {
	was, err := d.Read()
	if err != nil || d.HasJoined(t, was) {
		return false, err
	}
	l := o.Layout
	l.At, l.Hubs, l.Days = string(d), t.Hubs, DefaultDays
	if err := errors.Join(l.check(), d.mayJoin(t, was, o.LeaveMesh, now)); err != nil {
		return false, err
	}
	listen, err := d.listenerFor(t, o.StandbyListen)
	if err != nil {
		return false, err
	}
	previous, err := readLayout(string(d))
	if err != nil {
		return false, err
	}
	hub, err := connectInvitation(ctx, t, o.Proxies)
	if err != nil {
		return false, err
	}
	defer hub.close()
	got, err := d.requestPair(ctx, hub, t, o, portOf(listen))
	if err != nil {
		return false, err
	}
	r, err := got.roster.Verify(t.ca)
	if err != nil {
		return false, err
	}
	m := member{dir: string(d), id: t.Site, primary: t.Primary, ca: encodePEM("CERTIFICATE", t.ca.Raw)}
	if err := d.dropPreparation(); err != nil {
		return false, err
	}
	if err := writeSite(m, previous, l, got.pair); err != nil {
		return false, err
	}
	_, wasRebuilt := r.Rebuilt[t.Site]
	if err := errors.Join(d.addClusterName(t), d.setTransport(hub.remote), d.setPublisher(o.PolicyPublisher),
		d.retireAuthority(now), o.PrepareDatabase(wasRebuilt && o.HasNoHistory)); err != nil {
		return false, err
	}
	if err := d.followFirstRoster(ctx, t, r, listen, now); err != nil {
		return false, err
	}
	return true, d.remove("server.key", "server.crt", joinKey)
}

// setPublisher writes [PublisherSetting] to the settings of the site, unless the publisher is empty.
func (d Dir) setPublisher(publisher federation.SiteID) error {
	if publisher == "" {
		return nil
	}
	return d.mergeInto(EnvFile, "", PublisherSetting+"="+string(publisher), envVariable)
}

// HasJoined reports whether a join with the token has finished in this directory.
func (d Dir) HasJoined(t Token, s Site) bool {
	if _, err := os.Stat(d.File(joinKey)); err == nil || s.ID != t.Site {
		return false
	}
	c, err := ReadCertificate(s.CertFile)
	return err == nil && len(c.URIs) == 1 && c.URIs[0].String() == authority.User(t.Site, t.serial())
}

// mayJoin returns an error if the token has expired, or does not fit the site in the directory.
func (d Dir) mayJoin(t Token, s Site, leaveMesh bool, now time.Time) error {
	switch {
	case !now.Before(t.cert.NotAfter):
		return fault.New(fault.Forbidden, "the invitation expired at %s: run `auroramesh invite %s` at the primary again",
			t.cert.NotAfter.UTC().Format(time.RFC3339), t.Site)
	case now.Before(t.cert.NotBefore):
		return fault.New(fault.Invalid, "the invitation is valid only from %s: correct the clock of this machine or of "+
			"the primary", t.cert.NotBefore.UTC().Format(time.RFC3339))
	case s.ID != "" && s.ID != t.Site:
		return fmt.Errorf("the invitation is for another site: %w", d.otherSite(s.ID, t.Site))
	case s.ID != "" && !s.Single && !leaveMesh && s.Mesh != Fingerprint(t.ca) && s.Mesh != t.predecessor:
		return fault.New(fault.Conflict, "the invitation is from another mesh than that of %s. To leave this mesh, "+
			"and to share the alerts of %s with the other one, add --leave-mesh", s.ID, s.ID)
	}
	return nil
}

// noHistory is the name in the certificate request of a site with [JoinOptions.HasNoHistory]. In this place it is
// signed, and a primary of an older version ignores it.
const noHistory = "no history"

// HasNoHistory returns [JoinOptions.HasNoHistory] of the site that has sent a request.
func HasNoHistory(r authority.JoinRequest) bool {
	csr, err := x509.ParseCertificateRequest(r.CertificateRequest)
	return err == nil && csr.Subject.CommonName == noHistory
}

// admission is the answer of the authority to a site that joins, with the key of its certificate.
type admission struct {
	pair   authority.Pair
	roster roster.Signed
}

// requestPair creates the missing keys of the site, and asks the authority for a certificate. If the authority rejects
// the request, requestPair deletes what it has created.
func (d Dir) requestPair(ctx context.Context, hub *invitationLink, t Token, o JoinOptions,
	standbyPort uint16) (admission, error) {
	created := slices.DeleteFunc([]string{joinKey, functionsKey, systemKey, identity.File, ""}, func(name string) bool {
		_, err := os.Stat(d.File(name))
		return err == nil
	})
	if _, _, err := createKeys(string(d)); err != nil {
		return admission{}, err
	}
	own, err := identity.Open(cmp.Or(o.IdentityDir, string(d)))
	if err != nil {
		return admission{}, err
	}
	key, keyPEM, err := d.joinKey()
	if err != nil {
		return admission{}, err
	}
	r := authority.JoinRequest{Site: t.Site, Serial: t.serial(), SigningKey: own.Key(), StandbyPort: standbyPort}
	var template x509.CertificateRequest
	if o.HasNoHistory {
		template.Subject.CommonName = noHistory
	}
	r.CertificateRequest, err = x509.CreateCertificateRequest(rand.Reader, &template, key)
	if err != nil {
		return admission{}, fmt.Errorf("creating the certificate request: %w", err)
	}
	if r.Signature, err = ecdsa.SignASN1(rand.Reader, t.key, r.Digest()); err != nil {
		return admission{}, fmt.Errorf("signing the request: %w", err)
	}
	answer, err := hub.ask(ctx, t, r)
	if fault.Is(err, fault.Unauthorized) || fault.Is(err, fault.Conflict) || fault.Is(err, fault.Forbidden) {
		err = errors.Join(err, d.remove(created...))
	}
	if err != nil {
		return admission{}, err
	}
	cert := []byte(answer.PEM)
	return admission{authority.Pair{Cert: cert, Key: keyPEM}, answer.Roster}, checkIssued(cert, t.ca, key.Public())
}

// checkIssued returns an error unless a certificate in PEM is from the given authority and for the given key.
func checkIssued(text []byte, ca *x509.Certificate, key crypto.PublicKey) error {
	cert, errCert := ParseCertificate(text)
	want, errKey := x509.MarshalPKIXPublicKey(key)
	if errCert != nil || errKey != nil || cert.CheckSignatureFrom(ca) != nil ||
		!bytes.Equal(cert.RawSubjectPublicKeyInfo, want) {
		return errors.New("the answer is not a certificate of the authority for the key of this site")
	}
	return nil
}

// newKey returns a new key for a certificate, and the same key in PEM.
func newKey() (*ecdsa.PrivateKey, []byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("generating a key: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return key, encodePEM("PRIVATE KEY", der), wrap(err, "encoding a key")
}

// joinKey returns the key for the certificate, and the same key in PEM. It creates the key if none exists.
func (d Dir) joinKey() (*ecdsa.PrivateKey, []byte, error) {
	text, err := os.ReadFile(d.File(joinKey))
	if errors.Is(err, fs.ErrNotExist) {
		key, text, err := newKey()
		if err != nil {
			return nil, nil, err
		}
		return key, text, authority.Write(d.File(joinKey), text, 0o600)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("reading the key of an interrupted join: %w", err)
	}
	block, _ := pem.Decode(text)
	if block == nil {
		return nil, nil, fmt.Errorf("%s contains no key: delete it", d.File(joinKey))
	}
	key, err := parseKey(block.Bytes)
	return key, text, wrap(err, d.File(joinKey))
}

var clusterBlock = regexp.MustCompile(`(?m)^\s*cluster\b`)

// addClusterName adds the line of [nats.Server.LeafCluster] to the site.conf of a former hub.
func (d Dir) addClusterName(t Token) error {
	return rewrite(d.File(nats.SiteFile), func(text string) string {
		if clusterBlock.MatchString(text) {
			return text
		}
		return fmt.Sprintf("%s\ncluster: { name: %q }\n", strings.TrimSuffix(text, "\n"), leafCluster(t.Site))
	})
}

// retireAuthority deletes the authority of a former single site. It renames that of a former primary, whose keys may
// still be needed.
func (d Dir) retireAuthority(now time.Time) error {
	dir := d.File(AuthorityDir)
	used := false
	if authority.Exists(dir) {
		if err := WithAuthority(dir, func(a *authority.Authority) error {
			used = len(a.Enrolled()) > 0
			return nil
		}); err != nil {
			return err
		}
		if !used {
			return os.RemoveAll(dir)
		}
	}
	if err := os.Rename(dir, dir+"-until-"+now.UTC().Format("20060102T150405Z")); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
