package problems

import (
	"fmt"
	"slices"

	"github.com/auroramesh/auroramesh/internal/rules/entrytext"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// OfPeers returns the problems in the last heartbeats of the peers. Of an offline peer, only the problem that has
// stopped its heartbeats is still known.
func OfPeers(sites []federation.Site) (all []Problem) {
	for _, s := range sites {
		kinds := slices.DeleteFunc(slices.Clone(s.Problems), func(k federation.ProblemKind) bool { return k == Hold })
		if s.Hold() != "" { // version 0.4.0 sends only this
			kinds = append(kinds, Hold)
		}
		for _, kind := range kinds {
			if s.Local || s.Revoked || s.Status == federation.Offline && kind != Database {
				continue
			}
			all = append(all, Problem{
				Site: s.ID, Kind: kind, Title: s.Name + " " + Phrase(kind), Detail: "Only that site has the details.",
				NextStep: "Ask its team to run auroramesh doctor.",
			})
			if kind == Storm { // see [WithoutRepeatedStorms]
				all[len(all)-1].Detail = "Its alerts have not reached this site, or are muted or handled here."
			}
		}
	}
	Sort(all)
	return all
}

// OfRejections returns a problem if peers report that they reject the signatures of this site.
func OfRejections(t federation.Topology) []Problem {
	var peers []federation.SiteID
	for _, l := range t.Links {
		if v := l.PeerView; v != nil && v.Cause == federation.AuthRefused && l.Status != federation.Down {
			peers = append(peers, l.Peer(t.SiteID))
		}
	}
	if len(peers) == 0 {
		return nil
	}
	names := entrytext.Sites(peers, func(id federation.SiteID) string { return string(id) })
	return []Problem{{
		Kind: Rejected, Title: "This site is rejected by " + names,
		Detail:   "Its alerts do not arrive there. Its signing key is not the pinned one, or a permission is missing.",
		NextStep: "Run auroramesh doctor there, whose check keys names the command that pins a new key.",
	}}
}

// OfHubs returns a problem if this site cannot connect to the hub that it does not use. If the link to that hub has
// failed too, its finding names the cause.
func OfHubs(t federation.Topology, state federation.RosterState) (all []Problem) {
	for _, s := range t.Sites {
		role, isUnreached := federation.RolePrimary, s.Tier == federation.Primary && state.PrimaryUnreached
		if s.Standby {
			role, isUnreached = federation.RoleStandby, state.StandbyUnreached
		}
		if !isUnreached {
			continue
		}
		if l, _ := federation.FindLink(t.Links, federation.LinkID(t.SiteID, s.ID)); l.Status == federation.Healthy {
			all = append(all, Problem{
				Kind: SecondHub, Subject: string(s.ID), Title: fmt.Sprintf("This site cannot connect to %s, the %s", s.Name, role),
				Detail:   "If the other hub fails, this site works alone.",
				NextStep: "Check the firewalls on the way. The check hubs of auroramesh doctor names the address and the error.",
			})
		}
	}
	return all
}
