package timeline

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxCaseEntries is the maximum number of entries in one page of the timeline of a case.
const maxCaseEntries = 200

func (t timeline) cases(ctx context.Context, q ask.CaseQuery) (ask.List[federation.Case], error) {
	own := t.bus.Site().ID
	f := casedb.CaseFilter{
		Page: q.Page, Text: q.Text, Site: q.Site, Owner: q.Owner, Severity: q.Severity, Person: strings.TrimSpace(q.Person),
		IDEnd: q.IDEnd,
	}
	switch q.Status {
	case ask.CasesAll:
	case ask.CasesOffered:
		f.OfferedTo = own
	default:
		f.Closed = new(q.Status == ask.CasesClosed)
	}
	if q.Alert != "" {
		alert, err := t.store.Alert(ctx, q.Alert)
		if err != nil {
			return ask.List[federation.Case]{}, err
		}
		f.Alert = federation.AboutOf(own, alert)
	}
	if q.OwnPerson {
		f.Alias = people.AtSite(f.Person, string(own))
	}
	page, err := t.store.Cases(ctx, f)
	if err == nil && q.OwnPerson {
		err = t.dropForeignWork(ctx, page.Items)
	}
	return page, err
}

func (t timeline) getCase(ctx context.Context, of ask.CaseID) (federation.Case, error) {
	return t.store.Case(ctx, canonical(of.ID))
}

func (t timeline) caseEntries(ctx context.Context, q ask.CaseTimelineQuery) (ask.CaseTimelinePage, error) {
	entries, more, err := t.store.CaseEntries(ctx, canonical(q.ID), canonical(q.After), maxCaseEntries)
	if err != nil {
		return ask.CaseTimelinePage{}, err
	}
	size := 0
	for i, e := range entries {
		if size += entrySize(e); size > maxTimeline && i > 0 {
			entries, more = entries[:i], true
			break
		}
	}
	items, err := t.verify(ctx, entries)
	if err != nil {
		return ask.CaseTimelinePage{}, err
	}
	void, err := t.store.VoidEntries(ctx, canonical(q.ID))
	if err != nil {
		return ask.CaseTimelinePage{}, err
	}
	for i := range items { // entries that no peer has read yet have no signature, but the timeline is also an export
		items[i].Void = void[items[i].ID]
		if e := &items[i].Entry; e.Site == t.bus.Site().ID && e.Signature == "" && !e.IsErased() {
			if err := t.bus.SignEntry(e); err != nil {
				return ask.CaseTimelinePage{}, err
			}
		}
	}
	err = t.markPendingInCase(ctx, canonical(q.ID), items)
	return ask.CaseTimelinePage{Items: items, More: more}, err
}

// canonical returns a UUID in the spelling that the database contains. It returns other texts unchanged.
func canonical(id string) string {
	parsed, err := uuid.Parse(id)
	if err != nil {
		return id
	}
	return parsed.String()
}

func (t timeline) openCase(ctx context.Context, n ask.NewCase) (federation.Case, error) {
	own, id := t.bus.Site().ID, canonical(n.ID)
	if id == "" {
		id = uuid.NewV7().String()
	}
	sites := slices.DeleteFunc(distinct(n.Sites), func(site federation.SiteID) bool { return site == own })
	if err := t.checkPeers(ctx, "site_ids", sites); err != nil {
		return federation.Case{}, err
	}
	follows := canonical(n.Follows)
	if follows != "" {
		if _, err := t.store.Case(ctx, follows); fault.Is(err, fault.NotFound) {
			return federation.Case{}, badfield.Error("the case is not valid",
				"follows", n.Follows, "the ID of a case at this site")
		} else if err != nil {
			return federation.Case{}, err
		}
	}
	access.ChangeRecordOf(ctx).AddToTarget(id)
	access.ChangeRecordOf(ctx).SetObjectIDs(activity.Case, id)
	request := casedb.CaseRequest{Case: id, ID: id, Alerts: distinct(n.Alerts)}
	c, err := t.store.WriteCase(ctx, own, request, t.now(),
		func(_ *federation.Case, alerts []federation.Alert) ([]logdb.NewEntry, error) {
			label, severity := n.TLP, n.Severity
			if label == "" {
				label = strictest(alerts)
			}
			if severity == "" {
				severity = highest(alerts)
			}
			if !label.Shareable() && len(sites) > 0 {
				return nil, staysHere(label)
			}
			all := []logdb.NewEntry{{
				ID: id, Kind: federation.EntryOpened, TLP: label,
				Body: federation.OpenedBody{Title: strings.TrimSpace(n.Title), Severity: severity, Follows: follows},
			}}
			for _, site := range sites {
				all = append(all, logdb.NewEntry{Kind: federation.EntryInvited, Body: federation.InvitedBody{Site: site}})
			}
			added, err := alertEntries(own, federation.Case{TLP: label}, alerts)
			return append(all, added...), err
		})
	if err == nil {
		t.announce(ctx)
	}
	return c, err
}

// strictest returns the strictest label of some alerts, or the default label if there are none.
func strictest(alerts []federation.Alert) federation.TLP {
	label := federation.TLP("")
	for _, a := range alerts {
		if tlp := a.TLP.OrDefault(); label == "" || tlp.Stricter(label) {
			label = tlp
		}
	}
	return label.OrDefault()
}

// highest returns the highest severity of some alerts, or medium if there are none.
func highest(alerts []federation.Alert) federation.Severity {
	severity := federation.Severity("")
	for _, a := range alerts {
		if a.Severity.Rank() > severity.Rank() {
			severity = a.Severity
		}
	}
	return cmp.Or(severity, federation.Medium)
}

func (t timeline) appendToCase(ctx context.Context, n ask.NewCaseEntry) (federation.Case, error) {
	in := n.Input
	var field string
	var invited federation.SiteID
	switch in.Kind {
	case federation.EntryInvited:
		field, invited = "site_id", in.Site
	case federation.EntryOffered:
		field, invited = "to", in.Offer.To
	}
	if own := t.bus.Site().ID; invited != "" && invited != own {
		if err := t.checkPeers(ctx, field, []federation.SiteID{invited}); err != nil {
			return federation.Case{}, err
		}
		if !in.Confirm {
			err := t.checkCopies(ctx, canonical(n.CaseID), invited)
			if err == nil && in.Kind == federation.EntryOffered {
				err = t.checkLostOffer(ctx, canonical(n.CaseID))
			}
			if err != nil {
				return federation.Case{}, err
			}
		}
	}
	if in.Kind == federation.EntryEvidence {
		if err := t.checkFile(ctx, *in.File); err != nil {
			return federation.Case{}, err
		}
	}
	if len(in.AddValues) > 0 && !in.Confirm {
		if err := t.checkMayLeave(ctx, canonical(n.CaseID), in.AddValues); err != nil {
			return federation.Case{}, err
		}
	}
	var links map[federation.SiteID]federation.Link
	if in.Kind == federation.EntryTakenOver {
		var err error
		if links, err = t.links(ctx); err != nil {
			return federation.Case{}, err
		}
	}
	request := casedb.CaseRequest{Case: canonical(n.CaseID), ID: canonical(in.ID), Alerts: distinct(in.Alerts)}
	if in.Kind == federation.EntryAlertRemoved {
		var err error
		if in.Alerts, err = t.idsAtOrigin(ctx, in.Alerts); err != nil {
			return federation.Case{}, err
		}
		request.Alerts = nil // they need not be stored here
	}
	names, err := t.ownNamesFor(ctx, in.Kind)
	if err != nil {
		return federation.Case{}, err
	}
	rebuilt, err := t.rebuiltIn(ctx, request.Case)
	if err != nil {
		return federation.Case{}, err
	}
	c, err := t.store.WriteCase(ctx, t.bus.Site().ID, request, t.now(),
		func(c *federation.Case, alerts []federation.Alert) ([]logdb.NewEntry, error) {
			if c == nil {
				return nil, fault.New(fault.NotFound, "there is no case %q at this site", n.CaseID)
			}
			all, err := caseChange{t.bus.Site().ID, *c, in, alerts, links, rebuilt}.entries()
			if err == nil && len(all) > 0 {
				if task, isTask := all[0].Body.(federation.TaskBody); isTask {
					access.ChangeRecordOf(ctx).AddDetail(activity.Case, "task", task.Task)
				}
				all[0].ID, all[0].Body = request.ID, names.marked(all[0].Body)
			}
			return all, err
		})
	if err != nil {
		return c, err
	}
	c.Rebuilt = rebuilt
	t.announce(ctx)
	var worse []ask.AlertUpdated
	if in.CloseAlerts && c.Closed {
		if worse, err = t.closeAlerts(ctx, c, in.Seen); err != nil {
			return c, alertsStayOpen(err)
		}
	}
	if in.CloseAtOrigins {
		if err := t.store.RequestClosing(ctx, t.bus.Site().ID, c, t.now()); err != nil {
			return c, alertsStayOpen(err)
		}
		t.announce(ctx)
	}
	return c, worseAlertsStayOpen(worse)
}

// links returns the link to each known peer. A missing link counts as down.
func (t timeline) links(ctx context.Context) (map[federation.SiteID]federation.Link, error) {
	peers, err := t.store.Peers(ctx, t.bus.Site().ID)
	if err != nil {
		return nil, err
	}
	links := make(map[federation.SiteID]federation.Link, len(peers))
	for _, peer := range peers {
		links[peer] = federation.Link{Status: federation.Down}
	}
	all, err := t.store.Links(ctx)
	for _, l := range all {
		links[l.Peer(t.bus.Site().ID)] = l
	}
	return links, err
}

// checkPeers returns an error if this site does not know all of the given peers. The parameter field is the field
// of the request that contains them.
func (t timeline) checkPeers(ctx context.Context, field string, sites []federation.SiteID) error {
	if len(sites) == 0 {
		return nil
	}
	peers, err := t.store.Peers(ctx, t.bus.Site().ID)
	if err != nil {
		return err
	}
	for _, site := range sites {
		if !slices.Contains(peers, site) {
			return badfield.Error("this site does not know the site", field, string(site), known(peers))
		}
	}
	return nil
}

// known lists the known peers for an error message. A large mesh has too many to list.
func known(peers []federation.SiteID) string {
	const most = 20
	switch {
	case len(peers) == 0:
		return "another site, but this site knows none"
	case len(peers) > most:
		return fmt.Sprintf("a known site: %s or one of %d others", strings.Join(textutil.Strings(peers[:most]), ", "),
			len(peers)-most)
	}
	return textutil.Enumerate(peers, "or")
}

// distinct returns the different values in the order of their first occurrence.
func distinct[T comparable](values []T) []T {
	var all []T
	for _, v := range values {
		if !slices.Contains(all, v) {
			all = append(all, v)
		}
	}
	return all
}
