package ask

import (
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Endpoints for queries. docs/use/search.md describes their text.
var (
	QueryAlerts = Endpoint[QueryRequest, federation.QueryPage]{
		Function: "alertquery", Name: "query", Doc: "list and count the alerts that match a query",
	}
	GroupAlerts = Endpoint[GroupRequest, federation.AlertGroups]{
		Function: "alertquery", Name: "groups", Doc: "count the alerts that match a query by the values of one field",
	}
	ResultColumns = Endpoint[None, federation.ResultColumns]{
		Function: "alertquery", Name: "resultcolumns", Doc: "list the names of the fields that own functions have added",
	}
	AlertSources = Endpoint[None, List[string]]{
		Function: "alertquery", Name: "sources", Doc: "list the sources of the stored alerts",
	}
	RelatedAlerts = Endpoint[AlertID, federation.Related]{
		Function: "alertquery", Name: "related", Doc: "list the alerts and cases with the hosts and IOCs of an alert",
	}
	UpdateMatching = Endpoint[MatchingUpdate, MatchingUpdated]{
		Function: "alertintake", Name: "updatematching", Doc: "change the status of the alerts that match a query",
	}
)

// PreferQuick is the value of the HTTP header Prefer that sets [QueryRequest.Quick].
const PreferQuick = "count=quick"

// QueryRequest selects a page of the alerts that match a query.
type QueryRequest struct {
	Query string `json:"query"`
	// Me is the person for whom owner:me stands.
	Me    string                `json:"me,omitempty"`
	Sort  federation.AlertOrder `json:"sort,omitempty"` // empty: newest first
	After federation.Cursor     `json:"after,omitzero"`
	Limit int                   `json:"limit"` // 0: DefaultLimit
	// Uncounted saves the work of counting the matches beyond the page.
	Uncounted bool `json:"uncounted,omitempty"`
	// Quick saves this work only if it takes long. The page then says that it is uncounted.
	Quick bool `json:"quick,omitempty"`
	// Within shortens the time after which the site stops a search. Zero keeps the time of the site.
	Within time.Duration `json:"within,omitempty"`
	// Brief omits raw logs and shortens descriptions.
	Brief bool `json:"brief,omitempty"`
	// OpenOnlyAtOrigin searches only the newest 10,000 alerts that this site has closed, and their origin has not.
	OpenOnlyAtOrigin bool `json:"open_only_at_origin,omitempty"`
}

// Validate returns an error for an invalid term, order, position or limit.
func (r QueryRequest) Validate() error {
	if _, err := query.Parse(r.Query, time.Now(), r.Me); err != nil {
		return err
	}
	return AlertFilter{Page: Page{Limit: r.Limit}, Sort: r.Sort, After: r.After}.Validate()
}

// GroupRequest selects the groups of the alerts that match a query.
type GroupRequest struct {
	Query string `json:"query"`
	Me    string `json:"me,omitempty"`
	By    string `json:"by"`    // one of [GroupFields]
	Limit int    `json:"limit"` // 0: DefaultLimit
}

// GroupFields returns the fields by which alerts can be grouped.
func GroupFields() []string {
	return []string{"title", "source", "severity", "status", "origin", "tlp", "asset", "ioc", "technique"}
}

// Validate returns an error for an invalid term, field or limit.
func (r GroupRequest) Validate() error {
	if !slices.Contains(GroupFields(), r.By) {
		var wrong fault.Fields
		wrong.Add("by", r.By, "one of "+strings.Join(GroupFields(), ", "))
		return wrong.Err("the groups are not valid")
	}
	return QueryRequest{Query: r.Query, Me: r.Me, Limit: r.Limit}.Validate()
}

// MatchingUpdate is a request to change the status of all alerts that match a query.
type MatchingUpdate struct {
	Query     string                 `json:"query"`
	Status    federation.AlertStatus `json:"status"`
	Reason    string                 `json:"reason,omitempty"`
	Duplicate bool                   `json:"duplicate,omitempty"`
	// SeenAt is when the caller has looked at the matches. Alerts that have arrived or changed since keep their status.
	SeenAt *time.Time `json:"seen_at,omitempty"`
	// Seen is the worst that the author of a closure has seen of an alert, or nil.
	Seen *federation.Seen `json:"seen,omitempty"`
	// After continues a change: see [MatchingUpdated].
	After string `json:"after,omitempty"`
}

// Validate returns an error for an empty query, and an invalid status or position. The function checks the terms.
func (u MatchingUpdate) Validate() error {
	var wrong fault.Fields
	if strings.TrimSpace(u.Query) == "" {
		wrong.Add("query", u.Query, "at least one term; status:all selects every alert")
	}
	u.Seen.Check(&wrong, "seen")
	if u.SeenAt != nil && !sound(*u.SeenAt) {
		wrong.Add("seen_at", u.SeenAt.String(), "a time from 1970 to 9999")
	}
	if err := wrong.Err("the change is not valid"); err != nil {
		return err
	}
	if _, err := federation.ParseCursor("after", u.After); err != nil {
		return err
	}
	return AlertsUpdate{IDs: []string{"-"}, Status: u.Status, Reason: u.Reason, Duplicate: u.Duplicate}.Validate()
}

// MatchingUpdated is the result of [UpdateMatching].
type MatchingUpdated struct {
	Changed int `json:"changed"`
	// Unchanged counts the alerts that had the status already.
	Unchanged int `json:"unchanged,omitempty"`
	// Failed lists the alerts that could not be changed.
	Failed []AlertUpdated `json:"failed"`
	// Next is set if the change is not complete. To continue, send the same request with After set to Next.
	Next string `json:"next,omitempty"`
}
