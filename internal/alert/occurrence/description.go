package occurrence

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/shared/federation"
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

// addDescription adds the description of a further record, unless the alert shows it already.
func addDescription(a *federation.Alert, r federation.Record) {
	if r.Description == "" || r.Description == a.Description || !mayShow(a, r) {
		return
	}
	text := withoutMiddle(r.Description, maxFurtherDescription)
	shown := strings.Split(a.Description, federation.FurtherDescription)
	if shown[0] == r.Description || slices.Contains(shown, text) {
		return
	}
	similar, words := 0, wordsWithoutDigits(text)
	for _, other := range shown {
		if slices.Equal(words, wordsWithoutDigits(withoutMiddle(other, maxFurtherDescription))) {
			similar++
		}
	}
	room := federation.MaxDescription - utf8.RuneCountInString(a.Description) - len(federation.OmittedDescriptions)
	switch {
	case similar >= maxSimilarDescriptions || room < 0:
	case len(shown) < maxDescriptions && len(federation.FurtherDescription)+utf8.RuneCountInString(text) <= room:
		a.Description += federation.FurtherDescription + text
	default:
		a.Description += federation.OmittedDescriptions
	}
}

// mayShow reports whether the description of a record may be added to the alert. It must not bring back what a person
// has removed or erased, nor name an IOC that the alert lacks, which a gate would not mask.
func mayShow(a *federation.Alert, r federation.Record) bool {
	isFull := strings.HasSuffix(a.Description, federation.OmittedDescriptions)
	if r.Closed || a.Erased != "" || a.IsEdited("description") || isFull {
		return false
	}
	isRemoved := func(asset string) bool { return slices.Contains(a.Tracking.Removed, asset) }
	isMissing := func(i federation.IOC) bool { return !slices.Contains(a.IOCs, i) }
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
