package feed

import (
	"regexp"
	"slices"
	"strings"
)

// Texts for values that their own row or line excludes.
const (
	allowedValues  = "values that the list allows or calls harmless (--keep-allowed imports them)"
	exceptedValues = "values that the list allows with a rule"
	deletedValues  = "values that the list marks as deleted, disabled or expired"
	contactValues  = "addresses of contacts"
)

var (
	allowedWord = regexp.MustCompile(`(?i)^(do.?not.?block|allow(ed)?|permit(ted)?|pass(thru)?|(allow|white|safe)[ _-]?list(ed)?|` +
		`benign|clean|safe|harmless|trusted|legitimate|known[ _-]good|false[ _-]?positive)$`)
	deletedWord = regexp.MustCompile(`(?i)^(deleted?|removed?|revoked|withdrawn|expired|disabled|inactive|delisted)$`)
	// verdictColumn matches the names of the columns that can have one of these words.
	verdictColumn = regexp.MustCompile(
		`^((ioc|indicator)_?)?(action|status|state|verdict|disposition|reputation|classification|policy|list(_?type)?)$`)
	// deletionColumn matches the names of the columns with the time at which a value was deleted.
	deletionColumn = regexp.MustCompile(`^(deleted|removed|revoked|withdrawn|expired|delisted)` + timeSuffix + `*$`)
	// exceptionRule matches an exception of a response policy zone, an ad blocker, Unbound or dnsmasq.
	exceptionRule = regexp.MustCompile(
		`(?i)\sCNAME\s+rpz-(passthru|tcp-only)\b|^@@|^local-zone:.*\s(\w*transparent|nodefault)$|^server=/.*/#$`)
	// roleAddress matches the mailboxes at which providers accept complaints.
	roleAddress = regexp.MustCompile(`(?i)^([\w.-]*abuse[\w.-]*|noc|hostmaster)@`)
)

var (
	// passedWord and stoppedWord match the actions that a firewall records.
	passedWord  = regexp.MustCompile(`(?i)^(allow(ed)?|permit(ted)?|pass(thru)?)$`)
	stoppedWord = regexp.MustCompile(`(?i)^(blocked|denied|dropped|rejected)$`)
	// trafficColumn matches the names of the columns with one end of a connection.
	trafficColumn = regexp.MustCompile(`^(src|dst|(src|dst|dest|source|destination)[_.-]?(ip|addr(ess)?|port))$`)
)

// logAction returns the column that records what a firewall has done, or -1 if the table is no log. A log has no
// column such as "indicator", and it names an end of a connection or has an action in the past tense.
func (t *table) logAction() int {
	action := t.column("action")
	if action < 0 || t.column(valueColumns...) >= 0 {
		return -1
	}
	if slices.ContainsFunc(t.names, trafficColumn.MatchString) ||
		slices.ContainsFunc(t.rows, func(r row) bool { return stoppedWord.MatchString(r.cell(action)) }) {
		return action
	}
	return -1
}

// exclusionOf returns why a word excludes its value, or an empty string.
func (s Source) exclusionOf(word string) string {
	switch {
	case allowedWord.MatchString(word) && !s.KeepAllowed:
		return allowedValues
	case deletedWord.MatchString(word):
		return deletedValues
	}
	return ""
}

// exclusionInLine returns why a line of a text excludes its value, or an empty string. The line must be a rule, or have
// only the verdict after its value.
func (s Source) exclusionInLine(line string) string {
	if exceptionRule.MatchString(line) {
		return exceptedValues
	}
	if end := strings.IndexAny(line, " \t,;"); end > 0 {
		if why := s.exclusionOf(strings.Trim(line[end:], " \t,;|()[]-")); why != "" && scanText(line).isFirst {
			return why
		}
	}
	return ""
}

// exclusion returns why a row excludes its values, or an empty string.
func (t *table) exclusion(s Source, r row) (why string) {
	for i := 0; i < len(r.cells) && why == ""; i++ {
		flag := strings.TrimPrefix(strings.TrimPrefix(t.name(i), "is"), "_")
		switch cell := strings.ToLower(r.cell(i)); {
		case slices.Contains([]string{"true", "yes", "1"}, cell):
			if !slices.Contains([]string{"harmless", "clean"}, flag) || cell != "1" { // VirusTotal counts engines in them
				why = s.exclusionOf(flag)
			}
		case slices.Contains([]string{"false", "no", "0"}, cell) && (flag == "active" || flag == "enabled"):
			why = deletedValues
		case deletionColumn.MatchString(t.name(i)):
			// Programs write the year 1 or 1970 for a time that is not set.
			if at, ok := parseEnd(r.cell(i), 0); ok && at.Year() > 1970 && !at.After(s.Now) {
				why = deletedValues
			}
		case i == t.action && passedWord.MatchString(cell): // an attack that got through
		case len(t.names) == 0 || verdictColumn.MatchString(t.name(i)):
			why = s.exclusionOf(cell)
		}
	}
	return why
}
