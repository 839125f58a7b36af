package enrol

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// setByJoin ends the lines of nats-leaf.conf that the next join replaces.
const setByJoin = " # set by auroramesh join\n"

var (
	joinLine = regexp.MustCompile(`(?m)^.*` + setByJoin)
	// In remoteTLS and listenerTLS, the group is the first line of the block tls.
	remoteTLS   = regexp.MustCompile(`(?m)^[ \t]*remotes\b(?s:.*?)(^[ \t]*tls[ :]*\{[^}\n]*\n)`)
	listenerTLS = regexp.MustCompile(`(?m)^leafnodes\b(?s:.*?)(^[ \t]*tls[ :]*\{[^}\n]*\n)`)
	hasTLSFirst = regexp.MustCompile(`(?m)\A[^}]*^[ \t]*handshake_first\b`)
)

// setTransport makes the leafnode of the site connect as the given remote does: through the same proxy, and beginning
// with TLS or not.
func (d Dir) setTransport(remote *server.RemoteLeafOpts) error {
	var proxy, first string
	if p := remote.Proxy; p.URL != "" {
		proxy = fmt.Sprintf("      proxy { url: %s, username: %s, password: %s, timeout: %q }%s",
			confQuote(p.URL), confQuote(p.Username), confQuote(p.Password), p.Timeout, setByJoin)
	}
	if remote.TLSHandshakeFirst {
		first = "        handshake_first: true" + setByJoin
	}
	var at []int
	err := rewrite(d.File(nats.LeafFile), func(text string) string {
		text = joinLine.ReplaceAllString(text, "")
		if at = remoteTLS.FindStringSubmatchIndex(text); at == nil {
			return text
		}
		return text[:at[2]] + proxy + text[at[2]:at[3]] + first + text[at[3]:]
	})
	if err == nil && at == nil && proxy+first != "" {
		return fault.New(fault.Conflict, `%s has no line "tls {" in its remote: move the file away, and run this `+
			"command again", d.File(nats.LeafFile))
	}
	return err
}

// confQuote returns a string in the syntax of a NATS configuration, which has fewer escapes than Go.
func confQuote(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace(s) + `"`
}

// AcceptTLSFirst lets a hub whose files are from version 0.3.0 or older accept connections that begin with TLS. It
// returns the path of the file if it has changed it. Call [Apply] afterwards.
func AcceptTLSFirst(a *authority.Authority, hub string) (changed string, err error) {
	const setting = `handshake_first: "300ms"`
	dir := Dir(siteDir(a, federation.SiteID(hub)))
	path := dir.File(nats.HubFile)
	if _, relay := a.Relays()[hub]; relay {
		path = dir.File(nats.RelayFile)
	}
	var at []int
	err = rewrite(path, func(text string) string {
		if at = listenerTLS.FindStringIndex(text); len(at) == 0 || hasTLSFirst.MatchString(text[at[1]:]) {
			return text
		}
		changed = path
		return text[:at[1]] + "    " + setting + "\n" + text[at[1]:]
	})
	if err == nil && at == nil {
		err = fault.New(fault.Conflict, `%s has no line "tls {" in the block leafnodes, after which %s belongs`,
			path, setting)
	}
	return changed, err
}
