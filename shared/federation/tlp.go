package federation

import (
	"slices"
	"strings"
)

// TLP is a label of the Traffic Light Protocol 2.0. It says who may see an alert.
type TLP string

// The labels, least restrictive first.
const (
	TLPClear       TLP = "clear"
	TLPGreen       TLP = "green"
	TLPAmber       TLP = "amber"
	TLPAmberStrict TLP = "amber+strict"
	TLPRed         TLP = "red"
)

// DefaultTLP is the label of alerts that were raised without one.
const DefaultTLP = TLPAmber

// TLPs returns every label, least restrictive first.
func TLPs() []TLP { return []TLP{TLPClear, TLPGreen, TLPAmber, TLPAmberStrict, TLPRed} }

// ShareableTLPs returns the labels with which alerts may leave their site, least restrictive first. Unknown labels, for
// example of a later protocol version, are not shareable.
func ShareableTLPs() []TLP { return []TLP{TLPClear, TLPGreen, TLPAmber} }

// TLPForm lists the labels for error messages.
const TLPForm = "clear, green, amber, amber+strict or red"

// sharedTLPForm lists the shareable labels for error messages.
const sharedTLPForm = "clear, green or amber"

// Valid reports whether t is one of the labels.
func (t TLP) Valid() bool { return slices.Contains(TLPs(), t) }

// Shareable reports whether an alert with the label may leave its site.
func (t TLP) Shareable() bool { return slices.Contains(ShareableTLPs(), t) }

// ParseTLP parses a label in upper or lower case, with or without the prefix "TLP:". It returns unknown labels
// unchanged, so that error messages can quote them.
func ParseTLP(s string) TLP {
	if t := TLP(strings.TrimPrefix(strings.ToLower(s), "tlp:")); t.Valid() {
		return t
	}
	return TLP(s)
}

// UnmarshalText implements encoding.TextUnmarshaler with [ParseTLP], so that each label is stored in one spelling.
func (t *TLP) UnmarshalText(text []byte) error {
	*t = ParseTLP(string(text))
	return nil
}

// Stricter reports whether t is more restrictive than u. Both must be valid.
func (t TLP) Stricter(u TLP) bool { return slices.Index(TLPs(), t) > slices.Index(TLPs(), u) }

// OrDefault returns t, or [DefaultTLP] if t is empty.
func (t TLP) OrDefault() TLP {
	if t == "" {
		return DefaultTLP
	}
	return t
}

// Mark returns the label as documents show it, for example "TLP:RED".
func (t TLP) Mark() string { return "TLP:" + strings.ToUpper(string(t.OrDefault())) }
