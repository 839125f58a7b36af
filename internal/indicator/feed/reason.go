package feed

import (
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// After maxReasons bytes of different reasons, a list keeps only shortReason characters of each further one. To refuse
// it would cost its values.
const maxReasons, shortReason = 12 << 20, 60

// keepReason returns a text as the reason of a value.
func (l *List) keepReason(s Source, where, text string) string {
	const maxRecent = 1000
	u, reason := s.usage, shorten(text)
	if earlier, ok := u.reasons[reason]; ok {
		return earlier
	}
	if u.reasonBytes += len(reason); u.reasonBytes > maxReasons {
		if short := textutil.Shorten(reason, shortReason); short != reason {
			l.omit(where, "the ends of long reasons, because the list has too many")
			return strings.Clone(short)
		}
	}
	if u.reasons == nil || len(u.reasons) == maxRecent {
		u.reasons = map[string]string{}
	}
	u.reasons[reason] = reason
	return reason
}

// shorten returns a reason of the permitted length.
func shorten(reason string) string {
	return strings.Clone(textutil.Shorten(strings.ReplaceAll(reason, "\x00", ""), federation.MaxIndicatorReason))
}
