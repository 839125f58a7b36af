package intake

import (
	"context"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/workdb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// worsening returns how a locked alert is worse than what the author of a closure has seen, or an empty text. If seen
// is nil, the author counts as having seen the alert when it was raised, or when a person last worked on it.
func worsening(ctx context.Context, tx bun.IDB, own federation.SiteID, a federation.Alert,
	seen *federation.Seen) (string, error) {
	if seen != nil {
		return seen.Worsening(a), nil
	}
	roseAt := a.RoseAt()
	if roseAt.IsZero() {
		return "", nil
	}
	about := federation.AboutOf(own, a)
	entries, err := logdb.EntriesAbout(ctx, tx, about)
	if err != nil {
		return "", err
	}
	isLaterWork := func(e federation.Entry) bool {
		return e.Site == own && !e.IsByFunction() && !e.IsDecline() && !e.At.Before(roseAt)
	}
	if slices.ContainsFunc(entries, isLaterWork) {
		return "", nil
	}
	if isInCase, err := workdb.IsInCaseSince(ctx, tx, about, roseAt); err != nil || isInCase {
		return "", err
	}
	if a.LeastSeen().Worsening(a) == "" {
		return "", nil
	}
	return "the severity has risen to " + string(a.Severity) + ", and nobody here has worked on the alert since", nil
}

// worseError returns the error for the closure of an alert that has become worse in the given way.
func worseError(a federation.Alert, worsening string) error {
	return fault.New(fault.Conflict, "not closed, because %s: look at the alert, and confirm with --seen %[2]s, "+
		`or with "seen": {"severity": "%[2]s"} in the request`, worsening, a.Severity)
}
