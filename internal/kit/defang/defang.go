// Package defang reads values that were made unclickable.
package defang

import "strings"

var refanger = strings.NewReplacer(
	"[.]", ".", "(.)", ".", "[dot]", ".", "{.}", ".", "[@]", "@", "[at]", "@", "[:]", ":", "[://]", "://",
)

// Undo reverts the notations that make an indicator unclickable, such as hxxp:// and [.].
func Undo(v string) string {
	v = refanger.Replace(v)
	for _, p := range [][2]string{{"hxxps://", "https://"}, {"hxxp://", "http://"}, {"fxp://", "ftp://"}} {
		if len(v) >= len(p[0]) && strings.EqualFold(v[:len(p[0])], p[0]) {
			return p[1] + v[len(p[0]):]
		}
	}
	return v
}
