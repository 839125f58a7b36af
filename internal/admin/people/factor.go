package people

import (
	"crypto/rand"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/pquerna/otp/hotp"
)

// stepSeconds is the time between two codes of an authenticator app (RFC 6238).
const stepSeconds = 30

var factorForm = regexp.MustCompile(`^[A-Z2-7]{32}$`)

// NewFactor returns the secret of a second factor: 160 random bits in Base32.
func NewFactor() string { return (rand.Text() + rand.Text())[:32] }

// IsFactor reports whether a text has the form of [NewFactor].
func IsFactor(secret string) bool { return factorForm.MatchString(secret) }

// FactorURL returns the text of the QR code that adds a second factor to an authenticator app.
func FactorURL(site, name, secret string) string {
	issuer := url.PathEscape("auroramesh " + site)
	return "otpauth://totp/" + issuer + ":" + url.PathEscape(name) + "?secret=" + secret + "&issuer=" + issuer
}

// CodeStep returns the time step to which a code belongs. It accepts the steps before and after the present one too,
// because clocks differ. The caller must accept each step only once.
func CodeStep(secret, code string, at time.Time) (step int64, ok bool) {
	now := at.Unix() / stepSeconds
	for _, step := range []int64{now + 1, now, now - 1} {
		if IsFactor(secret) && hotp.Validate(strings.ReplaceAll(code, " ", ""), uint64(step), secret) {
			return step, true
		}
	}
	return 0, false
}

// Credentials are the secrets with which a person signs in.
type Credentials struct {
	PasswordHash string
	Factor       string // empty without a second factor
	Step         int64  // of the last code that was accepted
}
