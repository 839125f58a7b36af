package timeline

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// peerOwnerTimeout limits the wait for the site of a person, so that work can also be assigned during an outage.
	peerOwnerTimeout = 2 * time.Second
	// maxListedNames is the number of names that the problem with an unknown name suggests.
	maxListedNames = 15
)

// checkOwner decides whether a person can act: they exist, are no viewer, and their site gets the work.
func (t timeline) checkOwner(ctx context.Context, q admin.OwnerQuestion) (admin.OwnerAnswer, error) {
	q.Name = strings.TrimSpace(q.Name)
	answer := admin.OwnerAnswer{Name: q.Name}
	if q.Name == "" || q.Name == q.Sender.Person().Name {
		return answer, nil
	}
	var c people.Colleagues // without sign-in, everybody can act
	if !q.Sender.IsKeyless() {
		var err error
		if c, err = t.store.Colleagues(ctx, t.now()); err != nil {
			return answer, err
		}
	}
	name, site := assignment.Split(q.Name)
	if spelling(slices.Concat(c.Names, c.Viewers, c.Keys), q.Name) != "" { // a name can contain @
		name, site = q.Name, ""
	}
	if site != "" && site != t.bus.Site().ID {
		return t.checkAtPeer(ctx, q, assignment.Person{Name: name, Site: site})
	}
	able, kind := ableName(c, name)
	if answer.OwnerKind = kind; kind.IsKey {
		answer.Doubt = keyDoubt(able)
	}
	switch {
	case able != "" && site != "":
		answer.Name = people.AtSite(able, string(site))
	case able != "":
		answer.Name = able
	case spelling(c.Viewers, name) != "":
		answer.Problem = fmt.Sprintf("the viewer %s can only read: choose another person, or ask an administrator to give "+
			"them the role analyst", name)
	default:
		answer.Problem = fmt.Sprintf("there is no person %.100q at this site: use NAME@SITE for a person of another site", name)
		if len(c.Names) > 0 && q.Sender.May(access.AlertsRead) {
			answer.Problem += ", or a name such as " + strings.Join(c.Names[:min(len(c.Names), maxListedNames)], ", ")
		}
	}
	return answer, nil
}

// spelling returns a name as a list has it, or an empty text.
func spelling(names []string, name string) string {
	if i := slices.IndexFunc(names, func(n string) bool { return access.FoldName(n) == access.FoldName(name) }); i >= 0 {
		return names[i]
	}
	return ""
}

// ableName returns the spelling of a name if this person of the site can act, and otherwise an empty text.
func ableName(c people.Colleagues, name string) (string, admin.OwnerKind) {
	switch person, key := spelling(c.Names, name), spelling(c.Keys, name); {
	case person != "":
		return person, admin.OwnerKind{IsKnown: true}
	case spelling(c.Viewers, name) != "", key == "" && c.HasAccounts:
		return "", admin.OwnerKind{}
	case key != "": // somebody may work with it
		return key, admin.OwnerKind{IsKnown: true, IsKey: true}
	}
	return name, admin.OwnerKind{}
}

func keyDoubt(name string) string { return "the owner " + name + " is an API key, not a person" }

// checkAtPeer is [timeline.checkOwner] for a person of another site.
func (t timeline) checkAtPeer(ctx context.Context, q admin.OwnerQuestion,
	p assignment.Person) (admin.OwnerAnswer, error) {
	own, answer := t.bus.Site().ID, admin.OwnerAnswer{Name: p.String(), Alerts: map[string]string{}}
	links, err := t.links(ctx)
	if err != nil {
		return answer, err
	}
	if answer.Problem, err = t.siteProblem(ctx, q, p.Site, slices.Sorted(maps.Keys(links))); err != nil ||
		answer.Problem != "" {
		return answer, err
	}
	var alerts []federation.Alert
	question := admin.PeerOwnerQuestion{Name: p.Name} // without the alerts of which the peer must not learn
	for _, id := range q.AlertIDs {
		a, err := t.store.Alert(ctx, id)
		if fault.Is(err, fault.NotFound) { // the assignment reports it
			continue
		}
		if err != nil {
			return answer, err
		}
		if answer.Alerts[id] = t.alertProblem(ctx, a, p.Site); answer.Alerts[id] == "" {
			alerts, question.Alerts = append(alerts, a), append(question.Alerts, federation.AboutOf(own, a))
		}
	}
	reply, ok := t.askOwner(ctx, p.Site, links[p.Site], question)
	switch {
	case !ok:
		answer.Doubt = fmt.Sprintf("the site %s is unreachable or runs an older version, so it has not confirmed that %s "+
			"can work there", p.Site, p.Name)
	case access.FoldName(reply.Name) != access.FoldName(p.Name):
		answer.Problem = fmt.Sprintf("the site %s has no analyst or administrator %.100q: ask it for the right name",
			p.Site, p.Name)
	default:
		answer.Name, answer.OwnerKind = people.AtSite(reply.Name, string(p.Site)), reply.OwnerKind
		if reply.IsKey {
			answer.Doubt = keyDoubt(answer.Name)
		}
	}
	if t.IgnoresPeerClosures && slices.ContainsFunc(alerts, func(a federation.Alert) bool { return a.Origin == nil }) {
		answer.Doubt = strings.TrimPrefix(answer.Doubt+"; their closure will not count at this site, which has set "+
			"FEDERATION_PEERS_MAY_CLOSE=false", "; ")
	}
	for _, a := range alerts {
		about := federation.AboutOf(own, a)
		isClosed := slices.Contains(reply.Closed, about) ||
			a.Origin != nil && a.Origin.SiteID == p.Site && assignment.Closes(a.Origin.Status)
		switch {
		case audience.IsAway(links[p.Site]): // the alert would look handled during the whole outage
			answer.Alerts[a.ID] = fmt.Sprintf("the site %s gets no assignment until its link works: choose a person of "+
				"another site", p.Site)
		case slices.Contains(reply.Missing, about) && !t.isQueued(ctx, a, p.Site):
			answer.Alerts[a.ID] = fmt.Sprintf("the site %s does not have the alert: %s", p.Site, howToSend(a, p.Site))
		case isClosed && !assignment.Closes(a.Status):
			answer.Alerts[a.ID] = fmt.Sprintf("the site %s has closed the alert: ask it to reopen it first", p.Site)
		}
	}
	return answer, nil
}

// siteProblem returns why a site gets none of the work, or an empty text.
func (t timeline) siteProblem(ctx context.Context, q admin.OwnerQuestion, site federation.SiteID,
	peers []federation.SiteID) (string, error) {
	switch {
	case !slices.Contains(peers, site) && q.Sender.May(access.SitesRead):
		return fmt.Sprintf("the site %s is unknown: in NAME@SITE, use %s", site, known(peers)), nil
	case !slices.Contains(peers, site):
		return fmt.Sprintf("the site %s is unknown: in NAME@SITE, use the ID of a site", site), nil
	case q.ThisSiteOnly:
		return fmt.Sprintf("the assignment does not reach %s: repeat it without this_site_only", site), nil
	case q.CaseID == "":
		return "", nil
	}
	c, err := t.store.Case(ctx, canonical(q.CaseID))
	switch {
	case err != nil || c.Participates(site):
		return "", err
	case c.IsLocal():
		return fmt.Sprintf("a case with the label %s stays at this site: choose a person of this site", c.TLP), nil
	}
	return fmt.Sprintf("the site %s does not participate in the case: invite it first", site), nil
}

// alertProblem returns why an alert would not appear in the work of a peer, as far as this site knows.
func (t timeline) alertProblem(ctx context.Context, a federation.Alert, site federation.SiteID) string {
	if _, d := federation.OutsideAudience(false).See(a); !d.Admitted {
		return "the alert " + d.Reason + ": choose a person of this site"
	}
	if a.Origin == nil {
		readers, ok := t.readers(ctx, ask.LogReadersQuery{AlertID: a.ID})
		if ok && !slices.ContainsFunc(readers, func(r federation.LogReader) bool { return r.Site == site }) {
			return fmt.Sprintf("this %s alert is not shared with %s: %s", a.Severity, site, howToSend(a, site))
		}
	}
	return ""
}

// howToSend says how an analyst gets an alert to a site. Only its origin can put a copy of it into a case.
func howToSend(a federation.Alert, site federation.SiteID) string {
	if a.Origin != nil {
		return fmt.Sprintf("ask %s to share it, or choose another person", a.Origin.SiteID)
	}
	return fmt.Sprintf("open a case with it, invite %s, and assign the case", site)
}

// isQueued reports whether an alert that a peer lacked was on its way there.
func (t timeline) isQueued(ctx context.Context, a federation.Alert, site federation.SiteID) bool {
	all, err := function.Ask(ctx, t.bus, t.bus.Site().ID, ask.AlertDeliveries, ask.AlertID{ID: a.ID})
	if err != nil {
		t.log.WarnContext(ctx, "failed to read the deliveries of an alert", "error", err)
	}
	return slices.ContainsFunc(all.Deliveries, func(d federation.AlertDelivery) bool {
		isFresh := d.State == federation.DeliveryStored && t.now().Sub(a.UpdatedAt) < peerOwnerTimeout
		return d.Peer == site && (d.State == federation.DeliveryQueued || isFresh)
	})
}

// askOwner sends a question to a peer. ok is false if it does not answer.
func (t timeline) askOwner(ctx context.Context, site federation.SiteID, link federation.Link,
	q admin.PeerOwnerQuestion) (_ admin.PeerOwnerAnswer, ok bool) {
	if audience.IsAway(link) || link.Probe.IsOfOlderPeer() {
		return admin.PeerOwnerAnswer{}, false
	}
	ctx, cancel := context.WithTimeout(ctx, peerOwnerTimeout)
	defer cancel()
	answer, err := function.Ask(ctx, t.bus, site, admin.CheckPeerOwner(t.bus.Site().ID), q)
	if err != nil {
		t.log.InfoContext(ctx, "peer did not confirm an owner", "peer", site, "error", err)
	}
	return answer, err == nil
}

// answerOwner answers [timeline.askOwner]. It says nothing about the alerts that this site has raised.
func (t timeline) answerOwner(ctx context.Context, q admin.PeerOwnerQuestion) (admin.PeerOwnerAnswer, error) {
	own, peer := t.bus.Site().ID, subject.ReconcilePeer(function.SubjectOf(ctx))
	links, err := t.store.LinksTo(ctx, own, []federation.SiteID{peer})
	if err != nil {
		return admin.PeerOwnerAnswer{}, err
	}
	if len(links) > 0 && links[0].Probe.IsOfOlderPeer() {
		return admin.PeerOwnerAnswer{}, ask.OlderPeerError(own, peer)
	}
	c, err := t.store.Colleagues(ctx, t.now())
	if err != nil {
		return admin.PeerOwnerAnswer{}, err
	}
	var answer admin.PeerOwnerAnswer
	answer.Name, answer.OwnerKind = ableName(c, q.Name)
	for _, about := range q.Alerts {
		origin, id, ok := federation.Entry{About: about}.Alert()
		if !ok || origin == t.bus.Site().ID {
			continue
		}
		a, err := t.store.AlertByOrigin(ctx, origin, id)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return answer, err
		}
		if err != nil || a.Origin.ExcludedAt != nil {
			answer.Missing = append(answer.Missing, about)
		} else if assignment.Closes(a.Status) {
			answer.Closed = append(answer.Closed, about)
		}
	}
	return answer, nil
}
