package feed

import (
	"strings"
)

// noteSeparators can precede a note without a space. They can also be part of a URL or a path.
const noteSeparators = "|;,"

// findSeparator returns the character that precedes the notes in the lines of a text, or an empty string. The end of an
// address, a domain or a hash shows it. A list of URLs and paths has one only if nearly each line has it, and if it or
// the text after it cannot be part of a URL.
func findSeparator(lines []string) string {
	var all, fixed int
	followed, contained, spaced := map[string]int{}, map[string]int{}, map[string]bool{}
	for _, line := range lines {
		if line = strings.TrimSpace(line); line == "" || commentStart.MatchString(line) {
			continue
		}
		if all++; all > maxSeparatorLines {
			break
		}
		first, note, separator := line, "", ""
		if i := strings.IndexAny(line, noteSeparators); i > 0 && i+1 < len(line) && line[i+1] != ' ' {
			first, note, separator = line[:i], line[i+1:], line[i:i+1]
			contained[separator]++
			spaced[separator] = spaced[separator] || strings.Contains(note, " ") && !strings.Contains(first, " ")
		}
		if v, ok := readValue("", first); ok && v.hasFixedForm() && v.kind != urlKind {
			fixed++
			followed[separator]++
		}
	}
	for separator := range strings.SplitSeq(noteSeparators, "") {
		isForeign := separator == "|" // to URLs and paths
		isAfterValues := 2*followed[separator] > fixed || (isForeign && followed[separator] > 0)
		isInAllLines := fixed == 0 && contained[separator] > 1 && 10*contained[separator] >= 9*min(all, maxSeparatorLines)
		if isAfterValues || (isInAllLines && (isForeign || spaced[separator])) {
			return separator
		}
	}
	return ""
}

// maxSeparatorLines is the number of lines that [findSeparator] reads. A list can have all its URLs first.
const maxSeparatorLines = 5000

// withTabs returns a line with a tab in place of each separator that no space follows.
func withTabs(line, separator string) string {
	if separator == "" {
		return line
	}
	return strings.NewReplacer(separator+" ", separator+" ", separator, "\t").Replace(line)
}
