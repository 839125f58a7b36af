// Package flagvalue parses and checks the values of flags that several commands have, such as --since and --limit.
package flagvalue

import (
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/period"
)

// maxAge is the longest period that a flag accepts.
const maxAge = 36500 * 24 * time.Hour

// ParseAge parses the value of the flag --since, such as 90m, 12h or 30d. An empty text is 0.
func ParseAge(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, ok := period.Parse(text, maxAge)
	if !ok {
		return 0, badfield.Error("the flags are not valid", "since", text, "an age such as 90m, 12h or 30d")
	}
	return d, nil
}

// ParseUntil parses the value of the flag --until: a day, which is included, a time in RFC 3339, or a period from now
// on. The result is nil for an empty text.
func ParseUntil(text string, now time.Time) (*time.Time, error) {
	if text == "" {
		return nil, nil
	}
	if end, ok := period.ParseEnd(text); ok {
		return &end, nil
	}
	d, ok := period.Parse(text, maxAge)
	if !ok {
		return nil, badfield.Error("the flags are not valid",
			"until", text, "a day such as 2027-01-23, or a period such as 12h or 30d")
	}
	return new(now.Add(d).UTC().Truncate(time.Second)), nil
}
