package identity

import (
	"bytes"
	"crypto/hmac"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/nats-io/nkeys"

	"github.com/auroramesh/auroramesh/internal/kit/atomicfile"
	"github.com/auroramesh/auroramesh/internal/kit/owner"
)

// FormerFile is the name of the file with the private keys that [Replace] has replaced, one per line. While it exists,
// the site recognises its own older alerts and entries when peers return them. It never signs with these keys.
const FormerFile = "identity-former.nk"

// Replace creates a new identity in a directory, and adds the present key to [FormerFile]. Both files get the owner
// and the mode of the present file. If Replace is interrupted, the present key stays in use.
func Replace(dir string) (*Identity, error) {
	present, err := Load(dir)
	if err != nil {
		return nil, err
	}
	next, err := New()
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, File)
	like, err := os.Stat(path)
	if err == nil {
		err = writeKeys(filepath.Join(dir, FormerFile), like, append(present.former, present))
	}
	if err == nil {
		err = writeKeys(path, like, []*Identity{next})
	}
	if err != nil {
		return nil, fmt.Errorf("replacing the identity of the site in %s: %w", dir, err)
	}
	return Load(dir)
}

// writeKeys replaces a file atomically with the private keys of identities.
func writeKeys(path string, like os.FileInfo, all []*Identity) error {
	var text []byte
	for _, i := range all {
		seed, err := nkeys.EncodeSeed(nkeys.PrefixByteUser, i.private.Seed())
		if err != nil {
			return err
		}
		text = append(append(text, seed...), '\n')
	}
	defer clear(text)
	return atomicfile.Replace(path, func(f *os.File) error {
		_, err := f.Write(text)
		return errors.Join(err, owner.Set(f.Name(), like), f.Chmod(like.Mode().Perm()))
	})
}

// readFormer returns the identities in the [FormerFile] of a directory, if it exists.
func readFormer(dir string) (all []*Identity, err error) {
	path := filepath.Join(dir, FormerFile)
	text, err := readPrivate(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer clear(text)
	for seed := range bytes.FieldsSeq(text) {
		i, err := fromNkeySeed(seed)
		if err != nil { // the content can be a secret, so the error omits it
			return nil, invalidFile(path, "", "the seeds of nkeys of users, one per line")
		}
		all = append(all, i)
	}
	return all, nil
}

// Keys returns the public key, followed by those in [FormerFile].
func (i *Identity) Keys() []string {
	keys := []string{i.key}
	for _, f := range i.former {
		keys = append(keys, f.key)
	}
	return keys
}

// IsMAC reports whether mac is the [Identity.MAC] of data, with the present key or one in [FormerFile].
func (i *Identity) IsMAC(data []byte, mac string) bool {
	matches := func(i *Identity) bool { return hmac.Equal([]byte(i.MAC(data)), []byte(mac)) }
	return matches(i) || slices.ContainsFunc(i.former, matches)
}
