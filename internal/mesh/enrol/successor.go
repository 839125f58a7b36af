package enrol

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
)

// successorFile contains the [Successor] of a site in JSON.
const successorFile = "next-primary.json"

// Successor is the site that an administrator has confirmed as the next primary, with all that this site needs to
// connect to it.
type Successor struct {
	Choice
	Adoption
	Key     []byte `json:"key"` // of the certificate, in PEM
	Address string `json:"address"`
	// Replaces is the fingerprint of the present authority. Dialled contains the addresses of the hubs before the choice.
	Replaces string   `json:"replaces"`
	Dialled  []string `json:"dialled"`
}

// Successor returns the next primary. It returns nil if there is none, or if the site has left the mesh in which it
// was chosen.
func (d Dir) Successor() (*Successor, error) {
	text, err := os.ReadFile(d.File(successorFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var next Successor
	if err == nil {
		err = json.Unmarshal(text, &next)
	}
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", d.File(successorFile), err)
	}
	ca, err := ReadCertificate(d.File(authority.CertFile))
	if err != nil || Fingerprint(ca) != next.Replaces && Fingerprint(ca) != next.Fingerprint {
		return nil, err
	}
	return &next, nil
}

// AskSite sends a request to the running site in a directory. url is the address of its NATS server.
func AskSite[Req any](ctx context.Context, d Dir, s Site, url string, e ask.Endpoint[Req, struct{}], r Req) error {
	bus, err := connectFunctions(string(d), s.ID, url)
	if err != nil {
		return fmt.Errorf("this step needs the running site: %w", err)
	}
	defer bus.Conn().Close()
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	_, err = function.Ask(ctx, bus, s.ID, e, r)
	return err
}

// Follow gets a certificate of the next authority with ask, and stores it for [Dir.ChangeOver]. It has a new key,
// because the old primary may have created the present one.
func (d Dir) Follow(c Choice, ask func(AdoptionRequest) (Adoption, error)) error {
	s, err := d.Read()
	if err != nil {
		return err
	}
	last, _, err := d.readRoster()
	if err != nil {
		return err
	}
	if last.Standby.Site != c.Site {
		return badfield.Error("the flags are not valid",
			"--follow", string(c.Site), "the standby of this mesh: "+cmp.Or(string(last.Standby.Site), "none"))
	}
	next := Successor{Choice: c, Address: last.Standby.Address, Replaces: s.Mesh}
	earlier, err := d.Successor()
	if earlier != nil {
		next.Dialled = earlier.Dialled
	} else if err == nil {
		next.Dialled, err = d.dialled()
	}
	if err != nil {
		return err
	}
	if err := next.request(ask); err != nil {
		return err
	}
	text, err := json.Marshal(next)
	if err != nil {
		return fmt.Errorf("encoding the next certificate: %w", err)
	}
	return authority.Write(d.File(successorFile), text, 0o600)
}

// request sets the key and the certificates.
func (s *Successor) request(ask func(AdoptionRequest) (Adoption, error)) error {
	key, keyPEM, err := newKey()
	if err != nil {
		return err
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return fmt.Errorf("encoding a key: %w", err)
	}
	if s.Adoption, err = ask(AdoptionRequest{Fingerprint: s.Fingerprint, PublicKey: public}); err != nil {
		return err
	}
	ca, err := ParseCertificate(s.CA)
	if err != nil || Fingerprint(ca) != s.Fingerprint {
		return wrongFingerprint(s.Site, s.Fingerprint)
	}
	s.Key = keyPEM
	return checkIssued(s.Cert, ca, key.Public())
}

// HasBegunChangeOver reports whether [Dir.ChangeOver] was interrupted. The NATS server may then be unable to start.
func (d Dir) HasBegunChangeOver(s Site, next Successor) bool {
	key, err := os.ReadFile(s.KeyFile)
	return s.Mesh == next.Fingerprint || err == nil && bytes.Equal(key, next.Key)
}

// IsChangeOverDue reports whether [Dir.ChangeOver] was interrupted, or the successor has become the primary.
func (d Dir) IsChangeOverDue(ctx context.Context, s Site, next Successor) (bool, error) {
	if d.HasBegunChangeOver(s, next) {
		return true, nil
	}
	return d.IsPromoted(ctx, next)
}

// IsPromoted reports whether the address of the successor shows its certificate from the confirmed authority.
func (d Dir) IsPromoted(ctx context.Context, next Successor) (bool, error) {
	remote, err := d.Remote()
	if err != nil {
		return false, err
	}
	own, err := tls.X509KeyPair(next.Cert, next.Key)
	if err != nil {
		return false, fmt.Errorf("reading %s: %w", d.File(successorFile), err)
	}
	remote.TLSConfig.Certificates, remote.TLSConfig.RootCAs = []tls.Certificate{own}, x509.NewCertPool()
	remote.TLSConfig.RootCAs.AppendCertsFromPEM(next.CA)
	hub, err := hubdial.Handshake(ctx, remote, next.Address)
	return err == nil && hub.Subject.CommonName == string(next.Site), nil
}

// ChangeOver rewrites the files of the site for the next primary, and then calls finish. The site needs a restart
// afterwards. If ChangeOver is interrupted, it can be repeated.
func (d Dir) ChangeOver(s Site, next Successor, finish func() error) error {
	if s.Mesh != next.Fingerprint { // otherwise only finish is left, and the certificate may have been renewed
		if err := d.installSuccessor(s, next); err != nil {
			return err
		}
	}
	if err := finish(); err != nil {
		return err
	}
	return d.remove(successorFile)
}

// installSuccessor writes the key first and the authority last, so that the files show how far it has come.
func (d Dir) installSuccessor(s Site, next Successor) error {
	if err := authority.Write(s.KeyFile, next.Key, 0o600); err != nil {
		return err
	}
	errEnv := d.mergeInto(EnvFile, "", "FEDERATION_PRIMARY="+string(next.Site), envVariable)
	if err := errors.Join(errEnv, authority.Write(s.CertFile, next.Cert, 0o600), d.setHubs(next.Address)); err != nil {
		return err
	}
	return authority.Write(d.File(authority.CertFile), next.CA, 0o600)
}

// CancelChange undoes [Dir.PreparePromotion] or [Dir.Follow]. Call [Dir.Reload] afterwards.
func (d Dir) CancelChange(s Site) error {
	next, err := d.Successor()
	switch {
	case err != nil:
		return err
	case next == nil && !authority.Exists(d.File(nextAuthorityDir)):
		return fault.New(fault.NotFound, "no change of the primary is prepared at %s", s.ID)
	case next != nil && d.HasBegunChangeOver(s, *next):
		return fault.New(fault.Conflict, "%s already follows %s: start the site to complete the change", s.ID, next.Site)
	}
	if err := d.dropPreparation(); err != nil || next == nil {
		return err
	}
	return d.setHubs(next.Dialled...)
}

func (d Dir) dropPreparation() error {
	return errors.Join(d.remove(successorFile), os.RemoveAll(d.File(nextAuthorityDir)))
}
