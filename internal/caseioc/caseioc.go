// Package caseioc selects the IOCs of a case that describe the attacker, and not the affected organisation.
package caseioc

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Suggested returns the IOCs that people have added, and those of alerts that are neither assets of the case nor
// internal addresses. They become indicators unless a person chooses others.
func Suggested(values []federation.CaseValue) []federation.CaseValue {
	isAsset := map[string]bool{}
	for _, v := range values {
		if v.Type == federation.Asset {
			isAsset[strings.ToLower(v.Value)] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(values), func(v federation.CaseValue) bool {
		address, err := netip.ParseAddr(v.Value)
		isInternal := err == nil && (address.IsPrivate() || !address.IsGlobalUnicast())
		return v.Type == federation.Asset || v.EntryID == "" && (isInternal || isAsset[strings.ToLower(v.Value)])
	})
}
