package problems

import (
	"fmt"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// OfPeers returns the problems in the last heartbeats of the peers. Of an offline peer, only the problem that has
// stopped its heartbeats is still known.
func OfPeers(sites []federation.Site) (all []Problem) {
	for _, s := range sites {
		kinds := slices.DeleteFunc(slices.Clone(s.Problems), func(k federation.ProblemKind) bool { return k == Hold })
		if s.Hold() != "" { // the heartbeat has it before the checks have run
			kinds = append(kinds, Hold)
		}
		for _, kind := range kinds {
			p := Problem{
				Site: s.ID, Kind: kind, Title: s.Name + " " + Phrase(kind), Detail: "Only that site has the details.",
				NextStep: "Ask its team to run auroramesh doctor.",
			}
			if k, name, _ := strings.Cut(string(kind), "_"); k == string(Function) || k == string(Failing) {
				p.Kind, p.Subject = federation.ProblemKind(k), name
				p.Title = s.Name + " " + Phrase(p.Kind) + ": " + name
			}
			if kind == Storm { // see [WithoutRepeatedStorms]
				p.Detail = "Its alerts have not reached this site, or are muted or handled here."
			}
			if !s.Local && !s.Revoked && !IsOfLink(p) && (s.Status != federation.Offline || kind == Database) {
				all = append(all, p)
			}
		}
	}
	return all
}

// OfFinding returns the problem for a finding. A lost site has one ID, whichever site reports it, and for each cause.
func OfFinding(f federation.MeshFinding) Problem {
	p := Problem{
		Site: f.Subject, Kind: Lost, Title: f.Title, Detail: f.Detail, NextStep: f.NextStep, Since: f.Since,
		Affected: len(f.Affected), Check: "peers",
	}
	switch k := f.Kind; {
	case k == federation.FindingLossy, k == federation.FindingClock, k == federation.FindingRevoked && !f.Alone:
		p.Kind, p.Subject = Link, string(k)
	case k == federation.FindingStalled, k == federation.FindingRejected, k == federation.FindingDuplicate:
		p.Kind = Delivery
	}
	return Identify("", p)
}

// OfFindings returns the problems for the findings, except those that a problem in all explains.
func OfFindings(t federation.Topology, all []Problem) (found []Problem) {
	_, isDeaf := Find(all, Problem{Site: t.SiteID, Kind: Function, Subject: "healthsink"})
	for _, f := range t.Findings {
		isLate := f.Kind == federation.FindingLate
		isSymptom := isLate && isDeaf || (isLate || f.Kind == federation.FindingStalled) && Has(At(f.Subject, all), Database)
		if !isSymptom && !Has(At(t.SiteID, all), Database) { // without it, the links keep their old state
			found = append(found, OfFinding(f))
		}
	}
	return found
}

// OfRejections returns a problem if peers report that they reject the signatures of this site.
func OfRejections(t federation.Topology) []Problem {
	var peers []federation.SiteID
	awaitsKey := map[federation.SiteID]bool{}
	for _, s := range t.Sites {
		awaitsKey[s.ID] = slices.Contains(s.Problems, Rebuilt)
	}
	for _, l := range t.Links {
		// A peer has no link to a rebuilt site until it has pinned the new key.
		isUnknown := l.PeerView == nil && awaitsKey[l.Peer(t.SiteID)]
		if v := l.PeerView; (isUnknown || v != nil && v.Cause == federation.AuthRefused) && l.Status != federation.Down {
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
		NextStep: "Run auroramesh doctor there, which names the command that pins a new key.",
	}}
}

// OfRebuilt returns a problem for each new key of a rebuilt peer that waits for an administrator.
func OfRebuilt(keys map[federation.SiteID]string, revoked []federation.SiteID) (all []Problem) {
	for site, key := range keys {
		if !slices.Contains(revoked, site) {
			all = append(all, Problem{
				Kind: Rebuilt, Subject: string(site), Title: string(site) + " was rebuilt, and has a new key",
				Detail: "This site accepts nothing from it until an administrator confirms the key.",
				NextStep: fmt.Sprintf("Ask its team whether auroramesh identity there prints this key. If so, run "+
					"auroramesh peer-key pin %s %s", site, key),
			})
		}
	}
	return all
}

// OfOlderPeers returns a problem for each connected peer that runs version 0.5.0 or older. A peer whose link is down
// may have been upgraded since its last heartbeat.
func OfOlderPeers(t federation.Topology) (all []Problem) {
	isOlder := map[federation.SiteID]bool{}
	for _, l := range t.Links {
		isOlder[l.Peer(t.SiteID)] = l.Probe.IsOfOlderPeer() && l.Status != federation.Down
	}
	for _, s := range t.Sites {
		if isOlder[s.ID] && !s.Revoked {
			all = append(all, Problem{
				Kind: OlderPeer, Subject: string(s.ID), Title: s.Name + " runs version 0.5.0 or older",
				Detail: fmt.Sprintf("This site stores the alerts of %s, but sends it only retractions, labels that forbid "+
					"sharing, and erasures. Alerts, notes, cases, indicators and policies wait.", s.ID),
				NextStep: fmt.Sprintf("Upgrade %s. It then gets the rest by itself.", s.ID),
			})
		}
	}
	return all
}

// OfPublisher returns a problem if the site that publishes the policy for this one is revoked.
func OfPublisher(publisher federation.SiteID, revoked []federation.SiteID) []Problem {
	if !slices.Contains(revoked, publisher) {
		return nil
	}
	return []Problem{{
		Kind: Publisher, Subject: string(publisher), Title: "This site " + Phrase(Publisher),
		Detail: fmt.Sprintf("%s is revoked. Its last policy stays in force, and nobody can change it.", publisher),
		NextStep: "Set FEDERATION_POLICY_PUBLISHER to another site at each site, and restart them. Then run " +
			"auroramesh policy publish at the new publisher.",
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
