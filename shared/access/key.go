package access

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"encoding/hex"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// Format and limits of API keys.
const (
	// MaxName is the maximum length of a key's name, in characters.
	MaxName = 64
	// KeyPrefix starts every API key, so that secret scanners recognise one.
	KeyPrefix = "amk_"

	// UnknownKey is the message of the error for a text that is no key of the site.
	UnknownKey = "invalid API key"

	idBytes     = 8
	secretBytes = 32
)

// Key is an API key without its secret. The site stores only the hash of the secret.
type Key struct {
	ID     string  `json:"id"`
	Name   string  `json:"name"`
	Scopes []Scope `json:"scopes"`
	// CreatedBy identifies the principal that created the key.
	CreatedBy string `json:"created_by"`
	// CreatedByName is the name of this principal, if it is known.
	CreatedByName string    `json:"created_by_name,omitempty"`
	CreatedAt     time.Time `json:"created_at"`
	// ExpiresAt is nil if the key does not expire. RevokedAt is nil if the key was not revoked.
	ExpiresAt *time.Time `json:"expires_at"`
	RevokedAt *time.Time `json:"revoked_at"`
	// LastUsedAt is rounded down to the minute. It is nil if the key was never used.
	LastUsedAt *time.Time `json:"last_used_at"`
	// Suspended is set in a list of keys if a hold after a restore blocks the key.
	Suspended bool `json:"suspended,omitempty"`
}

// Good returns nil if the key is valid at the given time, and a [fault.Unauthorized] error otherwise.
func (k Key) Good(at time.Time) error {
	switch {
	case k.RevokedAt != nil:
		return fault.New(fault.Unauthorized, "the key %s was revoked", k.ID)
	case k.ExpiresAt != nil && !at.Before(*k.ExpiresAt):
		return fault.New(fault.Unauthorized, "the key %s has expired", k.ID)
	}
	return nil
}

// Principal returns the principal that the key authenticates.
func (k Key) Principal() Principal {
	return Principal{Kind: KindKey, ID: k.ID, Name: k.Name, Scopes: k.Scopes}
}

// NewKey contains the properties of a new key.
type NewKey struct {
	Name      string     `json:"name"`
	Scopes    []Scope    `json:"scopes"`
	ExpiresAt *time.Time `json:"expires_at,omitempty"`
}

// Validate returns an error for unknown scopes and for a name that is not one line of text.
func (n NewKey) Validate() error {
	var wrong fault.Fields
	if !utf8.ValidString(n.Name) || strings.TrimSpace(n.Name) == "" || utf8.RuneCountInString(n.Name) > MaxName ||
		strings.ContainsFunc(n.Name, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		wrong.Add("name", n.Name, "1 to "+strconv.Itoa(MaxName)+" characters in one line, in UTF-8")
	}
	checkScopes(&wrong, n.Scopes)
	return wrong.Err("the key is not valid")
}

// MadeKey is a new key with its secret. Only the response to the request that creates the key contains the secret.
type MadeKey struct {
	Key
	Secret string `json:"secret"`
}

// Make creates a key with a new ID and a secret. The secret is the text amk_<id>_<random> with 256 random bits. The
// second parameter identifies the principal that creates the key.
func Make(n NewKey, by string, at time.Time) (MadeKey, error) {
	if n.ExpiresAt != nil && !n.ExpiresAt.After(at) {
		var wrong fault.Fields
		wrong.Add("expires_at", n.ExpiresAt.Format(time.RFC3339), "a time in the future")
		return MadeKey{}, wrong.Err("the key is not valid")
	}
	id, at := randomText(idBytes), at.UTC().Truncate(time.Microsecond) // the precision of the databases
	return MadeKey{
		Key: Key{
			ID: id, Name: n.Name, Scopes: Sorted(n.Scopes), CreatedBy: by, CreatedAt: at, ExpiresAt: n.ExpiresAt,
		},
		Secret: KeyPrefix + id + "_" + randomText(secretBytes),
	}, nil
}

var keyForm = regexp.MustCompile(`^amk_([a-z2-7]{13})_[a-z2-7]{52}$`)

// IDOf returns the key ID that is part of a secret. ok is false if text does not have the format of a secret.
func IDOf(text string) (id string, ok bool) {
	m := keyForm.FindStringSubmatch(text)
	if m == nil {
		return "", false
	}
	return m[1], true
}

// NewSession returns a new session secret.
func NewSession() string { return randomText(secretBytes) }

// Hash returns the SHA-256 of a secret, in hex. Only the hash is stored and sent to functions. A slow hash such as
// bcrypt is not needed, because nobody can guess 256 random bits.
func Hash(secret string) string {
	sum := sha256.Sum256([]byte(secret))
	return hex.EncodeToString(sum[:])
}

var unpadded = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// randomText returns n random bytes as lower-case letters and digits, so that a double click selects the whole text.
func randomText(n int) string {
	b := make([]byte, n)
	_, _ = rand.Read(b) // never returns an error
	return unpadded.EncodeToString(b)
}
