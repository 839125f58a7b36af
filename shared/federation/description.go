package federation

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The texts that an alert with different records has in its description.
const (
	furtherDescription  = "\n\nAnother record: "
	omittedDescriptions = "\n\nFurther records have other descriptions: see their raw logs."
)

const (
	// maxDescriptions is the number of descriptions that an alert shows.
	maxDescriptions = 20
	// maxSimilarDescriptions is the number of those that may differ only in words with digits. Times and ports must not
	// use up the room for other findings.
	maxSimilarDescriptions = 3
	// maxFurtherDescription limits each description after the first, in characters.
	maxFurtherDescription = 700
)

// firstDescription returns the description of an alert without those of its further records.
func firstDescription(all string) string {
	first, _, _ := strings.Cut(strings.TrimSuffix(all, omittedDescriptions), furtherDescription)
	return first
}

// addDescription adds the description of a further record, unless the alert shows it already.
func (a *Alert) addDescription(r Record) {
	if r.Description == "" || r.Description == a.Description || !a.mayShow(r) {
		return
	}
	text := withoutMiddle(r.Description, maxFurtherDescription)
	shown := strings.Split(a.Description, furtherDescription)
	if shown[0] == r.Description || slices.Contains(shown, text) {
		return
	}
	similar, words := 0, wordsWithoutDigits(text)
	for _, other := range shown {
		if slices.Equal(words, wordsWithoutDigits(withoutMiddle(other, maxFurtherDescription))) {
			similar++
		}
	}
	room := MaxDescription - utf8.RuneCountInString(a.Description) - len(omittedDescriptions)
	switch {
	case similar >= maxSimilarDescriptions || room < 0:
	case len(shown) < maxDescriptions && len(furtherDescription)+utf8.RuneCountInString(text) <= room:
		a.Description += furtherDescription + text
	default:
		a.Description += omittedDescriptions
	}
}

// mayShow reports whether the description of a record may be added to the alert. It must not bring back what a person
// has removed or erased, nor name an IOC that the alert lacks, which a gate would not mask.
func (a *Alert) mayShow(r Record) bool {
	if r.Closed || a.Erased != "" || a.isEdited("description") || strings.HasSuffix(a.Description, omittedDescriptions) {
		return false
	}
	isRemoved := func(asset string) bool { return slices.Contains(a.Tracking.Removed, asset) }
	isMissing := func(i IOC) bool { return !slices.Contains(a.IOCs, i) }
	return !slices.ContainsFunc(r.AffectedAssets, isRemoved) && !slices.ContainsFunc(r.IOCs, isMissing)
}

// withoutMiddle shortens a text to limit characters. Its end stays, because the details of a record are there. It cuts
// only between words, because a gate masks only whole values.
func withoutMiddle(text string, limit int) string {
	const gap = " … "
	if utf8.RuneCountInString(text) <= limit {
		return text
	}
	all, half := []rune(text), (limit-len(gap))/2
	isInWord := func(c rune) bool { return !unicode.IsSpace(c) }
	start := strings.TrimRightFunc(string(all[:half]), isInWord)
	end := strings.TrimLeftFunc(string(all[len(all)-half:]), isInWord)
	return strings.TrimSpace(strings.TrimSpace(start) + gap + strings.TrimSpace(end))
}

func wordsWithoutDigits(text string) []string {
	hasDigit := func(word string) bool { return strings.ContainsAny(word, "0123456789") }
	return slices.DeleteFunc(strings.Fields(text), hasDigit)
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
