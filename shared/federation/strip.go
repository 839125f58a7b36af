package federation

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// withoutIOCs returns an alert without the IOCs that a gate strips. Their values are also masked in its texts.
func (g Gate) withoutIOCs(a Alert) Alert {
	var values []string
	for _, i := range a.IOCs {
		if slices.Contains(g.StripIOCs, i.Type) {
			values = append(values, spellings(i.Value)...)
		}
	}
	a.IOCs = g.Strip(a.IOCs)
	if len(values) == 0 {
		return a
	}
	slices.SortFunc(values, func(x, y string) int { return len(y) - len(x) }) // one can begin with another
	for n, v := range values {
		values[n] = regexp.QuoteMeta(v)
	}
	pattern := regexp.MustCompile("(?i)" + strings.Join(values, "|"))
	mask := func(text string) string {
		// The mask is never longer than the value, so that the text stays within its limit.
		return pattern.ReplaceAllStringFunc(text, func(v string) string { return "***"[:min(3, utf8.RuneCountInString(v))] })
	}
	a.Title, a.Description, a.RawLog = mask(a.Title), mask(a.Description), mask(a.RawLog)
	a.AffectedAssets = slices.Clone(a.AffectedAssets)
	for n, asset := range a.AffectedAssets {
		a.AffectedAssets[n] = mask(asset)
	}
	return a
}

// spellings returns a value as it is, as JSON escapes it, and defanged.
func spellings(value string) []string {
	value = strings.ToValidUTF8(value, "")
	escaped := strings.ReplaceAll(value, `\`, `\\`)
	return sorted([]string{value, escaped, strings.ReplaceAll(escaped, "/", `\/`), strings.ReplaceAll(value, ".", "[.]")})
}
