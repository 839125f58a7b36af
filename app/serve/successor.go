package serve

import (
	"context"
	"errors"

	"github.com/auroramesh/auroramesh/app/fncreds"
)

// errNewPrimary says that the site must change its files for the next primary, and restart.
var errNewPrimary = errors.New("the confirmed site has become the primary")

// successorEvery is the number of checks with a connection after which a prepared site dials the next primary. The
// restart of that site usually ends the connection.
const successorEvery = 30

// checkSuccessor returns errNewPrimary if the site that an administrator has confirmed has taken over.
func (u *uplink) checkSuccessor(ctx context.Context) error {
	if u.up%successorEvery != 0 {
		return nil
	}
	next, err := u.dir.Successor()
	if next == nil {
		return err
	}
	isPromoted, err := u.dir.IsPromoted(ctx, *next)
	if isPromoted {
		return errNewPrimary
	}
	return err
}

// changeOver rewrites the files and the settings for the next primary, if that is due or was interrupted.
func (s *service) changeOver(isDue bool) error {
	own, err := s.Dir.Read()
	if err != nil {
		return err
	}
	next, err := s.Dir.Successor()
	if next == nil || !isDue && !s.Dir.HasBegunChangeOver(own, *next) {
		return err
	}
	return s.Dir.ChangeOver(own, *next, func() error {
		s.functions.Settings.Primary = string(next.Site)
		s.log.Warn("following the new primary", "primary", next.Site, "fingerprint", next.Fingerprint)
		notices, err := fncreds.Update(s.Dir, true)
		for _, notice := range notices {
			s.log.Warn("credentials of an own function need the new authority", "solution", notice)
		}
		if err != nil { // doctor reports it, and the site works without its own functions
			s.log.Error("failed to update the credentials of own functions", "error", err)
		}
		return nil
	})
}
