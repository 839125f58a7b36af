// Package match decides whether a question matches a value in an alert. Searches, queries, indicators and the networks
// of mute rules all use it.
//
// [Question.Matches] defines the rules, which docs/use/search.md lists. For the database, [Key] gives each stored value
// a key whose order makes the matches of a question a few ranges. [Set] finds the questions that match one value.
package match

import (
	"net/netip"
	"strings"

	"golang.org/x/net/publicsuffix"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Question is a value that somebody searches or watches for.
type Question struct {
	federation.SearchTerm
	// Exact is set if only equal values match. Upper and lower case are equal.
	Exact bool
}

// Search returns the question of a search.
func Search(term federation.SearchTerm, exact bool) Question { return Question{term, exact} }

// Read returns the question for a text that a person has typed. An exact question keeps a port and other parts that
// only [federation.ReadValue] removes, because an asset can have them.
func Read(text string, exact bool) (Question, error) {
	term, err := federation.ParseSearchTerm(text)
	if _, isIOC := federation.ReadIOC("", text); exact && !isIOC && term.Type != "" {
		term.Value = strings.TrimSpace(text)
	}
	return Search(term, exact), err
}

// Indicator returns the question of an indicator. A public suffix matches only itself, because the names below it
// belong to different owners.
func Indicator(kind, value string) Question {
	q := Question{SearchTerm: federation.IndicatorTerm(kind, value)}
	if kind != federation.Asset {
		q.Exact = q.isPublicSuffix()
		return q
	}
	// Version 0.2.0 has stored values such as *.bad.example as assets.
	term, err := federation.ParseSearchTerm(value)
	if read := Search(term, false); err == nil && term.Type != "" && !read.isPublicSuffix() {
		return read
	}
	q.Exact = Search(term, false).isPublicSuffix()
	return q
}

func (q Question) isPublicSuffix() bool {
	if q.Type != federation.Domain {
		return false
	}
	suffix, _ := publicsuffix.PublicSuffix(q.Value)
	return suffix == q.Value
}

// Matches reports whether the question matches a value of an alert. The parameter kind is a [federation.IOCType],
// [federation.Technique] or [federation.Asset].
func (q Question) Matches(kind, value string) bool {
	if q.Exact {
		return strings.ToLower(value) == strings.ToLower(q.Value) //nolint:staticcheck,gocritic // as the database compares
	}
	if prefix := q.NamePrefix(); prefix != "" && IsName(kind) && strings.HasPrefix(strings.ToLower(value), prefix) {
		return true
	}
	want, got := split(q.Value), split(value)
	switch {
	case want == got:
		return true
	case want.form == formURL:
		return want.query == "" && got.form == formURL && want.host == got.host && want.text == got.text
	case q.network().IsValid():
		return q.network().Contains(got.address)
	case got.form == formPath:
		return got.text == q.fileName(want)
	case want.form != formHost:
		return false
	}
	return want.host == got.host || q.hasSubdomains(want) && got.name != "" && strings.HasSuffix(got.name, "."+want.name)
}

// IsName reports whether a kind of value is also found by the part before a dot.
func IsName(kind string) bool { return kind == federation.Asset || kind == federation.Technique }

// maxNamePrefix is the number of characters of a value that the database has in its index of beginnings.
const maxNamePrefix = 128

// NamePrefix returns the beginning, in lower case, of the full names of a host or of the subtechniques of a technique.
// It is empty for other questions.
func (q Question) NamePrefix() string {
	if q.Exact || q.Type != "" || strings.Trim(q.Value, "0123456789.") == "" || len(q.Value) >= maxNamePrefix {
		return ""
	}
	return strings.ToLower(q.Value) + "."
}

// network returns the network for which the question asks, or an invalid one.
func (q Question) network() netip.Prefix {
	if q.Type != federation.IP {
		return netip.Prefix{}
	}
	network, _ := netip.ParsePrefix(q.Value) // fails for an address
	return network.Masked()
}

// fileName returns the name with which a matching path ends, or an empty string. A domain can be such a name, because
// zip, py and sh are top-level domains.
func (q Question) fileName(v parts) string {
	if v.address.IsValid() || v.form != formHost && v.form != formText {
		return ""
	}
	return fold(strings.ToLower(q.Value))
}

// hasSubdomains reports whether the names below the value match. They do not for a single label, or for a file name.
func (q Question) hasSubdomains(v parts) bool {
	return q.Type != federation.FilePath && strings.Contains(v.name, ".")
}

// IsWide reports whether the question covers so many values that its counts could be used to list them: a public
// suffix, or a network of more than a /24 or /64.
func (q Question) IsWide() bool {
	if q.Exact {
		return false
	}
	if network := q.network(); network.IsValid() {
		return network.Addr().Is4() && network.Bits() < 24 || network.Addr().Is6() && network.Bits() < 64
	}
	v := split(q.Value) // the type and a port do not matter
	suffix, _ := publicsuffix.PublicSuffix(v.name)
	return v.form == formHost && q.hasSubdomains(v) && suffix == v.name
}

// NeedsKeys reports whether a search can miss matches in alerts whose keys are not indexed yet. In these, it finds only
// equal values, full names of hosts and subtechniques.
func (q Question) NeedsKeys() bool {
	kind, _, _ := federation.ReadValue(string(q.Type), q.Value)
	switch federation.IOCType(kind) {
	case federation.MD5, federation.SHA1, federation.SHA256, federation.CVE, federation.Email, federation.Technique:
		return false
	default:
		return !q.Exact
	}
}
