package identity

import (
	"crypto/hmac"
	"strconv"
	"strings"
	"time"
)

// OwnerPrefix starts every owner token.
const OwnerPrefix = "amo_"

// OwnerToken returns a proof that its sender could read the private key at the given time. Commands on the machine of
// a site send it instead of an API key.
func (i *Identity) OwnerToken(at time.Time) string {
	text := OwnerPrefix + strconv.FormatInt(at.UnixMicro(), 10)
	return text + "_" + i.MAC([]byte(text))
}

// OwnerTokenTime returns when an owner token was created. ok is false if it does not come from the present key.
func (i *Identity) OwnerTokenTime(token string) (at time.Time, ok bool) {
	digits, _, _ := strings.Cut(strings.TrimPrefix(token, OwnerPrefix), "_")
	micros, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		return time.Time{}, false
	}
	at = time.UnixMicro(micros)
	return at, hmac.Equal([]byte(token), []byte(i.OwnerToken(at)))
}
