package match

import (
	"net/netip"
	"slices"
	"strings"
)

// Set finds those of many questions that match a value. Its cost per value does not depend on their number. The zero
// value is an empty set.
type Set struct {
	// ids contains the IDs of the questions. A letter before each text says how it is compared.
	ids      map[string][]string
	networks map[netip.Prefix][]string
	bits     []int // the distinct lengths of the networks
}

// The ways in which a [Set] compares a text.
const (
	equalValue = "v"
	namePrefix = "b"
	equalKey   = "k"
	keyPrefix  = "p"
)

// Add adds a question under an ID. Adding it again changes nothing.
func (s *Set) Add(id string, q Question) {
	if s.ids == nil {
		s.ids, s.networks = map[string][]string{}, map[netip.Prefix][]string{}
	}
	add := func(text string) { s.ids[text] = with(s.ids[text], id) }
	if q.Exact {
		add(equalValue + strings.ToLower(q.Value))
		return
	}
	key, prefixes := q.keys()
	if !slices.Contains(prefixes, key) {
		add(equalKey + key)
	}
	for _, prefix := range prefixes {
		add(keyPrefix + prefix)
	}
	if prefix := q.NamePrefix(); prefix != "" {
		add(namePrefix + prefix)
	}
	if network := q.network(); network.IsValid() {
		s.networks[network], s.bits = with(s.networks[network], id), with(s.bits, network.Bits())
	}
}

func with[T comparable](all []T, one T) []T {
	if slices.Contains(all, one) {
		return all
	}
	return append(all, one)
}

// Find returns the sorted IDs of the questions that match a value of the given kind.
func (s *Set) Find(kind, value string) (ids []string) {
	v, lower := split(value), strings.ToLower(value)
	ids = append(ids, s.ids[equalValue+lower]...)
	key := v.key()
	ids = append(ids, s.ids[equalKey+key]...)
	ids = s.appendPrefixes(ids, keyPrefix+key)
	if IsName(kind) {
		ids = s.appendPrefixes(ids, namePrefix+lower)
	}
	for _, bits := range s.bits {
		if network, err := v.address.Prefix(bits); err == nil && network.IsValid() {
			ids = append(ids, s.networks[network]...)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// appendPrefixes appends the IDs of each beginning of text that ends in a dot or a space.
func (s *Set) appendPrefixes(ids []string, text string) []string {
	for i := range len(text) {
		if text[i] == '.' || text[i] == ' ' {
			ids = append(ids, s.ids[text[:i+1]]...)
		}
	}
	return ids
}
