package releases

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/ownfunction/release"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxLostTime limits how far the number that a site reports can be ahead of the clock. One wrong number could otherwise
// use up all numbers.
const maxLostTime = 50 * 365 * 24 * time.Hour

type (
	lines     = map[federation.SiteID]release.Line
	decisions = map[federation.SiteID]federation.Release
)

// situation is what a decision depends on.
type situation struct {
	to     []federation.SiteID // the sites of the target, or all sites if this names none
	lines  lines               // of these sites
	number int64               // of the new decision
	// unaccepted has the number of the release that waits at a site, if this site has said so.
	unaccepted map[federation.SiteID]int64
}

// release releases uploaded files.
func (r releases) release(ctx context.Context, n ask.NewRelease) (ask.ReleaseOverview, error) {
	missing, err := r.missingFiles(ctx, n.Files)
	if err != nil {
		return ask.ReleaseOverview{}, err
	}
	if len(missing) > 0 {
		return ask.ReleaseOverview{}, badfield.Error("the release is not valid", "files", missing[0].Path,
			"the SHA-256 and the size of a file that was uploaded to this site")
	}
	return r.publish(ctx, n.ReleaseTarget, true, func(in situation) (decisions, error) {
		to := in.to
		if len(n.To) == 0 {
			to = withRelease(in.lines, to)
		}
		if len(to) == 0 {
			return nil, fault.New(fault.Invalid, "no site has a release of %s: name the sites with --to, or use --to all",
				n.Name)
		}
		next := federation.Release{Number: in.number, Files: n.Files, Keep: lastRelease(in.lines, in.to).Keep}
		if n.Keep != nil {
			next.Keep = *n.Keep
		}
		decided := decisions{}
		for _, site := range to {
			decided[site] = in.lines[site].Release(next, in.unaccepted[site])
		}
		return decided, nil
	})
}

// rollBack returns sites to the release before their current one. A site that had none before loses the function.
func (r releases) rollBack(ctx context.Context, t ask.ReleaseTarget) (ask.ReleaseOverview, error) {
	return r.publish(ctx, t, false, func(in situation) (decisions, error) {
		to := withRelease(in.lines, in.to)
		if len(to) == 0 {
			return nil, noRelease(t)
		}
		if len(t.To) == 0 {
			to = withLastVersion(in.lines, to)
		}
		decided, hasEarlier := decisions{}, false
		for _, site := range to {
			decided[site] = in.lines[site].Rollback(in.number)
			hasEarlier = hasEarlier || decided[site].HasFiles()
		}
		if !hasEarlier {
			return nil, fault.New(fault.Conflict, "%s has no earlier release at %s: release another version, or withdraw it",
				t.Name, join(to))
		}
		return decided, nil
	})
}

// withdraw stops a function at sites.
func (r releases) withdraw(ctx context.Context, t ask.ReleaseTarget) (ask.ReleaseOverview, error) {
	return r.publish(ctx, t, false, func(in situation) (decisions, error) {
		decided := decisions{}
		for _, site := range in.to {
			// A site that is named may run a release that this one has lost.
			if len(in.lines[site]) > 0 || len(t.To) > 0 {
				decided[site] = in.lines[site].Withdraw(in.number)
			}
		}
		if len(decided) == 0 {
			return nil, noRelease(t)
		}
		return decided, nil
	})
}

func noRelease(t ask.ReleaseTarget) error {
	if len(t.To) > 0 {
		return fault.New(fault.NotFound, "this site has no release of %s at %s", t.Name, join(t.To))
	}
	return fault.New(fault.NotFound, "this site has no release of %s at any site: run the command at its publisher",
		t.Name)
}

// withRelease returns those of the sites whose current decision is a release.
func withRelease(all lines, sites []federation.SiteID) []federation.SiteID {
	return slices.DeleteFunc(slices.Clone(sites), func(s federation.SiteID) bool { return !all[s].Current().HasFiles() })
}

// lastRelease returns the release that was published last, of those that the sites have now, or the zero value.
func lastRelease(all lines, sites []federation.SiteID) (last federation.Release) {
	for _, s := range withRelease(all, sites) {
		if current := all[s].Current(); current.Number > last.Number {
			last = current
		}
	}
	return last
}

// withLastVersion returns those of the sites that have the version which was published last.
func withLastVersion(all lines, sites []federation.SiteID) []federation.SiteID {
	last := lastRelease(all, sites)
	return slices.DeleteFunc(slices.Clone(sites), func(s federation.SiteID) bool {
		return all[s].Current().Digest() != last.Digest()
	})
}

// publish stores the decisions that decide returns. With mustFollow, it is an error if a site is too old for releases.
func (r releases) publish(ctx context.Context, t ask.ReleaseTarget, mustFollow bool,
	decide func(situation) (decisions, error)) (ask.ReleaseOverview, error) {
	sites, err := r.sites(ctx)
	if err != nil {
		return ask.ReleaseOverview{}, err
	}
	to, err := resolve(t.To, sites)
	if err != nil {
		return ask.ReleaseOverview{}, err
	}
	after, unaccepted, err := r.reports(ctx, t, to, sites)
	if err != nil {
		return ask.ReleaseOverview{}, err
	}
	var before lines
	decided, err := r.store.PublishReleases(ctx, r.own, t.Name, to, after, r.now(),
		func(all lines, number int64) (decisions, error) {
			before = all
			decided, err := decide(situation{to: to, lines: all, number: number, unaccepted: unaccepted})
			if err == nil && mustFollow {
				err = checkVersions(decided, sites)
			}
			for _, site := range slices.Sorted(maps.Keys(decided)) {
				if version := decided[site].Version(); err == nil && version != "" {
					access.ChangeRecordOf(ctx).AddDetail(activity.Function, "version", version)
					break
				}
			}
			access.ChangeRecordOf(ctx).AddDetail(activity.Function, "to", join(slices.Sorted(maps.Keys(decided))))
			return decided, err
		})
	if err != nil {
		return ask.ReleaseOverview{}, err
	}
	r.bus.WakeSoon(ask.Policy, ask.ReleaseTrigger)
	if err := r.bus.Wake(ask.SiteLog); err != nil { // it also runs on a schedule
		r.log.WarnContext(ctx, "failed to wake a function", "function", ask.SiteLog, "error", err)
	}
	result := ask.ReleaseOverview{Site: r.own}
	for _, site := range slices.Sorted(maps.Keys(decided)) {
		result.Sites = append(result.Sites, ask.SiteRelease{
			Site: site, Publisher: r.own, State: federation.ReleaseSending, Released: decided[site].Version(),
			Replaced: before[site].Current().Version(),
		})
	}
	return result, nil
}

// resolve returns the sites that a request names, or all sites if it names none.
func resolve(named []federation.SiteID, sites map[federation.SiteID]federation.Site) ([]federation.SiteID, error) {
	all := slices.Sorted(maps.Keys(sites))
	for _, id := range named {
		if id != ask.EverySite && !slices.Contains(all, id) {
			return nil, badfield.Error("the sites are not valid", "to", string(id), "all, or one of "+join(all))
		}
	}
	if len(named) == 0 || slices.Contains(named, ask.EverySite) {
		return all, nil
	}
	return slices.Compact(slices.Sorted(slices.Values(named))), nil
}

// reports returns the highest number of a decision that the sites have got, and the releases that wait there. The sites
// can have decisions that this one has lost, from a time when its clock was ahead.
func (r releases) reports(ctx context.Context, t ask.ReleaseTarget, to []federation.SiteID,
	sites map[federation.SiteID]federation.Site) (highest int64, unaccepted map[federation.SiteID]int64, _ error) {
	if len(t.To) == 0 {
		all, err := r.store.ReleaseLines(ctx, r.own, t.Name, to)
		if err != nil {
			return 0, nil, err
		}
		to = slices.Collect(maps.Keys(all))
	}
	unaccepted = map[federation.SiteID]int64{}
	for _, s := range r.askAll(ctx, t.Name, to, sites) {
		if s.State == federation.ReleaseWaiting || s.State == federation.ReleaseIncomplete {
			unaccepted[s.Site] = s.Number
		}
		if s.Number < r.now().Add(maxLostTime).UnixMilli() {
			highest = max(highest, s.Number)
		}
	}
	return highest, unaccepted, nil
}

// checkVersions returns an error if one of the sites is too old for releases.
func checkVersions(decided decisions, sites map[federation.SiteID]federation.Site) error {
	var older []federation.SiteID
	for _, id := range slices.Sorted(maps.Keys(decided)) {
		if s := sites[id]; !s.Local && (s.Sharing == nil || s.Sharing.PeersMayClose == "") {
			older = append(older, id)
		}
	}
	if len(older) == 0 {
		return nil
	}
	return fault.New(fault.Conflict, "version 0.6.0 and older ones take no releases: upgrade %s, or name only the other "+
		"sites", join(older))
}
