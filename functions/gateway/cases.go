package gateway

import (
	"context"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	casesPath        = "/api/v1/cases"
	casePath         = casesPath + "/{id}"
	caseTimelinePath = casePath + "/timeline"
)

const tagCases = "Cases"

func (g *gateway) registerCases(api huma.API) {
	op := operation(http.MethodGet, casesPath, "list-cases", tagCases, "List cases",
		"Returns the cases in which this site participates: open ones first, then by severity, and the latest change first.")
	op.Parameters = slices.Concat(pageParams(), caseFilterParams())
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[ask.List[federation.Case]], error) {
		q := ask.CaseQuery{
			Page: in.page(), Text: in.text("q"), Status: ask.CaseStatus(in.text("status")),
			Site: federation.SiteID(in.text("site")), Owner: federation.SiteID(in.text("owner")),
			Severity: federation.ParseSeverity(in.text("severity")), Alert: in.text("alert"), Person: in.text("person"),
		}
		if err := q.Validate(); err != nil {
			return nil, err
		}
		return replyList(call(ctx, g, ask.Cases, q))
	})

	registerCreate(g, api, operation(http.MethodPost, casesPath, "open-case", tagCases, "Open a case",
		"Opens a case that belongs to this site. The invited sites see all of it, also alerts that the sharing gates do not "+
			"admit. A case with the label amber+strict or red stays at this site, and only such a case can have alerts with these labels.", http.StatusNotFound, http.StatusConflict),
		ask.OpenCase, func(in *body[ask.NewCase]) ask.NewCase { return in.Value },
		map[string]*huma.Example{
			"alert": {Summary: "Open a case about an alert, and invite a site", Value: ask.NewCase{
				Title: "Beacons to 203.0.113.7", Alerts: []string{"01a21164-02be-7d82-8d9a-fd3e25ede450"},
				Sites: []federation.SiteID{"site-b"},
			}},
		})

	op = operation(http.MethodGet, casePath, "get-case", tagCases, "Show or export a case",
		"Returns a case with its whole timeline. Each site signs its entries, so that the document can be checked without a "+
			"site: see auroramesh cases verify.", http.StatusNotFound)
	op.Parameters = caseIDParam()
	huma.Register(api, op, func(ctx context.Context, in *params) (*answer[ask.CaseDocument], error) {
		return reply(g.readCase(ctx, ask.CaseID{ID: in.text("id")}))
	})

	op = operation(http.MethodPost, caseTimelinePath, "add-to-case-timeline", tagCases, "Work on a case, or hand it over",
		"Adds an entry to the timeline of a case and returns the changed case. Every participating site can add notes, evidence, "+
			"alerts, tasks and invitations. Only the owner changes the case and offers it to another site, which accepts or "+
			"rejects it.", http.StatusNotFound, http.StatusConflict)
	op.Parameters = caseIDParam()
	registerCreate(g, api, op, ask.AppendToCase,
		func(in *body[ask.CaseInput]) ask.NewCaseEntry {
			return ask.NewCaseEntry{CaseID: in.text("id"), Input: in.Value}
		},
		map[string]*huma.Example{
			"note": {Summary: "Write a note", Value: ask.CaseInput{Kind: federation.EntryNote, Text: "The host is isolated."}},
			"task": {Summary: "Add a task", Value: ask.CaseInput{Kind: federation.EntryTask, Task: &federation.TaskBody{
				Text: "Examine the memory image", Person: "ana",
			}}},
			"offer": {Summary: "Offer the case to another site",
				Value: ask.CaseInput{Kind: federation.EntryOffered, Offer: &federation.OfferBody{
					To: "site-b", Assessment: "One host has contacted the address.", LastAction: "The host is isolated.",
					NextStep: "Examine the memory image.", Blockers: "None.",
				}}},
			"close": {Summary: "Close the case",
				Value: ask.CaseInput{Kind: federation.EntryChanged, Change: &federation.ChangedBody{
					Closed: ptr(true), Reason: "The host is clean again.",
				}}},
		})
}

// readCase returns a case with its whole timeline.
func (g *gateway) readCase(ctx context.Context, id ask.CaseID) (ask.CaseDocument, error) {
	return ask.ReadCase(id, func(q ask.CaseTimelineQuery) (ask.CaseTimelinePage, error) {
		return call(ctx, g, ask.CaseTimeline, q)
	})
}

func caseIDParam() []*huma.Param {
	return []*huma.Param{{
		Name: "id", In: "path", Required: true, Description: "ID of the case, the same at every site",
		Schema: &huma.Schema{Type: huma.TypeString, MinLength: ptr(36), MaxLength: ptr(36)},
	}}
}

// caseFilterParams returns the parameters that filter cases.
func caseFilterParams() []*huma.Param {
	filter := func(name, description string, s *huma.Schema) *huma.Param {
		s.Type = huma.TypeString
		return &huma.Param{Name: name, In: "query", Description: description, Schema: s}
	}
	text := func(most int) *huma.Schema { return &huma.Schema{MinLength: ptr(1), MaxLength: ptr(most)} }
	return []*huma.Param{
		filter("q", "Part of the title", text(federation.MaxCaseTitle)),
		filter("status", "open; offered: offered to this site, without an answer; closed; or all",
			&huma.Schema{Enum: enumOf(ask.CaseStatuses()), Default: ask.CasesOpen}),
		filter("site", "A site that participates in the case", text(63)),
		filter("owner", "The site that owns the case", text(63)),
		filter("severity", "Return only cases of this severity", &huma.Schema{
			Enum: enumOf(federation.Severities()), Format: severityFormat,
		}),
		filter("alert", "ID at this site of an alert that belongs to the case", text(federation.MaxAlertID)),
		filter("person", "A person to whom the case or one of its open tasks is assigned", text(ask.MaxOwner)),
	}
}
