package blocklist

import (
	"fmt"

	"github.com/auroramesh/auroramesh/internal/kit/reserved"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// NeedsConfirmation reports whether an indicator must stay out of block lists unless somebody confirms it, because each
// site would block its own hosts. A label that forbids sharing keeps a value out of them anyway.
func NeedsConfirmation(kind, value string, tlp federation.TLP) bool {
	return kind == string(federation.IP) && tlp.OrDefault().Shareable() && reserved.Overlaps(value)
}

// WatchOnlyNote returns a line about a number of values that lack their confirmation, which is a flag or a setting.
func WatchOnlyNote(count int, confirmation string) string {
	return fmt.Sprintf("watched, but not in block lists: private and reserved addresses (%s puts them there): %d",
		confirmation, count)
}
