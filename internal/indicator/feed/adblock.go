package feed

import (
	"cmp"
	"regexp"
	"strings"
)

var (
	// adBlockRule matches a line that only the list of an ad blocker has.
	adBlockRule = regexp.MustCompile(`(?m)^((@@)?\|\|[^|\s]+[\^$]|\[Adblock|\S+\^\$[a-z]+\r?$)`)
	// plainRule matches a rule for one host or one URL, and its options.
	plainRule = regexp.MustCompile(
		`^(?:\|\|(?:\*\.)?|\|(https?://))([^/^|*$]*[^/^|*$.])(/[^^|*]*?)?[\^|]{0,2}(?:\$([^$/^]*))?$`)
	// narrowingOption matches the options with which a rule applies only to some pages or clients, or does not block.
	narrowingOption = regexp.MustCompile(`(^|,)(badfilter|domain|from|denyallow|client|ctag|csp|removeparam|replace)\b`)
	// wholeHost matches the options with which a rule blocks each kind of request, and not only scripts or images.
	wholeHost = regexp.MustCompile(
		`(^|,)(all|doc|document)(,|$)|^((important|third-party|3p|match-case|network|dnsrewrite=[^,]*)(,|$))*$`)
)

// isFilterRule reports whether a line in the list of an ad blocker is more than a plain value.
func isFilterRule(line string) bool {
	return strings.ContainsAny(strings.TrimPrefix(line, "*."), "|^$*") || strings.IndexAny(line, "/.-_&?") == 0
}

// urlStartForm matches the scheme, which may be missing, and the host of a URL with a path.
var urlStartForm = regexp.MustCompile(`^(h[tx]{2}ps?://)?\w[^\s/|^$*]*[./][^\s/|^$*]*/`)

// ruleOptions matches the options at the end of a rule.
var ruleOptions = regexp.MustCompile(`\$(~?(all|doc|document|script|image|important|third-party|3p|popup|badfilter|` +
	`xmlhttprequest|subdocument|match-case|(domain|from|client)=[^,]*),?)+$`)

// isPlainURL reports whether a line that has the signs of a rule is a URL nevertheless. In a list that consists mostly
// of rules, it needs a scheme.
func isPlainURL(line string, isMostlyFilter bool) bool {
	start := urlStartForm.FindStringSubmatch(line)
	isRule := strings.Contains(line, "^") || strings.HasSuffix(line, "|") || ruleOptions.MatchString(line)
	return start != nil && !isRule && (start[1] != "" || !isMostlyFilter)
}

// addFilterRule adds the host or the URL that the rule of an ad blocker blocks.
func (l *List) addFilterRule(s Source, e entry, line string) {
	switch m := plainRule.FindStringSubmatch(line); {
	case len(m) == 0 || narrowingOption.MatchString(m[4]) || m[3] == "" && !wholeHost.MatchString(m[4]):
		l.reject(e.where, line, "a rule of an ad blocker with a pattern or a condition")
	case m[3] == "":
		l.addCell(s, e, domainKind, m[2])
	default:
		l.addCell(s, e, urlKind, cmp.Or(m[1], "http://")+m[2]+m[3])
	}
}
