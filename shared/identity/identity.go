// Package identity signs messages of a site and verifies those of its peers. The identity of a site is an ed25519 key
// pair in nkey format. A site signs every message that its peers read (see [Statement]), so that no intermediate
// server, not even the primary's, can forge messages.
//
// All processes of a site share the directory with the private key. The first process creates it. The private key never
// leaves the site and never appears in messages, logs or responses. Peers know only the public key.
package identity

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/nats-io/nkeys"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// File is the name of the file with the private key.
const File = "identity.nk"

// KeyForm describes a public key for error messages.
const KeyForm = "a public nkey of a site: U and 55 of A-Z and 2-7"

// ValidKey reports whether s is the public key of a site in nkey format.
func ValidKey(s string) bool { return len(s) == 56 && nkeys.IsValidPublicUserKey(s) }

// Identity is the key pair of a site. It is safe for concurrent use.
type Identity struct {
	private ed25519.PrivateKey
	key     string
	former  []*Identity // see [FormerFile]
}

// Key returns the public key.
func (i *Identity) Key() string { return i.key }

// String returns the public key, so that printing an identity never reveals the private key.
func (i *Identity) String() string { return i.key }

// MAC returns a message authentication code of data in base64. The site uses it for data that its peers store, to
// verify later that the data is its own. Peers cannot create or verify it.
func (i *Identity) MAC(data []byte) string {
	key := sha256.Sum256(append([]byte("auroramesh mac\n"), i.private.Seed()...)) // separate from the signing key
	mac := hmac.New(sha256.New, key[:])
	mac.Write(data)
	return base64.RawStdEncoding.EncodeToString(mac.Sum(nil))
}

// New returns a new identity without storing it.
func New() (*Identity, error) {
	pair, err := nkeys.CreateUser()
	if err != nil {
		return nil, fmt.Errorf("creating a key: %w", err)
	}
	seed, err := pair.Seed()
	if err != nil {
		return nil, fmt.Errorf("reading the key: %w", err)
	}
	defer clear(seed)
	return fromNkeySeed(seed)
}

// FromSeed returns the identity with the given seed.
func FromSeed(seed [ed25519.SeedSize]byte) (*Identity, error) {
	private := ed25519.NewKeyFromSeed(seed[:])
	public, ok := private.Public().(ed25519.PublicKey)
	if !ok {
		return nil, errors.New("unexpected type of public key")
	}
	key, err := nkeys.Encode(nkeys.PrefixByteUser, public)
	if err != nil {
		return nil, fmt.Errorf("writing the public key: %w", err)
	}
	return &Identity{private: private, key: string(key)}, nil
}

// fromNkeySeed returns the identity with a seed in nkey format.
func fromNkeySeed(text []byte) (*Identity, error) {
	kind, raw, err := nkeys.DecodeSeed(text)
	if err != nil {
		return nil, fmt.Errorf("reading the key: %w", err)
	}
	defer clear(raw)
	if kind != nkeys.PrefixByteUser || len(raw) != ed25519.SeedSize {
		return nil, errors.New("reading the key: it is not the seed of a user nkey")
	}
	return FromSeed([ed25519.SeedSize]byte(raw))
}

// Open reads the identity in a directory and creates one if none exists. Processes that do this at the same time get
// the same identity.
func Open(dir string) (*Identity, error) {
	path := filepath.Join(dir, File)
	i, err := read(path)
	if !errors.Is(err, fs.ErrNotExist) {
		return i, err
	}
	if err := makeFile(dir, path); err != nil {
		return nil, fmt.Errorf("creating the identity of the site in %s: %w", dir, err)
	}
	return read(path)
}

// Load reads the identity in a directory. The error is NotFound if none exists.
func Load(dir string) (*Identity, error) {
	i, err := read(filepath.Join(dir, File))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fault.New(fault.NotFound, "the site has no key in %s yet: run auroramesh identity create", dir)
	}
	return i, err
}

func read(path string) (*Identity, error) {
	text, err := readPrivate(path)
	if err != nil {
		return nil, err
	}
	defer clear(text)
	i, err := fromNkeySeed(bytes.TrimSpace(text))
	if err != nil { // the content can be a secret, so the error omits it
		return nil, invalidFile(path, "", "the seed of an nkey of a user, as nk -gen user writes it")
	}
	if i.former, err = readFormer(filepath.Dir(path)); err != nil {
		return nil, err
	}
	return i, nil
}

// readPrivate returns the content of a file with private keys, unless everybody may read it.
func readPrivate(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("reading the identity of the site: %w", err)
	}
	// Go reports no useful mode on Windows, where the access control list of the directory protects the file.
	if mode := info.Mode().Perm(); mode&0o007 != 0 && runtime.GOOS != "windows" {
		return nil, invalidFile(path, fmt.Sprintf("mode %04o", mode),
			"one that only the site's own user and group may read: chmod 600")
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading the identity of the site: %w", err)
	}
	return text, nil
}

func invalidFile(path, value, allowed string) error {
	var wrong fault.Fields
	wrong.Add(path, value, allowed)
	return wrong.Err("the identity of the site cannot be used")
}

// makeFile writes a new key atomically. If another process has created the file in the meantime, makeFile keeps that
// file.
func makeFile(dir, path string) (err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	pair, err := nkeys.CreateUser()
	if err != nil {
		return err
	}
	seed, err := pair.Seed()
	if err != nil {
		return err
	}
	defer clear(seed)
	f, err := os.CreateTemp(dir, File+".*") // of mode 0600
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(f.Name())) }()
	_, written := f.Write(append(seed, '\n'))
	if err := errors.Join(written, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Link(f.Name(), path); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}
