package functiondb

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/ownfunction/release"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// ReleaseLines returns the decisions of this site about a function, for those of the sites that have any.
func (s Tables) ReleaseLines(ctx context.Context, own federation.SiteID, name string,
	sites []federation.SiteID) (map[federation.SiteID]release.Line, error) {
	lines, err := releaseLines(ctx, s.db.Reader, own, name, sites)
	return lines, sqldb.Failed("reading the releases of "+name, err)
}

func releaseLines(ctx context.Context, tx bun.IDB, own federation.SiteID, name string,
	sites []federation.SiteID) (map[federation.SiteID]release.Line, error) {
	lines := map[federation.SiteID]release.Line{}
	for _, site := range sites {
		entries, err := logdb.EntriesAbout(ctx, tx, federation.ReleaseLine{Publisher: own, Function: name,
			Site: site}.About())
		if err != nil {
			return nil, err
		}
		if line := federation.Releases(entries); len(line) > 0 {
			lines[site] = line
		}
	}
	return lines, nil
}

// ReleaseDecision returns the new decisions by site. lines has the earlier ones, and number is higher than theirs.
type ReleaseDecision func(lines map[federation.SiteID]release.Line,
	number int64) (map[federation.SiteID]federation.Release, error)

// PublishReleases adds decisions about a function to the site log, and returns them. They are restrictions, so that a
// restore does not undo them. The function decide gets the lines of the given sites, and a number above after.
func (s Tables) PublishReleases(ctx context.Context, own federation.SiteID, name string, sites []federation.SiteID,
	after int64, at time.Time, decide ReleaseDecision) (decided map[federation.SiteID]federation.Release, err error) {
	err = s.db.Write(ctx, "publishing a release of "+name, func(ctx context.Context, tx bun.Tx) error {
		var entries []federation.Entry
		if err := logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			lines, err := releaseLines(ctx, tx, own, name, sites)
			if err != nil {
				return err
			}
			for _, line := range lines {
				after = max(after, line.Current().Number)
			}
			if decided, err = decide(lines, max(after+1, at.UnixMilli())); err != nil {
				return err
			}
			for _, site := range slices.Sorted(maps.Keys(decided)) {
				line := federation.ReleaseLine{Publisher: own, Function: name, Site: site}
				e, err := appendRelease(ctx, tx, head, line, decided[site], at)
				if err != nil {
					return err
				}
				entries = append(entries, e)
			}
			return nil
		}); err != nil {
			return err
		}
		for _, e := range entries {
			if err := restrictiondb.Record(ctx, tx, restrictiondb.KeyPublished+e.About, e, at); err != nil {
				return err
			}
		}
		return nil
	})
	return decided, err
}

func appendRelease(ctx context.Context, tx bun.Tx, head *logdb.Head, line federation.ReleaseLine, r federation.Release,
	at time.Time) (federation.Entry, error) {
	body, err := federation.Marshal(r)
	if err != nil {
		return federation.Entry{}, err
	}
	e := federation.Entry{Kind: federation.EntryRelease, About: line.About(), TLP: federation.DefaultTLP, Body: body}
	if e, err = logdb.Append(ctx, tx, head, line.Publisher, e, at); err != nil {
		return e, err
	}
	if line.Site != line.Publisher {
		return e, deleteOldReleases(ctx, tx, line, r.Number, 0)
	}
	s, _, err := restrictiondb.Newest[release.Follower](ctx, tx, restrictiondb.KeyFollowed+line.Function)
	if err != nil {
		return e, err
	}
	return e, deleteOldReleases(ctx, tx, line, r.Number, s.Accepted.Number)
}

// deleteOldReleases deletes the entries before the decision with the number newest, so that retention deletes their
// files. It keeps those that a rollback needs, and the one with the number accepted.
func deleteOldReleases(ctx context.Context, tx bun.Tx, line federation.ReleaseLine, newest, accepted int64) error {
	entries, err := logdb.EntriesAbout(ctx, tx, line.About())
	if err != nil {
		return err
	}
	upToNewest := slices.DeleteFunc(federation.Releases(entries),
		func(r federation.Release) bool { return r.Number > newest })
	needed := append(release.Line(upToNewest).Needed(), accepted)
	for _, e := range entries {
		if r, ok := e.Release(); ok && r.Number < newest && !slices.Contains(needed, r.Number) {
			if err := logdb.Delete(ctx, tx, e.ID); err != nil {
				return err
			}
		}
	}
	return nil
}
