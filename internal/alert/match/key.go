package match

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"net/netip"
	"strings"
)

// Key returns the key under which the database finds a value. It is ASCII and never empty. Keys are stored, so a change
// of their format needs a migration that clears them.
//
//	a.bad.example               nexample.bad.a.
//	203.0.113.9                 4cb007109.
//	https://bad.example/a?b     nexample.bad. HASH(/a) HASH(b)
//	eve@bad.example             nexample.bad. @HASH(eve)
//	C:\Users\dropper.exe        fHASH(dropper.exe) HASH(c:/users)
//	any other text              tHASH(text)
func Key(value string) string { return split(value).key() }

func (p parts) key() string {
	switch p.form {
	case formHost:
		return p.host.key()
	case formURL:
		return p.host.key() + " " + digest(p.text) + " " + digest(p.query)
	case formMail:
		return p.host.key() + " @" + digest(p.text)
	case formPath:
		return fileKey(p.text) + digest(p.query)
	case formText:
	}
	return "t" + digest(p.text)
}

// maxLabel is the length above which a key contains the hash of a label. This keeps the keys of file hashes short.
const maxLabel = 20

func (h host) key() string {
	if h.address.IsValid() {
		return addressKey(h.address) + "."
	}
	key := append(make([]byte, 0, len(h.name)+2), 'n')
	for rest := h.name; ; {
		at := strings.LastIndexByte(rest, '.')
		label := rest[at+1:]
		if len(label) > maxLabel {
			label = "#" + digest(label)
		}
		key = append(append(key, label...), '.')
		if at < 0 {
			return string(key)
		}
		rest = rest[:at]
	}
}

func addressKey(a netip.Addr) string {
	if a.Is4() {
		return "4" + hex.EncodeToString(a.AsSlice())
	}
	return "6" + hex.EncodeToString(a.AsSlice())
}

func fileKey(name string) string { return "f" + digest(name) + " " }

// digest returns 96 bits of the hash of a text, or an empty string for an empty text.
func digest(text string) string {
	if text == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(text))
	return base64.RawURLEncoding.EncodeToString(sum[:12])
}

// Range contains the keys from From to To, both included.
type Range struct{ From, To string }

// highest is greater than every character in a key.
const highest = "~"

// Ranges returns the ranges that contain the keys of exactly the matching values, apart from those that
// [Question.NamePrefix] selects. The first range is the single key of the value itself. For an exact question, this key
// is necessary for a match, but not sufficient.
func (q Question) Ranges() []Range {
	key, prefixes := q.keys()
	ranges := []Range{{key, key}}
	for _, prefix := range prefixes {
		from := prefix
		if prefix == key {
			from += " " // the lowest character in a key
		}
		ranges = append(ranges, Range{from, prefix + highest})
	}
	if network := q.network(); network.IsValid() && !q.Exact {
		last := network.Addr().AsSlice()
		for bit := network.Bits(); bit < 8*len(last); bit++ {
			last[bit/8] |= 0x80 >> (bit % 8)
		}
		end, _ := netip.AddrFromSlice(last) // has the right length
		ranges = append(ranges, Range{addressKey(network.Addr()), addressKey(end) + highest})
	}
	return ranges
}

// keys returns the key of the value, and the beginnings of the keys of its other matches. These end in a dot or a
// space.
func (q Question) keys() (key string, prefixes []string) {
	v := split(q.Value)
	key = v.key()
	switch {
	case q.Exact || q.network().IsValid():
		return key, nil
	case v.form == formURL && v.query == "", v.form == formHost && (v.address.IsValid() || q.hasSubdomains(v)):
		prefixes = append(prefixes, key)
	case v.form == formHost:
		prefixes = append(prefixes, key+" ")
	}
	if name := q.fileName(v); name != "" {
		prefixes = append(prefixes, fileKey(name))
	}
	return key, prefixes
}
