package console

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// guideCases returns the sections of the style guide for cases.
func (k *Console) guideCases() []guideSection {
	part := func(name, page, template string, data any) guidePart {
		return guidePart{Name: name, HTML: k.part(page, template, data, true)}
	}
	own := k.Site.ID
	sites := siteBook{own: own, names: map[federation.SiteID]string{
		own: k.Site.Name, "site-01": "Site 1", "site-02": "Site 2",
	},
		away: map[federation.SiteID]*time.Time{"site-02": &guideTime}}
	c, entries := guideCase(own)
	offers := []guidePart{}
	for _, o := range []struct {
		name      string
		from, to  federation.SiteID
		state     federation.OfferState
		withdrawn bool
	}{
		{"offered to this site", "site-01", own, federation.OfferOpen, false},
		{"offered to another site", own, "site-01", federation.OfferOpen, false},
		{"offered to an unreachable site", own, "site-02", federation.OfferOpen, false},
		{"accepted", "site-01", own, federation.OfferAccepted, false},
		{"rejected", own, "site-01", federation.OfferRejected, false},
		{"withdrawn without an answer", own, "site-02", federation.OfferOpen, true},
		{"withdrawn too late", own, "site-01", federation.OfferAccepted, true},
		{"ended by an operator", own, "site-02", federation.OfferEnded, true},
	} {
		offered := c
		offered.Offer = &federation.Offer{ID: fmt.Sprintf("offer-%d", len(offers)), From: o.from, State: o.state,
			Withdrawn: o.withdrawn, Person: "Ana", Verified: true, At: guideTime, OfferBody: guideOffer(o.to)}
		offers = append(offers, part(o.name, "case", "handover", k.newHandover(offered, sites, true)))
	}
	offers = append(offers, part("owner removed", "case", "take-over", casePage{Case: c, OwnerName: "site-09"}),
		part("owner unreachable", "case", "owner-down", casePage{Case: c, OwnerName: "Site 2"}))
	alerts := []caseAlertRow{}
	for _, a := range c.Alerts {
		alerts = append(alerts, caseAlertRow{CaseAlert: a, CaseID: c.ID, MayCopy: a.Origin == own && a.Copy == nil})
	}
	p := casePage{Case: c, IsOwner: true, Others: "Site 1 and Site 2", Done: 1, Me: "Ana", Alerts: alerts,
		Entries: k.caseEntries(entries, alerts, "", sites.names)}
	p.Entries[0].Pending = "Site 2"
	for _, t := range c.Tasks {
		p.Tasks = append(p.Tasks, taskRow{t, c.ID, "Ana", true})
	}
	iocs, _ := splitValues(valuesOfCase(c, alerts))
	for _, i := range iocs {
		p.IOCs.Shown = append(p.IOCs.Shown, caseValueRow{iocRow: iocRow{IOC: i, Sites: []string{"Site 1", "Site 2"}}})
	}
	p.Assets.Shown = []caseValueRow{{iocRow{IOC: federation.IOC{Type: federation.Asset, Value: "ws-17"}}, c.ID}}
	p.Related = &federation.FoundCases{Total: 1, Items: []federation.FoundCase{
		{ID: c.ID, Title: "Phishing wave", Severity: federation.High, Closed: true, Matched: "203.0.113.7"},
	}}
	list := casesPage{Offers: []handover{*k.newHandover(withOffer(c, "site-01", own), sites, true)}, Groups: []caseGroup{
		{Name: "Owned by this site", Count: "1", Rows: k.caseRows([]federation.Case{withOffer(c, own, "site-01")}, sites)},
	}}
	form := caseForm{Case: c, Name: "offer", Heading: "Offer this case to another site", Button: "Offer case",
		Fields: []formField{
			siteField("to", "", sites, nil), {Name: "next_step", Label: "Next step", Rows: 3, Max: 10, Error: "Required."},
		}}
	return []guideSection{
		{"Offers of a case", false, offers},
		{"Cases", false, []guidePart{
			part("list with an offer", "cases", "live", list),
			part("no cases", "cases", "live", casesPage{}),
			part("case", "case", "live", p),
			part("form with an error", "caseform", "main", view{Site: k.Site, MayWrite: true, Data: form}),
		}},
	}
}

func withOffer(c federation.Case, from, to federation.SiteID) federation.Case {
	c.Owner, c.Offer = from, &federation.Offer{ID: "offer-" + string(to), From: from, State: federation.OfferOpen,
		Person: "Jon", At: guideTime, OfferBody: guideOffer(to)}
	return c
}

func guideOffer(to federation.SiteID) federation.OfferBody {
	return federation.OfferBody{To: to, Assessment: "A fake updater arrived by e-mail. Seven hosts contact one address.",
		LastAction: "ws-2210 isolated at 15:11.", NextStep: "Block the address at Site 1.", Blockers: "None."}
}

// guideEntry returns the ID of an entry of the example. The first one has the ID of the case.
func guideEntry(n int) string { return fmt.Sprintf("0199aa55-0000-7000-8000-%012d", n) }

// guideCase returns a case with entries of all kinds.
func guideCase(own federation.SiteID) (federation.Case, []ask.TimelineEntry) {
	id, task := guideEntry(0), guideEntry(100)
	alerts, closed, critical := guideAlerts(), false, federation.Critical
	var entries []ask.TimelineEntry
	var all []federation.Entry
	for i, e := range []struct {
		site   federation.SiteID
		person string
		kind   federation.EntryKind
		body   any
	}{
		{own, "Lea", federation.EntryOpened, federation.OpenedBody{Title: "Fake updater", Severity: federation.High}},
		{own, "Lea", federation.EntryCaseAlert, federation.CaseAlertBody{Origin: own, ID: alerts[0].ID, Copy: &alerts[0]}},
		{own, "Lea", federation.EntryCaseAlert, federation.CaseAlertBody{Origin: own, ID: alerts[2].ID}},
		{own, "Lea", federation.EntryInvited, federation.InvitedBody{Site: "site-01"}},
		{
			own, "Ana", federation.EntryChanged, federation.ChangedBody{
				Severity: &critical, Reason: "A third site reported it.",
			},
		},
		{"site-01", "Mara", federation.EntryTask, federation.TaskBody{Task: task, Text: "Isolate ws-2210", Person: "Mara"}},
		{"site-01", "Mara", federation.EntryTask, federation.TaskBody{Task: task, Text: "Isolate ws-2210", Done: true}},
		{own, "Ana", federation.EntryTask, federation.TaskBody{Task: id, Text: "Block 203.0.113.7"}},
		{"site-01", "Mara", federation.EntryNote, federation.NoteBody{Text: "ws-2210 runs another build of updater.exe."}},
		{own, "Ana", federation.EntryOffered, guideOffer("site-01")},
		{"site-01", "Mara", federation.EntryRejected, federation.AnswerBody{Offer: guideEntry(9), Reason: "Night shift."}},
		{own, "Ana", federation.EntryChanged, federation.ChangedBody{Closed: &closed}},
	} {
		body, err := json.Marshal(e.body)
		if err != nil {
			panic(err) // every test finds this
		}
		entry := federation.Entry{ID: guideEntry(i), Site: e.site, Kind: e.kind, About: federation.AboutCase(id),
			Order: int64(i + 1),
			At:    guideTime.Add(time.Duration(i) * time.Minute), Person: e.person, Verified: true,
			TLP: federation.TLPAmber, Body: body}
		all, entries = append(all, entry), append(entries, ask.TimelineEntry{Entry: entry, SignatureVerified: true})
	}
	c, _ := federation.MergeCase(all)
	return c, entries
}
