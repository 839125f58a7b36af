package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Limits of the page of a case.
const (
	maxCaseEntries = 100 // unless the reader asks for all entries
	maxCaseRows    = 10  // of the lists beside the timeline; the others are folded
)

// casePage is the page of a case.
type casePage struct {
	federation.Case
	IsOwner   bool   // whether this site owns the case
	OwnerName string // empty: this site
	// MayTakeOver is whether the owner is down or was removed, and the person can make this site the owner.
	MayTakeOver bool
	// IsOwnerRebuilt is whether the owner has lost the case in a rebuild.
	IsOwnerRebuilt bool
	IsOwnerDown    bool
	Others         string // names of the other sites
	Handover       *handover
	Entries        []entryRow
	Older          int // number of entries that are not shown
	Tasks          []taskRow
	Done           int // number of finished tasks
	Evidence       []entryRow

	Alerts, FoldedAlerts []caseAlertRow
	IOCs, Assets         valueList
	Related              *federation.FoundCases // nil if they are not available
	OpenAlerts           int                    // number of alerts that are open at this site

	Me        string
	NoteID    string // ID of the next note, so that a repeated request adds no second one
	TaskID    string
	Note      string
	NoteError string
	Failed    string // why the last change was not made
	Result    string // of the last change
}

// taskRow is a task of a case.
type taskRow struct {
	federation.Task
	CaseID, Me string
	MayChange  bool
}

// caseAlertRow is an alert of a case. If Local is nil, the alert is not stored at this site.
type caseAlertRow struct {
	federation.CaseAlert
	Local *federation.Alert
	Site  string // name of the site that raised it; empty: this site
	// MayCopy is whether the person can add the missing copy, because this site raised the alert.
	MayCopy bool
	// MayChange is whether the person can remove the alert, or add it again if IsRemoved is set.
	MayChange, IsRemoved bool
	CaseID               string
	isCaseClosed         bool
}

// AtOrigin returns a remark if the case is closed and the alert is open at its origin.
func (a caseAlertRow) AtOrigin() string {
	switch {
	case !a.isCaseClosed || a.Local == nil || !entrytext.IsOpenAtOrigin(*a.Local):
		return ""
	case a.Local.Origin.Status == federation.New: // a request to close it may be on its way
		return "still open at " + a.Site
	}
	return "stays open at " + a.Site
}

// Row returns the texts that the queue shows for the alert.
func (a caseAlertRow) Row() alertRow { return newAlertRow(a.Shown(), false) }

// Shown returns the alert as far as this site knows it.
func (a caseAlertRow) Shown() federation.Alert {
	switch {
	case a.Local != nil:
		return *a.Local
	case a.Copy != nil:
		return *a.Copy
	}
	return federation.Alert{}
}

// readCase returns a case with its whole timeline.
func (k *Console) readCase(ctx context.Context, id string) (ask.CaseDocument, error) {
	return ask.ReadCase(ask.CaseID{ID: id}, func(q ask.CaseTimelineQuery) (ask.CaseTimelinePage, error) {
		return call(ctx, k, ask.CaseTimeline, q)
	})
}

func (k *Console) showCase(w http.ResponseWriter, r *http.Request) {
	p, err := k.newCasePage(r)
	if err != nil {
		k.showError(w, r, "case", "Case", err)
		return
	}
	p.Result = caseResults[r.URL.Query().Get("done")]
	k.renderCase(w, r, http.StatusOK, p)
}

func (k *Console) renderCase(w http.ResponseWriter, r *http.Request, status int, p casePage) {
	v := k.view(r, "case", p.Title, p)
	if r.Method != http.MethodGet {
		v.Refresh = r.URL.Path
	}
	k.show(w, r, status, "case", v)
}

// newCasePage returns the page of the case in the path of the request.
func (k *Console) newCasePage(r *http.Request) (casePage, error) {
	c, err := k.readCase(r.Context(), r.PathValue("id"))
	if err != nil {
		return casePage{}, err
	}
	principal, _ := access.PrincipalOf(r.Context())
	mayWrite := principal.May(access.AlertsWrite)
	sites := k.siteBook(r)
	sites.addPending(c.Entries)
	readers := lostsite.CaseReaders(c.Case, c.Entries)
	p := casePage{Case: c.Case, IsOwner: c.Owner == k.Site.ID, Others: textutil.Enumerate(sites.others(readers, c.Owner),
		"and"),
		Handover: k.newHandover(c.Case, sites, mayWrite), Me: principal.Person().Name,
		NoteID: uuid.New().String(), TaskID: uuid.New().String()}
	if !p.IsOwner {
		p.OwnerName = sites.name(c.Owner)
		p.IsOwnerRebuilt = !slices.Contains(readers, c.Owner)
		p.IsOwnerDown = slices.Contains(sites.down, c.Owner) && !p.IsOwnerRebuilt
		mayAccept := p.Handover != nil && p.Handover.Action == "answer"
		p.MayTakeOver = mayWrite && (p.IsOwnerRebuilt || sites.isRemoved(c.Owner) || p.IsOwnerDown && !c.Closed && !mayAccept)
	}
	for _, t := range c.Tasks {
		p.Tasks = append(p.Tasks, taskRow{t, c.ID, p.Me, mayWrite && !c.Closed})
		if t.Done {
			p.Done++
		}
	}
	slices.SortStableFunc(p.Tasks, func(a, b taskRow) int { return compareBools(a.Done, b.Done) })
	alerts := k.caseAlerts(r.Context(), c.Case, sites, mayWrite)
	p.Alerts, p.FoldedAlerts = fold(alerts)
	p.OpenAlerts = countOpen(alerts)
	k.addValues(r.Context(), &p, valuesOfCase(c.Case, alerts), sites, mayWrite)
	shown := ""
	if p.Handover != nil && p.Handover.HasTexts {
		shown = p.Handover.ID
	}
	p.Entries = k.caseEntries(c.Entries, slices.Concat(alerts, k.removedAlerts(r.Context(), c.Case, sites, mayWrite)),
		shown, sites.names)
	k.linkErasures(r, p.Entries, "/cases/"+c.ID)
	for _, e := range p.Entries {
		if e.File != nil {
			p.Evidence = append(p.Evidence, e)
		}
	}
	if r.URL.Query().Get("entries") != "all" && len(p.Entries) > maxCaseEntries {
		p.Older, p.Entries = len(p.Entries)-maxCaseEntries, p.Entries[:maxCaseEntries]
	}
	return p, nil
}

// compareBools returns a negative number if only b is true.
func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// caseAlerts returns the alerts of a case, the highest severity first. It finds those that are stored at this site.
func (k *Console) caseAlerts(ctx context.Context, c federation.Case, sites siteBook, mayWrite bool) []caseAlertRow {
	ids := map[federation.SiteID][]string{}
	for _, a := range c.Alerts {
		ids[a.Origin] = append(ids[a.Origin], a.ID)
	}
	type key struct {
		origin federation.SiteID
		id     string
	}
	stored := map[key]federation.Alert{}
	for origin, all := range ids {
		for some := range slices.Chunk(all, ask.MaxLimit) {
			request := ask.WorkRequest{IDs: some, IDsAt: origin}
			if origin == k.Site.ID {
				request.IDsAt = ""
			}
			found, err := call(ctx, k, ask.PageWork, request)
			if err != nil {
				continue // the copies remain
			}
			for _, a := range found.Items {
				if a.Origin != nil {
					stored[key{a.Origin.SiteID, a.Origin.AlertID}] = a
				} else {
					stored[key{k.Site.ID, a.ID}] = a
				}
			}
		}
	}
	rows := make([]caseAlertRow, len(c.Alerts))
	for i, a := range c.Alerts {
		row := caseAlertRow{CaseAlert: a, CaseID: c.ID, MayChange: mayWrite && !c.Closed, isCaseClosed: c.Closed}
		if local, ok := stored[key{a.Origin, a.ID}]; ok {
			row.Local = &local
		}
		if a.Origin != k.Site.ID {
			row.Site = sites.name(a.Origin)
		} else if a.Copy == nil && row.Local != nil {
			row.MayCopy = row.MayChange && federation.CaseAudience(c.TLP).SeesLabel(row.Local.TLP)
		}
		rows[i] = row
	}
	slices.SortStableFunc(rows, func(a, b caseAlertRow) int {
		return cmp.Compare(b.Shown().Severity.Rank(), a.Shown().Severity.Rank())
	})
	return rows
}

// removedAlerts is like [Console.caseAlerts] for the alerts that were removed from the case.
func (k *Console) removedAlerts(ctx context.Context, c federation.Case, sites siteBook, mayWrite bool) []caseAlertRow {
	c.Alerts = c.RemovedAlerts
	rows := k.caseAlerts(ctx, c, sites, mayWrite)
	for i := range rows {
		rows[i].IsRemoved = true
	}
	return rows
}

// caseResults describes the changes of a case by the value of the parameter done.
var caseResults = map[string]string{
	"evidence": "The file is attached.", "opened": "The case is open.", "edit": "The case is changed.",
	"close":    "The case is closed.",
	"reopened": "The case is open again.", "alerts": "The alerts are in the case.", "invite": "The site is invited.",
	"offer": "The case is offered.", "withdrawn": "The offer is withdrawn.", "rejected": "The offer is rejected.",
	"alert_removed": "The alert is removed. The timeline can add it again.", "alerts_closed": "The alerts are closed.",
	"values": "The values are in the case.", "value_removed": "The value is removed.",
	"indicators": "The chosen IOCs are indicators.",
	"accepted":   "This site owns the case.", "taken_over": "This site owns the case.",
	"owner_is_key": "Assigned, but this is the name of an API key, not of a person.",
	"owner_unconfirmed": "Assigned, but the site of this person is unreachable or runs an older version, so it has not " +
		"confirmed that they can work there.",
}

// fold divides a list into the rows that the page shows, and those that the reader must unfold.
func fold[T any](all []T) (shown, folded []T) {
	n := min(len(all), maxCaseRows)
	return all[:n], all[n:]
}
