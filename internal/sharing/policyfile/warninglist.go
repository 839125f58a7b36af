package policyfile

import (
	"encoding/json"
	"regexp"
	"strings"
)

// warningList is the file list.json of a warning list of MISP.
type warningList struct {
	Type string   `json:"type"`
	List []string `json:"list"`
}

type pattern struct {
	*regexp.Regexp
	list string
}

func readWarningList(data []byte) (w warningList, ok bool) {
	err := json.Unmarshal(data, &w)
	return w, err == nil && w.List != nil
}

// delimited matches a regular expression in the notation of PHP.
var delimited = regexp.MustCompile(`^/(.*)/([a-zA-Z]*)$`)

// compile returns the pattern of an entry, or nil if the list has another type. It must match a whole value: that for a
// phone number would otherwise allow each hash with these digits.
func (w warningList) compile(text string) (re *regexp.Regexp, err error) {
	if w.Type == "regex" {
		re, err = regexp.Compile("(?i)^(?:" + delimited.ReplaceAllString(text, "$1") + ")$")
	}
	return re, err
}

// addWarningList adds the entries of a list. A substring counts as a host name, because an attacker can put any text
// into a name or a URL.
func (a *AllowLists) addWarningList(name string, w warningList) {
	for _, text := range w.List {
		value, hasDot := strings.CutPrefix(strings.TrimPrefix(strings.TrimSpace(text), "*"), ".")
		value = strings.TrimSuffix(value, ".")
		switch re, err := w.compile(text); {
		case err != nil || value == "": // [CheckNewAllowList] reports the error
		case re != nil:
			a.patterns = append(a.patterns, pattern{re, name})
		case !a.add(name, value) && strings.Contains(value, ".") && (hasDot || w.Type == "hostname" || w.Type == "substring"):
			a.domains[strings.ToLower(value)] = name
		}
	}
}

// findByWarningList returns the list with a parent of a domain, or with a pattern for a value.
func (a *AllowLists) findByWarningList(value string) (list string, ok bool) {
	for name := strings.ToLower(value); name != "" && !strings.ContainsAny(name, `/@\ `); {
		if _, name, _ = strings.Cut(name, "."); a.domains[name] != "" {
			return a.domains[name], true
		}
	}
	for _, p := range a.patterns {
		if p.MatchString(value) {
			return p.list, true
		}
	}
	return "", false
}
