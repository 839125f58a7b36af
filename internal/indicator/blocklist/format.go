package blocklist

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Header returns the lines before the values. The serial number of a zone is the given time in seconds since 1970.
func (l List) Header(at time.Time) string {
	if l.Format != RPZ {
		return ""
	}
	return fmt.Sprintf("$TTL 300\n@ SOA localhost. hostmaster.localhost. %d 3600 600 604800 300\n@ NS localhost.\n",
		at.Unix())
}

// Lines returns the lines for the values, sorted and without duplicates. It overwrites values.
//
// It omits values that the format cannot contain. They come from other sites too, and one such value could add lines
// to the list, or make a program reject all of it.
func (l List) Lines(values []string) []byte {
	if l.Format == NoScheme {
		for i, v := range values {
			values[i] = withoutScheme(v)
		}
	}
	slices.Sort(values)
	var text []byte
	for _, v := range slices.Compact(values) {
		if !l.canContain(v) {
			continue
		}
		switch l.Format {
		case Base64:
			text = append(base64.StdEncoding.AppendEncode(text, []byte(v)), '\n')
		case IPRep:
			// Suricata stores an address without a length in its table of hosts, and stops loading when that is full.
			network, _ := networkOf(string(federation.IP), v)
			text = append(network.AppendTo(text), ",1,127\n"...) // category 1, and the highest score
		case RPZ:
			text = append(text, v+" CNAME .\n"...)
			if !match.Indicator(l.Type, v).Exact { // the names below a public suffix have different owners
				text = append(text, "*."+v+" CNAME .\n"...)
			}
		default:
			text = append(append(text, v...), '\n')
		}
	}
	return text
}

// withoutScheme returns the host, the path and the query of a web address, or an empty string for another URL. A slash
// always ends the host, so that it matches no longer name.
func withoutScheme(address string) string {
	scheme, rest, _ := strings.Cut(address, "://")
	if scheme != "http" && scheme != "https" {
		return ""
	}
	rest, _, _ = strings.Cut(rest, "#")
	end := strings.IndexAny(rest+"/", "/?")
	return rest[strings.LastIndexByte(rest[:end], '@')+1:end] + "/" + strings.TrimPrefix(rest[end:], "/")
}

// maxZoneName is the maximum length of a domain in a zone. It leaves 50 of the 253 characters of a name for the name of
// the zone.
const maxZoneName = 200

func (l List) canContain(value string) bool {
	switch kind := l.IOCType(); {
	case kind == federation.IP:
		network, ok := networkOf(string(kind), value)
		return ok && network.Bits() > 0 && networkText(network) == value &&
			(l.Type != ipv4 || network.Addr().Is4()) && (l.Type != ipv6 || network.Addr().Is6())
	case l.Format == RPZ: // a last label such as rpz-ip would make the name a rule for addresses
		return isDomain(value) && len(value) <= maxZoneName &&
			!strings.HasPrefix(value[strings.LastIndexByte(value, '.')+1:], "rpz-")
	case l.Format == NoScheme: // PAN-OS reads * and ^ as wildcards, and a space as the start of a comment
		return value != "" && !strings.ContainsAny(value, "*^ ") && !strings.ContainsFunc(value, unicode.IsControl)
	case kind == federation.Domain:
		return isDomain(value)
	}
	return l.Format == Base64 || !strings.ContainsFunc(value, unicode.IsControl)
}

// isDomain reports whether a name has only labels that DNS software accepts without escapes.
func isDomain(name string) bool {
	const maxLabel = 63
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || len(label) > maxLabel || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return false
		}
	}
	return true
}
