// Package release decides which release of an own function a site runs, and what a publisher's commands mean.
// docs/adr/0062-releases-of-own-functions.md gives the reasons.
package release

import (
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// maxApproved is the number of approvals that a site remembers per function.
	maxApproved = 100
	// MaxRollbacks is the number of earlier releases that the sites keep.
	MaxRollbacks = 10
)

// Follower is what a site knows and has decided about the releases of one function.
type Follower struct {
	// Publisher and AddedAt identify the consent. The other fields apply to no other one.
	Publisher federation.SiteID `json:"publisher"`
	AddedAt   time.Time         `json:"added_at"`
	// Newest is the newest decision with a valid signature.
	Newest federation.Release `json:"newest,omitzero"`
	// IsComplete is set when the site has stored the files of Newest.
	IsComplete bool `json:"complete,omitempty"`
	// Accepted is the release that the runners get. It has no files if they must run nothing.
	Accepted federation.Release `json:"accepted,omitzero"`
	// Approved has the digests of the approved releases, the newest last.
	Approved []string `json:"approved,omitempty"`
}

// For returns the state for the present consent of a function.
func (s Follower) For(f federation.OwnFunction) Follower {
	if s.Publisher != f.From || !s.AddedAt.Equal(f.CreatedAt) {
		return Follower{Publisher: f.From, AddedAt: f.CreatedAt}
	}
	return s
}

// Receive returns the state after a decision has arrived, or its files. An older decision changes nothing. With auto,
// a release needs no approval.
func (s Follower) Receive(r federation.Release, isComplete, auto bool) Follower {
	if r.Number < s.Newest.Number {
		return s
	}
	s.IsComplete = isComplete || (s.IsComplete && r.Number == s.Newest.Number)
	s.Newest = r
	if s.Accepted.Number < r.Floor || !r.HasFiles() {
		s.Accepted = federation.Release{}
	}
	isApproved := slices.Contains(s.Approved, r.Digest())
	if r.HasFiles() && s.IsComplete && (isApproved || auto) {
		s.Accepted = r
		if !isApproved {
			s.Approved = slices.Concat(s.Approved[max(0, len(s.Approved)+1-maxApproved):], []string{r.Digest()})
		}
	}
	return s
}

// Approve returns the state after a person has approved the newest release. The digest can be shortened to its version.
func (s Follower) Approve(digest string) (Follower, error) {
	switch {
	case !s.Newest.HasFiles():
		return s, fault.New(fault.Conflict, "no release of %s waits for an approval", s.Publisher)
	case !strings.HasPrefix(s.Newest.Digest(), digest):
		return s, fault.New(fault.Conflict, "%s is not the newest release of %s: review and approve version %s",
			digest, s.Publisher, s.Newest.Version())
	case !s.IsComplete:
		return s, fault.New(fault.Conflict, "the files of version %s have not arrived yet", s.Newest.Version())
	}
	return s.Receive(s.Newest, true, true), nil
}

// Status describes the state. It is [federation.ReleaseRunning] if the runners get the newest release.
func (s Follower) Status() federation.FollowedRelease {
	r := federation.FollowedRelease{Number: s.Newest.Number, Digest: s.Newest.Digest(), Accepted: s.Accepted.Version()}
	switch {
	case s.Newest.Number == 0:
		r.State = federation.ReleaseNone
	case !s.Newest.HasFiles():
		r.State = federation.ReleaseWithdrawn
	case !s.IsComplete:
		r.State = federation.ReleaseIncomplete
	case s.Accepted.Number != s.Newest.Number:
		r.State = federation.ReleaseWaiting
	default:
		r.State = federation.ReleaseRunning
	}
	return r
}

// Line contains the decisions of a publisher about one function at one site, the newest first.
type Line []federation.Release

// Current returns the newest decision, or the zero value.
func (l Line) Current() federation.Release {
	if len(l) == 0 {
		return federation.Release{}
	}
	return l[0]
}

// Before returns the release to which a rollback of r returns, or the zero value.
func (l Line) Before(r federation.Release) federation.Release {
	for _, earlier := range l {
		if earlier.Number == r.Previous {
			return earlier
		}
	}
	return federation.Release{}
}

// Release returns the decision that releases the number, the files and the mode of r. unaccepted is the number of a
// release that the site has not accepted, or 0. No rollback returns to that one.
func (l Line) Release(r federation.Release, unaccepted int64) federation.Release {
	current := l.Current()
	r.Previous, r.Floor = current.Previous, current.Floor
	if current.HasFiles() && current.Number != unaccepted && r.Digest() != current.Digest() {
		r.Previous = current.Number
	}
	return r
}

// Rollback returns the decision that returns to the release before the current one. If there is none, it withdraws the
// function.
func (l Line) Rollback(number int64) federation.Release {
	r := l.Before(l.Current())
	r.Number, r.Floor = number, number
	return r
}

// Withdraw returns the decision that withdraws the function. No rollback returns to a release before it.
func (Line) Withdraw(number int64) federation.Release {
	return federation.Release{Number: number, Floor: number}
}

// Needed returns the numbers of the current decision, and of the releases to which rollbacks can return.
func (l Line) Needed() (numbers []int64) {
	for r := l.Current(); r.Number > 0 && len(numbers) <= MaxRollbacks; r = l.Before(r) {
		numbers = append(numbers, r.Number)
	}
	return numbers
}

// NoConsent returns the error for a function that takes no releases.
func NoConsent(name string) error {
	return fault.New(fault.Conflict, "the function %s takes no releases at this site: add it with --from SITE", name)
}

// CheckConsent returns an error if a site with this mode must run no release. A function could read all alerts from
// its API, whichever label it may see.
func CheckConsent(mode access.Mode) error {
	if mode.HasSignIn() {
		return nil
	}
	return fault.New(fault.Conflict, "with HTTP_AUTH=%s, a released program could read and change all data of this site: "+
		"set HTTP_AUTH=local or required", mode)
}

// CheckStart returns a Conflict error if a site must run no release. The error is Unavailable if it must start none,
// because it may have lost a withdrawal.
func CheckStart(mode access.Mode, holds []federation.Hold) error {
	if err := CheckConsent(mode); err != nil {
		return err
	}
	if slices.ContainsFunc(holds, func(h federation.Hold) bool { return h.Reason != federation.HoldPolicy }) {
		return fault.New(fault.Unavailable, "the site holds its alerts, and may have lost a withdrawal: a runner keeps "+
			"the version that it runs, but starts none")
	}
	return nil
}
