package functiondb

import (
	"context"
	"net/http"
	"reflect"
	"time"
	"uuid"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/ownfunction/release"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// ReleaseProblem says why the newest decision of a publisher is not in effect.
type ReleaseProblem struct {
	Text string `json:"text"`
	// Blocks is set if the site starts no release, whichever it has accepted.
	Blocks bool `json:"blocks,omitempty"`
}

// Follower returns what this site knows about the releases of a function. This state is a restriction, so that a
// restore does not bring back a release.
func (s Tables) Follower(ctx context.Context, f federation.OwnFunction) (release.Follower, error) {
	state, err := follower(ctx, s.db.Reader, f)
	return state, sqldb.Failed("reading the release of "+f.Name, err)
}

func follower(ctx context.Context, tx bun.IDB, f federation.OwnFunction) (release.Follower, error) {
	state, _, err := restrictiondb.Newest[release.Follower](ctx, tx, restrictiondb.KeyFollowed+f.Name)
	return state.For(f), err
}

// ReceivedReleases returns the entries of a line for this site. isSettled is false while the log of the publisher has
// unread entries, which may replace them.
func (s Tables) ReceivedReleases(ctx context.Context,
	line federation.ReleaseLine) (entries []federation.Entry, isSettled bool, err error) {
	err = s.db.Read(ctx, "reading the releases of "+line.Function, func(ctx context.Context, tx bun.Tx) error {
		entries, err = logdb.EntriesAbout(ctx, tx, line.About())
		if isSettled = line.Publisher == line.Site; err == nil && !isSettled {
			isSettled, err = logdb.HasReadAll(ctx, tx, line.Publisher)
		}
		return err
	})
	return entries, isSettled, err
}

// ChangeFollower stores the result of change, which gets the present definition and state of a function. A switch to
// another release gets an audit record. The error is Conflict if the function takes no releases.
func (s Tables) ChangeFollower(ctx context.Context, own federation.SiteID, name string, at time.Time,
	change func(federation.OwnFunction, release.Follower) (release.Follower, error)) error {
	return s.db.Write(ctx, "changing the release of "+name, func(ctx context.Context, tx bun.Tx) error {
		if _, err := sqldb.AppendAudit(ctx, tx, nil); err != nil { // its lock is the first one of a transaction
			return err
		}
		row, err := lock(ctx, tx, name)
		if err != nil {
			return err
		}
		f := row.Definition.V
		if f.From == "" {
			return release.NoConsent(name)
		}
		before, err := follower(ctx, tx, f)
		if err != nil {
			return err
		}
		after, err := change(f, before)
		if err != nil || reflect.DeepEqual(after, before) {
			return err
		}
		line := federation.ReleaseLine{Publisher: f.From, Function: name, Site: own}
		if err := deleteOldReleases(ctx, tx, line, after.Newest.Number, after.Accepted.Number); err != nil {
			return err
		}
		if after.Accepted.Digest() != before.Accepted.Digest() {
			if _, err := sqldb.AppendAudit(ctx, tx, []access.Entry{switchRecord(f, before, after, at)}); err != nil {
				return err
			}
		}
		return restrictiondb.Record(ctx, tx, restrictiondb.KeyFollowed+name, after, at)
	})
}

func switchRecord(f federation.OwnFunction, before, after release.Follower, at time.Time) access.Entry {
	a := activity.SwitchRelease
	if !after.Accepted.HasFiles() {
		a = activity.StopRelease
	}
	return access.Entry{
		ID: uuid.NewV7().String(), At: at, Kind: access.KindPeer, Who: string(f.From),
		Name: "the publisher " + string(f.From),
		From: string(f.From), Action: "function release", Target: "/api/v1/functions/" + f.Name, Result: http.StatusOK,
		Activity: a.Of(f.Name).With("from", before.Accepted.Version()).With("to", after.Accepted.Version()),
	}
}

// SetReleaseProblem stores the problem of a function with its releases. The zero value ends it.
func (s Tables) SetReleaseProblem(ctx context.Context, name string, p ReleaseProblem) error {
	return s.db.Write(ctx, "storing a problem of "+name, func(ctx context.Context, tx bun.Tx) error {
		row, err := lock(ctx, tx, name)
		if err != nil {
			return err
		}
		row.Counts.V.ReleaseProblem = p
		return sqldb.Update(ctx, tx, &row)
	})
}

// release describes the releases of a function. It returns nil if the function takes none.
func (r functionRow) release(ctx context.Context, tx bun.IDB) (*federation.FollowedRelease, error) {
	if r.Definition.V.From == "" {
		return nil, nil
	}
	state, err := follower(ctx, tx, r.Definition.V)
	status, problem := state.Status(), r.Counts.V.ReleaseProblem
	if status.Problem = problem.Text; problem.Blocks {
		status.State = federation.ReleaseBlocked
	}
	return &status, err
}
