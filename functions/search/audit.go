package search

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/alert/match"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// recordForPeer writes the audit record of the search of a peer. The peer does not learn whether the record has the
// value, because that would reveal a restricted alert.
func (s search) recordForPeer(ctx context.Context, peer federation.SiteID, q ask.PeerSearchQuery,
	term federation.SearchTerm) error {
	isRestricted, err := s.isRestricted(ctx, term)
	if err != nil {
		return err
	}
	return s.record(ctx, peerPrincipal(peer, q.Person), string(peer), "search", term, isRestricted || q.Restricted)
}

// isRestricted reports whether a value or its host is in an alert, case or indicator that must not leave this site.
func (s search) isRestricted(ctx context.Context, term federation.SearchTerm) (bool, error) {
	terms := []federation.SearchTerm{term}
	if host, ok := term.Host(); ok {
		terms = append(terms, host)
	}
	for _, t := range terms {
		m, err := s.store.FindMatches(ctx, "", match.Search(t, false), time.Time{})
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(m.Alerts, func(a federation.Alert) bool { return !a.TLP.OrDefault().Shareable() }) {
			return true, nil
		}
	}
	if err := s.checkIndicatorsAndCases(ctx, term); !fault.Is(err, fault.Conflict) {
		return false, err
	}
	return true, nil
}

// peerPrincipal returns the principal for the audit record of a search that a person at a peer started.
func peerPrincipal(peer federation.SiteID, p access.Person) access.Principal {
	name := p.Name
	switch {
	case name == "":
		name = "somebody at " + string(peer)
	case !p.Verified:
		name += " (not verified)"
	}
	return access.Principal{Kind: access.KindPeer, ID: string(peer), Name: name}
}

// record writes the audit record of a search that tells the value to another site.
func (s search) record(ctx context.Context, by access.Principal, from, action string, term federation.SearchTerm,
	isRestricted bool) error {
	if isRestricted {
		term.Value = activity.NotRecorded
	}
	id := uuid.NewV7()
	_, err := s.store.AppendAudit(ctx, []access.Entry{{
		ID: id.String(), At: s.now(), Kind: by.Kind, Who: by.ID, Name: by.Name, From: cmp.Or(from, by.ID),
		Action: action, Target: term.Value, Result: http.StatusOK, RequestID: function.RequestID(ctx),
		Activity: activity.SearchAlerts,
	}})
	return err
}
