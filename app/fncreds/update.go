package fncreds

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
)

// Update writes the certificate authority of the site to the credentials that lack it, and returns sentences for the
// operator. If isNew is set, the authority has just changed, so they also name the files that were moved away.
func Update(dir enrol.Dir, isNew bool) (notices []string, err error) {
	err = dir.ChangeLocal(func(l *nats.Local) (failed error) {
		for _, name := range slices.Sorted(maps.Keys(l.Functions)) {
			more, err := Paths(dir, name).update(isNew)
			if err != nil {
				failed = errors.Join(failed, fmt.Errorf("updating the own function %s: %w. Correct this, and repeat its "+
					"`auroramesh functions add`", name, err))
			}
			notices = append(notices, more...)
		}
		return failed
	})
	return notices, err
}

// update is [Update] for one function.
func (f Files) update(isNew bool) (notices []string, err error) {
	c, isOutdated, err := f.withPresentCA()
	switch {
	case err != nil:
		return nil, err
	case c == nil && isNew:
		return []string{fmt.Sprintf("%s was moved, so it lacks the new authority. Put it back, and repeat "+
			"`auroramesh functions add` for this function.", f.Credentials)}, nil
	case !isOutdated:
		return nil, nil
	}
	if err := c.write(f.Credentials); err != nil {
		return nil, err
	}
	return []string{fmt.Sprintf("Updated the authority in %s. Replace each copy of this file and of %s.",
		f.Credentials, f.CA)}, nil
}

// IsOutdated reports whether the credentials exist, and lack the certificate authority of the site.
func (f Files) IsOutdated() (bool, error) {
	_, isOutdated, err := f.withPresentCA()
	return isOutdated, err
}

// withPresentCA returns the credentials with the certificate authority of the site, and whether their file lacks it. It
// returns nil if the file is missing.
func (f Files) withPresentCA() (c *credentials, isOutdated bool, err error) {
	if c, err = read(f.Credentials); c == nil {
		return nil, false, err
	}
	ca, err := os.ReadFile(f.CA)
	if err != nil {
		return nil, false, fmt.Errorf("reading the certificate authority: %w", err)
	}
	isOutdated = !strings.Contains(c.CA, strings.TrimSpace(string(ca)))
	c.CA = string(ca)
	return c, isOutdated, nil
}
