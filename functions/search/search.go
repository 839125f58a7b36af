// Package search finds the alerts of all sites that contain one value: an IOC, a technique or an asset.
//
// Each site searches the alerts that it raised itself and returns only what its gate for the asking site admits. So
// every alert is counted once, and the result of a site that cannot be asked says why.
package search

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// parallel is the number of peers that are asked at the same time.
	parallel = 16
	// peerTimeout limits the request to one peer.
	peerTimeout = 3 * time.Second
)

// New returns the search function for the site to which bus is connected. gate is the outbound gate for peers without a
// gate of their own. If reportNotShared is set, peers learn how many matching alerts this site does not share with
// them.
func New(gate federation.Gate, reportNotShared bool, st *store.Store, bus *function.Bus, log *slog.Logger,
	now func() time.Time) function.Function {
	s := search{gate, reportNotShared, tablesOf(st), bus, log, now, new(atomic.Bool)}
	triggers := []function.Trigger{
		function.Reply(ask.FindValue, s.find, function.Parallel(4)),
		function.Every(indexInterval, s.index, function.Named("index"), function.Routine(), function.Timeout(time.Minute),
			function.CancelOnStop()),
	}
	if !gate.Closed {
		triggers = append(triggers, function.Reply(ask.PeerSearch(ask.AnyPeer), s.answerPeer, function.Parallel(4)))
	}
	return function.Function{
		Name:        "search",
		Description: "Searches the alerts of all sites for an IOC, a technique or an asset.",
		Triggers:    triggers,
		Checks:      []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type search struct {
	gate            federation.Gate
	reportNotShared bool
	store           tables
	bus             *function.Bus
	log             *slog.Logger
	now             func() time.Time
	hasIndexed      *atomic.Bool // keys were added since the alerts were last searched for the indicators
}

// find searches this site, one peer or all sites.
func (s search) find(ctx context.Context, q ask.SearchQuery) (ask.SearchResult, error) {
	question, term, err := s.readQuestion(ctx, q)
	if err != nil {
		return ask.SearchResult{}, err
	}
	result := ask.SearchResult{SearchTerm: question.SearchTerm, Items: []federation.Found{}}
	peers, err := s.peers(ctx, q.Site)
	if err != nil {
		return result, err
	}
	own := s.bus.Site().ID
	if q.Site == "" || q.Site == ask.AllSites || q.Site == string(own) {
		matches, err := s.store.FindMatches(ctx, "", question, q.Since)
		if err != nil {
			return result, err
		}
		found := matches.Found(own)
		for i := range found.Newest {
			found.Newest[i].LocalID = found.Newest[i].ID
		}
		cases, err := s.store.FindCases(ctx, question.SearchTerm, q.Match == federation.MatchExact)
		if err != nil {
			return result, err
		}
		result.Items, result.Cases = append(result.Items, found), &cases
	}
	if len(peers) == 0 {
		return result, nil
	}
	err = s.checkMayLeave(ctx, term)
	isRestricted := q.Confirmed && fault.Is(err, fault.Conflict)
	if err != nil && !isRestricted {
		return result, err
	}
	if q.Principal.ID != "" {
		if err := s.record(ctx, q.Principal, q.From, "search of "+q.Site, term, isRestricted); err != nil {
			return result, err
		}
		q.Person = q.Principal.Person()
	}
	gates, err := s.store.Gates(ctx, own, federation.Outbound, s.gate)
	if err != nil {
		return result, err
	}
	found := make([]federation.Found, len(peers))
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for i, peer := range peers {
		group.Go(func() (err error) {
			found[i], err = s.ask(groupCtx, peer, gates.For(peer.ID), question, q, isRestricted)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return result, err
	}
	result.Items = append(result.Items, found...)
	return result, nil
}

// peers returns the peers to search.
func (s search) peers(ctx context.Context, site string) ([]federation.Site, error) {
	own := s.bus.Site().ID
	if site == "" || site == string(own) {
		return nil, nil
	}
	all, err := s.store.Sites(ctx, own)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(p federation.Site) bool {
		return p.ID == own || site != ask.AllSites && string(p.ID) != site
	})
	if len(all) == 0 && site != ask.AllSites {
		return nil, fault.New(fault.NotFound, "%s does not know the site %q", own, site)
	}
	return all, nil
}

// checkMayLeave returns a Conflict error if the value is an indicator that must not leave this site, or occurs here
// only in such alerts, or in such a case. A search of other sites would reveal it.
func (s search) checkMayLeave(ctx context.Context, term federation.SearchTerm) error {
	if err := s.checkIndicatorsAndCases(ctx, term); err != nil {
		return err
	}
	restricted, err := s.store.OnlyInRestrictedAlerts(ctx, []federation.SearchTerm{term})
	if err != nil || len(restricted) == 0 {
		return err
	}
	return fault.New(fault.Conflict,
		"%s occurs here only in alerts that must not leave this site, and a search tells it to the other sites: to search anyway, confirm it", term.Value)
}

// checkIndicatorsAndCases is [search.checkMayLeave] without the alerts.
func (s search) checkIndicatorsAndCases(ctx context.Context, term federation.SearchTerm) error {
	values := []string{term.Value}
	if host, ok := term.Host(); ok {
		values = append(values, host.Value)
	}
	watched, err := s.store.ActiveIndicators(ctx, values, s.now())
	if err != nil {
		return err
	}
	for _, i := range watched {
		if !federation.PeerAudience(s.gate).SeesLabel(i.TLP) {
			return fault.New(fault.Conflict,
				"%s is an indicator that must not leave this site, and a search tells it to the other sites: "+
					"to search anyway, confirm it", i.Value)
		}
	}
	inCases, err := s.store.InRestrictedCases(ctx, []federation.SearchTerm{term})
	if err != nil {
		return err
	}
	if len(inCases) > 0 {
		return fault.New(fault.Conflict, "%s is in a case that must not leave this site, and a search tells it to the "+
			"other sites: to search anyway, confirm it", term.Value)
	}
	return nil
}

// ask searches the alerts of one peer. If the peer does not answer, the result counts the alerts that it has shared
// before. The parameter gate is the gate for the peer. If it removes this type of IOC from alerts, the peer must not
// learn the value from a search either, unless the person has confirmed it.
func (s search) ask(ctx context.Context, peer federation.Site, gate federation.Gate, question match.Question,
	q ask.SearchQuery, isRestricted bool) (federation.Found, error) {
	isSkipped := slices.Contains(strings.Split(q.Skip, ","), string(peer.ID))
	if isSkipped || !federation.PeerAudience(gate).SeesType(question.Type) && !q.Confirmed {
		return s.countShared(ctx, peer.ID, federation.SearchNotSearched, question, q)
	}
	if gate.IsForOlderPeer() {
		return s.countShared(ctx, peer.ID, federation.SearchUnsupported, question, q)
	}
	peerCtx, cancel := context.WithTimeout(ctx, peerTimeout)
	found, err := function.Ask(peerCtx, s.bus, peer.ID, ask.PeerSearch(s.bus.Site().ID),
		ask.PeerSearchQuery{Value: question.Value, Match: q.Match, Since: q.Since, Person: q.Person,
			Restricted: isRestricted})
	cancel()
	if err == nil && found.State.Searched() {
		found.Site = peer.ID
		return found, s.addLocalIDs(ctx, &found)
	}
	state, isOnHold := found.State, found.OnHold
	if err != nil {
		s.log.DebugContext(ctx, "peer did not answer a search", "peer", peer.ID, "error", err)
		if state, err = function.NoAnswer(ctx, s.bus, peer.ID, err); err != nil {
			return federation.Found{}, err
		}
	}
	found, err = s.countShared(ctx, peer.ID, state, question, q)
	if found.OnHold = isOnHold; state == federation.SearchUnreachable {
		found.Since = peer.LastHeartbeatAt
	}
	return found, err
}

// countShared returns the result for a peer that has not searched. It counts the alerts that the peer has shared
// before.
func (s search) countShared(ctx context.Context, peer federation.SiteID, state federation.SearchState,
	question match.Question, q ask.SearchQuery) (federation.Found, error) {
	known, err := s.store.FindMatches(ctx, peer, question, q.Since)
	found := known.Found(peer)
	found.State, found.Match, found.Indexing = state, "", false
	return found, err
}

// addLocalIDs adds the IDs that the found alerts of a peer have at this site.
func (s search) addLocalIDs(ctx context.Context, found *federation.Found) error {
	ids := make([]string, len(found.Newest))
	for i, a := range found.Newest {
		ids[i] = a.ID
	}
	stored, err := s.store.AlertsByOrigin(ctx, found.Site, ids)
	if err != nil {
		return err
	}
	local := map[string]string{}
	for _, a := range stored {
		local[a.Origin.AlertID] = a.ID
	}
	for i, a := range found.Newest {
		found.Newest[i].LocalID = local[a.ID]
	}
	return nil
}

// answerPeer searches the alerts of this site for a peer. It first records in the audit log who searches for what.
func (s search) answerPeer(ctx context.Context, q ask.PeerSearchQuery) (federation.Found, error) {
	peer, own := subject.ReconcilePeer(function.SubjectOf(ctx)), s.bus.Site().ID
	question, err := match.Read(q.Value, q.Match == federation.MatchExact)
	if err != nil { // a rejection must not reveal whether this site has such an asset
		question = assetNamed(q.Value)
	}
	gates, err := s.store.Gates(ctx, own, federation.Outbound, s.gate)
	if err != nil {
		return federation.Found{}, err
	}
	if err := s.recordForPeer(ctx, peer, q, question.SearchTerm); err != nil {
		return federation.Found{}, err
	}
	return s.store.FindForPeer(ctx, own, gates.For(peer), s.reportNotShared, question, q.Since)
}
