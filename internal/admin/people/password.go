package people

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/argon2"
	"golang.org/x/text/unicode/norm"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Limits of a password, in characters.
const minPassword, maxPassword = 12, 256

// The parameters of Argon2id, from the Password Storage Cheat Sheet of OWASP. A stored hash names them, but cannot
// demand other ones, so the memory of one check is fixed.
const (
	hashKiB, hashPasses, hashBytes = 19 << 10, 2, 32
	hashPrefix                     = "$argon2id$v=19$m=19456,t=2,p=1$"
)

// CheckNewPassword returns an error if a person may not choose this password. The error does not contain it.
func CheckNewPassword(name, password string) error {
	var wrong fault.Fields
	characters := []rune(password)
	different := len(slices.Compact(slices.Sorted(slices.Values(characters))))
	switch {
	case len(characters) < minPassword || len(characters) > maxPassword:
		wrong.Add("password", "(hidden)", fmt.Sprintf("%d to %d characters", minPassword, maxPassword))
	case access.FoldName(password) == access.FoldName(name) || different < 5:
		wrong.Add("password", "(hidden)", "at least 5 different characters, and not your name")
	}
	return wrong.Err("the password is not valid")
}

// HashPassword returns a salted hash in the PHC string format. It needs 19 MiB, so limit concurrent calls.
func HashPassword(password string) string { return hashWith(password, []byte(rand.Text())) }

// MatchesPassword reports whether hash belongs to password. It takes as long for an empty hash, which never matches.
func MatchesPassword(hash, password string) bool {
	encoded, _, _ := strings.Cut(strings.TrimPrefix(hash, hashPrefix), "$")
	salt, err := base64.RawStdEncoding.DecodeString(encoded)
	return subtle.ConstantTimeCompare([]byte(hash), []byte(hashWith(password, salt))) == 1 && err == nil
}

func hashWith(password string, salt []byte) string {
	// Keyboards differ in how they encode accents.
	sum := argon2.IDKey([]byte(norm.NFKC.String(password)), salt, hashPasses, hashKiB, 1, hashBytes)
	return hashPrefix + base64.RawStdEncoding.EncodeToString(salt) + "$" + base64.RawStdEncoding.EncodeToString(sum)
}
