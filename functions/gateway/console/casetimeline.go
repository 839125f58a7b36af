package console

import (
	"slices"

	"github.com/auroramesh/auroramesh/internal/sitelog/entrytext"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// caseHistory collects the rows of the timeline of a case, oldest first. The alerts of one request share a row.
type caseHistory struct {
	k      *Console
	names  map[federation.SiteID]string
	alerts []caseAlertRow
	shown  string // ID of the offer at the top of the page
	texts  entrytext.Timeline
	rows   []entryRow
}

// caseEntries returns the timeline of a case, newest first. The parameter shown is the ID of the offer whose texts the
// page shows above.
func (k *Console) caseEntries(entries []ask.TimelineEntry, alerts []caseAlertRow, shown string,
	names map[federation.SiteID]string) []entryRow {
	h := caseHistory{k: k, names: names, alerts: alerts, shown: shown}
	h.texts.SiteName = func(id federation.SiteID) string { return nameOf(names, id) }
	for _, e := range entries {
		h.add(e)
	}
	for i, r := range h.rows {
		switch {
		case r.kind == federation.EntryOpened && len(r.Alerts) > 0:
			h.rows[i].What = entrytext.OpenedWith(len(r.Alerts))
		case r.kind == federation.EntryCaseAlert && len(r.Alerts) > 0:
			h.rows[i].What = entrytext.AddedAlerts(len(r.Alerts))
		}
	}
	slices.Reverse(h.rows)
	return h.rows
}

func (h *caseHistory) add(e ask.TimelineEntry) {
	row := h.k.newEntryRow(e, h.texts.Next(e.Entry), h.names)
	switch e.Kind {
	case federation.EntryCaseAlert, federation.EntryAlertRemoved:
		b := bodyOf[federation.CaseAlertBody](e)
		i := slices.IndexFunc(h.alerts, func(a caseAlertRow) bool { return a.Origin == b.Origin && a.ID == b.ID })
		if i < 0 { // by a site that did not participate
			return
		}
		if with := h.sameRequest(row); with != nil && e.Kind == federation.EntryCaseAlert {
			with.Alerts = append(with.Alerts, h.alerts[i])
			return
		}
		row.Alerts = []caseAlertRow{h.alerts[i]}
		if a := h.alerts[i]; e.Kind == federation.EntryAlertRemoved && a.IsRemoved && a.MayChange && a.Local != nil {
			row.Restores = &a
		}
	case federation.EntryOffered:
		if e.ID != h.shown {
			row.Offer = new(bodyOf[federation.OfferBody](e))
		}
	}
	h.rows = append(h.rows, row)
}

// sameRequest returns the row that opened the case or added an alert with the same request as the new row, or nil. The
// entries of one request have the same time.
func (h *caseHistory) sameRequest(row entryRow) *entryRow {
	for i := len(h.rows) - 1; i >= 0; i-- {
		before := &h.rows[i]
		if !before.At.Equal(row.At) || before.Site != row.Site {
			return nil
		}
		if before.kind == federation.EntryOpened || before.kind == federation.EntryCaseAlert {
			return before
		}
	}
	return nil
}
