// Package shortid abbreviates the IDs of alerts and cases by their end, because a UUID can begin with a time.
package shortid

import (
	"regexp"
)

// Of returns the last 8 characters of an ID.
func Of(id string) string { return id[max(len(id)-8, 0):] }

var end = regexp.MustCompile(`^[0-9a-fA-F-]{6,36}$`)

// IsEnd reports whether a text can be the last 6 or more characters of an ID.
func IsEnd(text string) bool { return end.MatchString(text) }
