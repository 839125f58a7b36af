package httpfetch

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// minSecret is the length from which a secret is hidden. Shorter values would match ordinary text.
const minSecret = 5

// Hider returns a replacer that removes the credentials and secrets from a text, because a server can repeat them.
func (c Client) Hider() *strings.Replacer {
	secrets := slices.Clone(c.Secrets)
	if _, password, ok := (&http.Request{Header: c.Credentials}).BasicAuth(); ok {
		secrets = append(secrets, password)
	}
	for _, values := range c.Credentials {
		for _, v := range values {
			secrets = append(secrets, v, v[strings.LastIndex(v, " ")+1:])
		}
	}
	slices.SortFunc(secrets, func(a, b string) int { return len(b) - len(a) }) // one can be the start of another
	var pairs []string
	for _, secret := range secrets {
		if len(secret) >= minSecret {
			pairs = append(pairs, secret, "xxxxx", url.QueryEscape(secret), "xxxxx")
		}
	}
	return strings.NewReplacer(pairs...)
}

// maxQuoted is the number of bytes that [Client.Quote] reads.
const maxQuoted = 64 << 10

// Quote returns the start of a text of the server on one line, without secrets.
func (c Client) Quote(data []byte) string {
	const limit = 400
	text := c.Hider().Replace(string(data[:min(len(data), maxQuoted)]))
	if text = strings.Join(strings.Fields(text), " "); len(text) > limit {
		text = text[:limit] + "…"
	}
	return strings.ToValidUTF8(text, "")
}
