// Package mute compares alerts with mute rules. A network in a rule matches as it does in a query.
//
// Up to version 0.5.0, a network in a rule is a text that matches no address. Such a rule must not begin to hide
// alerts, so only the rules with [federation.NewMuteRule.Networks] match addresses.
package mute

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// networkOf returns a network that a rule names, or an empty string.
func networkOf(n federation.NewMuteRule) string {
	for _, text := range []string{n.Asset, n.IOC} {
		if readNetwork(text) != nil {
			return text
		}
	}
	return ""
}

// New returns a rule that a person adds in the form in which the site stores it.
func New(n federation.NewMuteRule) federation.NewMuteRule {
	n = n.Canonical()
	n.Networks = networkOf(n) != ""
	return n
}

// NewInPolicy calls [New] for the rules of a new policy, except for those that the policy in force has with the same
// fields, reason and end. So a change of another rule does not widen them.
func NewInPolicy(rules, inForce []federation.NewMuteRule) {
	for i, n := range rules {
		if !slices.ContainsFunc(inForce, func(old federation.NewMuteRule) bool { return Equal(old, n) }) {
			rules[i] = New(n)
		}
	}
}

// Equal reports whether two rules are equal in all fields.
func Equal(a, b federation.NewMuteRule) bool {
	isSameEnd := a.Until.Equal(b.Until)
	a.Until = b.Until
	return isSameEnd && a == b
}

// NetworkRules returns [federation.PolicyBody.NetworkRules] for the rules of a policy.
func NetworkRules(rules []federation.NewMuteRule) (indexes []int) {
	for i, n := range rules {
		if n.Networks {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// SetNetworkRules applies the result of [NetworkRules] to the rules that were read from the file of the policy.
func SetNetworkRules(rules []federation.NewMuteRule, indexes []int) {
	for i := range rules {
		rules[i].Networks = slices.Contains(indexes, i)
	}
}

// networkForm matches a text that is meant as a network.
var networkForm = regexp.MustCompile(`^([0-9.]+|[0-9a-fA-F]*:[0-9a-fA-F:]+)/[0-9]+$`)

// Warning returns a warning if a stored rule names a network and does not match its addresses, or an empty string.
func Warning(r federation.MuteRule) string {
	for _, text := range []string{r.Asset, r.IOC} {
		if networkForm.MatchString(text) && readNetwork(text) == nil {
			return fmt.Sprintf("%s is no valid network, so its mute rule matches no address: use one such as 10.9.0.0/24", text)
		}
	}
	network := networkOf(r.NewMuteRule)
	if network == "" || r.Networks {
		return ""
	}
	step := "add it again"
	if r.Policy > 0 {
		step = "publish it with another reason or end"
	}
	return fmt.Sprintf("the mute rule for %s is from version 0.5.0 or older, and matches no address in this network: %s",
		network, step)
}
