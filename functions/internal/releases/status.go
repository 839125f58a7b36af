package releases

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/fn"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/internal/ownfunction/release"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// peerTimeout limits the wait for the answers of the sites.
	peerTimeout = 3 * time.Second
	// maxVersions limits the versions that a peer can name.
	maxVersions = 10
)

// status returns the state of a function at the sites to which this site has released it, and at this site.
func (r releases) status(ctx context.Context, n ask.FunctionName) (ask.ReleaseOverview, error) {
	sites, err := r.sites(ctx)
	if err != nil {
		return ask.ReleaseOverview{}, err
	}
	lines, err := r.store.ReleaseLines(ctx, r.own, n.Name, slices.Collect(maps.Keys(sites)))
	if err != nil {
		return ask.ReleaseOverview{}, err
	}
	all := ask.ReleaseOverview{Site: r.own, Sites: r.askAll(ctx, n.Name, slices.Sorted(maps.Keys(lines)), sites)}
	for i := range all.Sites {
		compare(&all.Sites[i], lines[all.Sites[i].Site])
	}
	f, _, err := r.follower(ctx, n.Name)
	if unlessRemoved(err) != nil {
		return all, err
	}
	if isListed := f.From == r.own && len(lines[r.own]) > 0; f.From != "" && !isListed {
		own, err := r.ownStatus(ctx, n.Name, f.From)
		if err != nil {
			return all, err
		}
		all.Sites = append(all.Sites, own)
	}
	if len(all.Sites) == 0 {
		return all, fault.New(fault.NotFound, "%s has not released a function %s, and takes no releases of it", r.own, n.Name)
	}
	return all, nil
}

// compare completes the answer of a site with the decisions of this one.
func compare(s *ask.SiteRelease, line release.Line) {
	s.Released = line.Current().Version()
	isFollowing := s.State != federation.ReleaseNoConsent && s.State != federation.ReleaseUnreachable
	if isFollowing && s.Number < line.Current().Number {
		s.State = federation.ReleaseSending
	}
}

// askAll returns what sites say about a function of this publisher.
func (r releases) askAll(ctx context.Context, name string, ids []federation.SiteID,
	sites map[federation.SiteID]federation.Site) []ask.SiteRelease {
	ctx, cancel := context.WithTimeout(access.WithChangeRecord(ctx, nil), peerTimeout)
	defer cancel()
	all := make([]ask.SiteRelease, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() {
			s, err := r.askSite(ctx, name, sites[id])
			if err != nil {
				r.log.DebugContext(ctx, "site did not return the state of a release", "peer", id, "error", err)
				s = ask.SiteRelease{State: federation.ReleaseUnreachable}
			}
			s.Site, s.Publisher = id, r.own
			all[i] = s
		})
	}
	asking.Wait()
	return all
}

func (r releases) askSite(ctx context.Context, name string, site federation.Site) (ask.SiteRelease, error) {
	if site.Local {
		return r.ownStatus(ctx, name, r.own)
	}
	if site.Status == federation.Offline {
		return ask.SiteRelease{State: federation.ReleaseUnreachable}, nil
	}
	s, err := function.Ask(ctx, r.bus, site.ID, ask.PeerRelease(r.own), ask.FunctionName{Name: name})
	isValid := slices.Contains(federation.ReleaseStates(), s.State) && len(s.Running) <= maxVersions &&
		(s.Accepted == "" || fn.CheckVersion(s.Accepted) == nil) &&
		!slices.ContainsFunc(s.Running, func(version string) bool { return fn.CheckVersion(version) != nil })
	if err == nil && !isValid {
		err = fault.New(fault.Invalid, "the answer is not valid")
	}
	s.Problem, s.Replaced = "", ""
	return s, err
}

// answerPublisher returns the version and the state of a function, if the peer is its publisher.
func (r releases) answerPublisher(ctx context.Context, n ask.FunctionName) (ask.SiteRelease, error) {
	s, err := r.ownStatus(ctx, n.Name, subject.ReconcilePeer(function.SubjectOf(ctx)))
	s.Problem = ""
	return s, err
}

// ownStatus returns the state of a function at this site, as far as it concerns the given publisher.
func (r releases) ownStatus(ctx context.Context, name string, publisher federation.SiteID) (ask.SiteRelease, error) {
	s := ask.SiteRelease{Site: r.own, Publisher: publisher, State: federation.ReleaseNoConsent}
	if f, _, err := r.follower(ctx, name); err != nil || f.From != publisher {
		return s, unlessRemoved(err)
	}
	all, err := function.Ask(ctx, r.bus, r.own, ask.OwnFunctions, ask.FunctionsRequest{Name: name})
	for _, f := range all.Items {
		if f.Name == name && f.Release != nil {
			s.State, s.Number, s.Problem = f.Release.State, f.Release.Number, f.Release.Problem
			s.Released, s.Accepted = f.Release.Version(), f.Release.Accepted
			versions := f.VersionList()
			s.Running, s.IsFailing = versions[:min(len(versions), maxVersions)], f.State == federation.FunctionFailing
		}
	}
	return s, err
}

// sites returns this site and its peers that are not revoked, by ID.
func (r releases) sites(ctx context.Context) (map[federation.SiteID]federation.Site, error) {
	all, err := r.store.Sites(ctx, r.own)
	byID := map[federation.SiteID]federation.Site{r.own: {ID: r.own, Local: true}}
	for _, s := range all {
		if !s.Revoked {
			byID[s.ID] = s
		}
	}
	return byID, err
}

func join(sites []federation.SiteID) string { return strings.Join(textutil.Strings(sites), ", ") }
