// Package roster defines the document with which the authority informs all sites of hubs and revocations.
//
// The key of the authority signs a roster, so any site can give it to any other. A roster names all rosters that it
// includes, and a site accepts it only if its present one is among them. So neither an old roster, nor one of a primary
// that was restored from an old backup, can undo a revocation. See docs/adr/0026-a-standby-and-a-signed-roster.md.
package roster

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Content is the signed part of a roster.
type Content struct {
	// Includes contains the IDs of all earlier rosters.
	Includes []string          `json:"includes,omitempty"`
	Primary  federation.SiteID `json:"primary"`
	// Address is the address at which the primary accepts sites. It is empty in a mesh with relays.
	Address string            `json:"address,omitempty"`
	Standby authority.Standby `json:"standby,omitzero"`
	// Machines contains the hosts of each hub that has several. They use the port of its address.
	Machines map[federation.SiteID][]string `json:"machines,omitempty"`
	// FormerAddresses are those of the primary, and FormerStandbys the addresses of removed standbys and machines.
	FormerAddresses []string `json:"former_addresses,omitempty"`
	FormerStandbys  []string `json:"former_standbys,omitempty"`
	// Sites contains the enrolled and revoked sites with their certificates, as in the register of the authority.
	Sites map[string]authority.Enrolee `json:"sites,omitempty"`
	// Revoked lists the sites that all others must reject. A site that is enrolled again stays in this list until no hub
	// accepts its old certificate.
	Revoked []federation.SiteID `json:"revoked,omitempty"`
	// Retired contains the revoked sites that all others delete.
	Retired map[federation.SiteID]Retirement `json:"retired,omitempty"`
	// Rebuilt contains the sites that have joined again without their data and with a new signing key.
	Rebuilt map[federation.SiteID]Rebuild `json:"rebuilt,omitempty"`
}

// Retirement describes the end of a site.
type Retirement struct {
	At             time.Time `json:"at"`
	EndsIndicators bool      `json:"ends_indicators,omitempty"`
}

// Rebuild describes the last new start of a site. It pins no key: only an administrator of each peer can do that.
type Rebuild struct {
	At  time.Time `json:"at"`
	Key string    `json:"key"`
	// EndsIndicators is from the retirement before, for the sites that have missed it.
	EndsIndicators bool `json:"ends_indicators,omitempty"`
}

// Include adds the retirements and rebuilds of another roster, unless c has later ones. A retirement ends when its site
// is enrolled again.
func (c *Content) Include(other Content) {
	if c.Retired == nil {
		c.Retired = map[federation.SiteID]Retirement{}
	}
	if c.Rebuilt == nil {
		c.Rebuilt = map[federation.SiteID]Rebuild{}
	}
	for site, r := range other.Retired {
		if e := c.Sites[string(site)]; e.RevokedAt != nil && !r.At.Before(e.EnrolledAt) {
			r.EndsIndicators = r.EndsIndicators || c.Retired[site].EndsIndicators
			c.Retired[site] = r
		}
	}
	for site, r := range other.Rebuilt {
		if r.At.After(c.Rebuilt[site].At) {
			c.Rebuilt[site] = r
		}
	}
}

// Signed is a roster as it is sent and stored. The zero value stands for no roster.
type Signed struct {
	// Content is [Content] in JSON, compressed with gzip so that thousands of sites fit into one message.
	Content   []byte `json:"content,omitempty"`
	Signature []byte `json:"signature,omitempty"`
}

// Roster is a verified roster. The zero value stands for no roster.
type Roster struct {
	Content
	// ID is a hash of the content.
	ID     string
	Signed Signed
}

// Number returns the number of the roster, which is higher than that of each roster that it includes.
func (r Roster) Number() int {
	if r.ID == "" {
		return 0
	}
	return len(r.Includes) + 1
}

// Covers reports whether r is the roster with the given ID, or includes it. Each roster covers the empty ID.
func (r Roster) Covers(id string) bool {
	return id == "" || id == r.ID || slices.Contains(r.Includes, id)
}

// Replaces reports whether a site with the roster old must change to r.
func (r Roster) Replaces(old Roster) bool { return r.ID != old.ID && r.Covers(old.ID) }

// Waiting returns the revoked sites that are enrolled again.
func (c Content) Waiting() []federation.SiteID {
	return slices.DeleteFunc(slices.Clone(c.Revoked), func(id federation.SiteID) bool {
		return c.Sites[string(id)].RevokedAt != nil
	})
}

// Users returns the NATS users of a site that the standby accepts. A revocation also counts if the clock of the standby
// is behind that of the primary.
func (c Content) Users(site federation.SiteID, now time.Time) []string {
	e := c.Sites[string(site)]
	if e.RevokedAt != nil {
		return nil
	}
	if now.Before(e.EnrolledAt) {
		now = e.EnrolledAt
	}
	return e.Users(site, now)
}

// Sign returns the roster with this content.
func (c Content) Sign(a *authority.Authority) (Roster, error) {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	if err := errors.Join(json.NewEncoder(w).Encode(c), w.Close()); err != nil {
		return Roster{}, fmt.Errorf("encoding the roster: %w", err)
	}
	s := Signed{Content: packed.Bytes()}
	var err error
	if s.Signature, err = a.Sign(s.message()); err != nil {
		return Roster{}, fmt.Errorf("signing the roster: %w", err)
	}
	return s.decode()
}

// message returns the signed bytes. Their prefix differs from the start of every certificate.
func (s Signed) message() []byte { return append([]byte("auroramesh roster 1\n"), s.Content...) }

// Verify returns the roster. The error has the code Forbidden unless the authority with the certificate ca signed it.
func (s Signed) Verify(ca *x509.Certificate) (Roster, error) {
	if len(s.Content) == 0 {
		return Roster{}, nil
	}
	if ca.CheckSignature(x509.ECDSAWithSHA256, s.message(), s.Signature) != nil {
		return Roster{}, fault.New(fault.Forbidden, "the roster is not signed by the authority of this site")
	}
	return s.decode()
}

func (s Signed) decode() (Roster, error) {
	sum := sha256.Sum256(s.Content)
	r := Roster{ID: hex.EncodeToString(sum[:8]), Signed: s}
	text, err := gzip.NewReader(bytes.NewReader(s.Content))
	if err == nil {
		err = json.NewDecoder(text).Decode(&r.Content)
	}
	if err != nil {
		return Roster{}, fmt.Errorf("decoding the roster: %w", err)
	}
	return r, nil
}

// Encode returns the text in which a roster is stored. It is empty for no roster.
func (s Signed) Encode() string {
	if len(s.Content) == 0 {
		return ""
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "AURORAMESH ROSTER", Bytes: s.Content})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "AURORAMESH SIGNATURE", Bytes: s.Signature}))
}

// Load returns the roster in a text of [Signed.Encode]. A damaged roster, or one of a former authority, counts as none,
// so that the site gets the right one from its peers.
func Load(text string, ca *x509.Certificate) Roster {
	content, rest := pem.Decode([]byte(text))
	signature, _ := pem.Decode(rest)
	if content == nil || signature == nil {
		return Roster{}
	}
	r, err := Signed{content.Bytes, signature.Bytes}.Verify(ca)
	if err != nil {
		return Roster{}
	}
	return r
}
