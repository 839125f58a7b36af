package ask

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

func itoa(n int) string { return strconv.Itoa(n) }

// validText reports whether s has at most limit characters and both databases accept it as text: UTF-8 without NUL.
func validText(s string, limit int) bool {
	return utf8.ValidString(s) && !strings.ContainsRune(s, 0) && utf8.RuneCountInString(s) <= limit
}

// lengthOf returns the end of an error that names the limit of a text. It is empty for an empty text.
func lengthOf(text string) string {
	if text == "" {
		return ""
	}
	return ", this has " + itoa(utf8.RuneCountInString(text))
}
