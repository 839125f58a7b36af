package match

import (
	"net/netip"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// form is the syntax of a value. It does not depend on the type, so that an asset and an IOC with the same text match.
type form int

const (
	formText form = iota
	formHost      // an address or a name, with or without a port
	formURL
	formMail
	formPath
)

// host is an address, or a name in ASCII and lower case.
type host struct {
	address netip.Addr
	name    string
}

// parts is a value without the differences that do not matter.
type parts struct {
	form form
	host
	// text is the whole value, the scheme, port and path of a URL, the part before an @, or the last element of a path.
	text string
	// query is the query of a URL, or the folder of a path.
	query string
}

// split divides a value into its parts. It runs for each value of each new alert, so common forms avoid regular
// expressions.
func split(value string) parts {
	v := strings.ToLower(value)
	if !isASCII(v) {
		v = strings.Map(withoutInvisible, v)
	}
	if h, ok := parseHost(v); ok {
		return parts{form: formHost, host: h}
	}
	if scheme, rest, ok := strings.Cut(v, "://"); ok && !strings.ContainsAny(scheme, `/\ `) {
		if p, ok := splitURL(scheme, rest); ok {
			return p
		}
	}
	if key, ok := registryKey(v); ok {
		return parts{text: fold(key)}
	}
	if first, _, ok := strings.Cut(v, "/"); ok && strings.ContainsAny(first, ".:") && len(first) > len("c:") {
		switch kind, text, _ := federation.ReadIndicator("", v); federation.IOCType(kind) { //nolint:exhaustive // else a path
		case federation.URL:
			if p, ok := splitURL("http", v); ok {
				return p
			}
		case federation.IP: // a network
			return parts{text: text}
		}
	}
	if path := strings.TrimRight(v, `/\`); strings.ContainsAny(path, `/\`) {
		at := strings.LastIndexAny(path, `/\`)
		return parts{form: formPath, text: fold(path[at+1:]), query: fold(strings.ReplaceAll(path[:at], `\`, "/"))}
	}
	if at := strings.LastIndexByte(v, '@'); at > 0 {
		if h, ok := parseHost(v[at+1:]); ok {
			return parts{form: formMail, host: h, text: fold(v[:at])}
		}
	}
	return parts{text: fold(v)}
}

// splitURL divides the part of a URL after its scheme. It treats http and https as equal, because lists omit or guess
// the scheme, and drops user, default port, fragment and a slash at the end.
func splitURL(scheme, rest string) (parts, bool) {
	rest, _, _ = strings.Cut(rest, "#")
	rest, query, _ := strings.Cut(rest, "?")
	authority, path, _ := strings.Cut(rest, "/")
	authority = authority[strings.LastIndexByte(authority, '@')+1:]
	h, ok := parseHost(strings.ToLower(unescape(authority))) // version 0.2.0 has stored international hosts with escapes
	_, port := cutPort(authority)
	switch {
	case scheme == "http" || scheme == "https":
		if scheme = ""; port == "80" || port == "443" {
			port = ""
		}
	case scheme == "ftp" && port == "21":
		port = ""
	}
	return parts{
		form: formURL, host: h, query: fold(strings.ToLower(unescape(query))),
		text: scheme + ":" + port + "/" + fold(strings.ToLower(unescape(strings.TrimRight(path, "/")))),
	}, ok
}

func unescape(text string) string {
	if plain, err := url.PathUnescape(text); err == nil && utf8.ValidString(plain) {
		return plain
	}
	return text
}

// cutPort returns a host without brackets, and its port or an empty string.
func cutPort(text string) (name, port string) {
	at := strings.LastIndexByte(text, ':')
	if at > 0 && (text[at-1] == ']' || strings.IndexByte(text, ':') == at) && len(text)-at <= len(":65535") &&
		strings.Trim(text[at+1:], "0123456789") == "" {
		text, port = text[:at], text[at+1:]
	}
	if inner, ok := strings.CutPrefix(text, "["); ok && strings.HasSuffix(inner, "]") {
		text = inner[:len(inner)-1]
	}
	return text, port
}

// maxName is the maximum length of a name in the DNS.
const maxName = 253

// parseHost reads an address or a name in lower case. A single label counts as a name.
func parseHost(text string) (host, bool) {
	name, port := cutPort(text)
	if name != "" && (name[0] <= '9' || strings.Contains(name, ":")) && !strings.Contains(name, "/") {
		if address, err := netip.ParseAddr(name); err == nil {
			return host{address: address.WithZone("").Unmap()}, true
		}
	}
	name = strings.TrimSuffix(strings.TrimPrefix(name, "*."), ".")
	if !isASCII(name) {
		if domain, ok := federation.ReadIOC(string(federation.Domain), name); ok {
			name = domain.Value
		} else {
			name = fold(name)
		}
	}
	if name == "" || len(name) > maxName || name[0] == '.' || port != "" && len(name) == 1 { // c:1 is no host
		return host{}, false
	}
	for i := range len(name) {
		if c := name[i]; (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '_' && c != '.' {
			return host{}, false
		}
	}
	return host{name: name}, true
}

// hives maps the long names of the registry's hives to their short ones.
var hives = map[string]string{
	"hkey_local_machine": "hklm", "hkey_current_user": "hkcu", "hkey_classes_root": "hkcr", "hkey_users": "hku",
	"hkey_current_config": "hkcc", "hklm": "hklm", "hkcu": "hkcu", "hkcr": "hkcr", "hku": "hku", "hkcc": "hkcc",
}

// registryKey returns a key of the Windows registry with the short name of its hive.
func registryKey(v string) (key string, ok bool) {
	hive, rest, hasRest := strings.Cut(v, `\`)
	if !hasRest || hives[hive] == "" {
		return "", false
	}
	return hives[hive] + `\` + strings.TrimRight(rest, `\`), true
}

// fold returns a text in lower case in the form in which Unicode compares it: straße becomes strasse.
func fold(lower string) string {
	if isASCII(lower) {
		return lower
	}
	return norm.NFC.String(cases.Fold().String(strings.Map(withoutInvisible, lower)))
}

func withoutInvisible(r rune) rune {
	if unicode.Is(unicode.Cf, r) {
		return -1
	}
	return r
}

func isASCII(text string) bool {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return false
		}
	}
	return true
}
