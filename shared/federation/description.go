package federation

import (
	"slices"
	"strings"
)

// The texts that an alert with different records has in its description.
const (
	FurtherDescription  = "\n\nAnother record: "
	OmittedDescriptions = "\n\nFurther records have other descriptions: see their raw logs."
)

// firstDescription returns the description of an alert without those of its further records.
func firstDescription(all string) string {
	first, _, _ := strings.Cut(strings.TrimSuffix(all, OmittedDescriptions), FurtherDescription)
	return first
}

// PossibleProxy precedes an address in a description if that asset may only stand for other hosts. The mark is a text,
// so that the peers and a restored site know it too. An attacker who forges it only keeps an alert from being muted.
const PossibleProxy = "possible proxy "

// PossibleProxies returns the assets that the description marks with [PossibleProxy].
func (a Alert) PossibleProxies() (all []string) {
	for _, rest := range strings.Split(a.Description, PossibleProxy)[1:] {
		if end := strings.IndexAny(rest, ", \n"); end >= 0 {
			rest = rest[:end]
		}
		if slices.Contains(a.AffectedAssets, rest) {
			all = append(all, rest)
		}
	}
	return all
}
