package runner

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
)

// minHidden is the length from which a value is hidden. A shorter one, such as 1 or yes, is part of too many texts.
const minHidden = 6

// Secrets are variables whose values must not appear in errors and logs. The zero value has none.
type Secrets struct {
	variables []string // NAME=VALUE
	values    []string // as they are and as in a URL, the longest first
}

// ReadSecrets reads a file with lines such as TOKEN=value. If the path is empty, there are no secrets.
func ReadSecrets(path string) (s Secrets, _ error) {
	if path == "" {
		return s, nil
	}
	text, err := enrol.ReadSettings(path)
	if err != nil {
		return s, fmt.Errorf("reading the secrets: %w", err)
	}
	all, err := sitedir.Merge(string(text), nil)
	if err != nil {
		return s, fmt.Errorf("invalid secrets in %s: %w", path, err)
	}
	for name, value := range all {
		s.variables = append(s.variables, name+"="+value)
		if len(value) >= minHidden {
			inQuery := url.QueryEscape(value)
			inPath := strings.NewReplacer("%2F", "/", "+", "%20").Replace(inQuery) // as quote of Python writes it
			s.values = append(s.values, value, inQuery, inPath)
		}
	}
	slices.SortFunc(s.values, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	return s, nil
}

// hide replaces each secret in a text by as many asterisks as it has bytes, so that all positions stay the same.
func (s Secrets) hide(text string) string {
	for _, value := range s.values {
		text = strings.ReplaceAll(text, value, strings.Repeat("*", len(value)))
	}
	return text
}

// longest returns the length of the longest hidden value in bytes.
func (s Secrets) longest() int {
	if len(s.values) == 0 {
		return 0
	}
	return len(s.values[0])
}
