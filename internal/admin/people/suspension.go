package people

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// SuspendedSince returns the start of the newest hold that suspends older credentials, or the zero time. The other
// holds also begin if only JetStream fails, which must not lock anybody out.
func SuspendedSince(holds []federation.Hold) (since time.Time) {
	for _, h := range holds {
		if (h.Reason == federation.HoldLost || h.Reason == federation.HoldRestored) && h.Since.After(since) {
			since = h.Since
		}
	}
	return since
}

// HoldEffect returns what a site has done since a hold began, such as "has sent no alerts".
func HoldEffect(r federation.HoldReason) string {
	if r == federation.HoldRestored {
		return "has suspended people and API keys"
	}
	return "has sent no alerts"
}

// HoldNotice explains to an administrator what the holds mean for people and API keys. It can be empty.
func HoldNotice(holds []federation.Hold) string {
	switch {
	case !SuspendedSince(holds).IsZero():
		return "Older passwords, links, sessions and API keys are suspended, except for keys that only raise alerts. " +
			"Repeat the removals, resets, lower roles and revocations since the backup, then run " +
			"`auroramesh sharing resume` on the machine of the site. To let somebody in before that, run " +
			"`auroramesh people reset NAME` or `auroramesh api-key create` there."
	case federation.HoldUnconfirmed.In(holds) || federation.HoldUnchecked.In(holds):
		return "The people and API keys of this site work, but are not confirmed. If the database was restored, " +
			"repeat the removals, resets, lower roles and revocations since the backup."
	}
	return ""
}
