package ask

import (
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Endpoints for the queue of the console.
var (
	PageWork = Endpoint[WorkRequest, WorkPage]{
		Function: "alertquery", Name: "work", Doc: "list the alerts on which analysts work, by severity or by time",
	}
	CountWork = Endpoint[None, WorkSummary]{
		Function: "alertquery", Name: "workcounts", Doc: "count the alerts that need work by severity",
	}
	CaseOfAlerts = Endpoint[AlertsByID, CaseByAlert]{
		Function: "alertquery", Name: "cases", Doc: "return a case for each of several alerts that is in one",
	}
	People = Endpoint[None, List[string]]{
		Function: "alertquery", Name: "people", Doc: "list the people who have recently worked at this site",
	}
)

// CaseByAlert contains a case for each alert that is in any, by the ID of the alert. Open cases are preferred.
type CaseByAlert struct {
	Cases map[string]federation.RelatedCase `json:"cases"`
}

// WorkRequest selects a page of the alerts on which analysts work.
type WorkRequest struct {
	WorkQuery
	// Text selects alerts in the same way as in [AlertQuery]. With a text, the alerts are sorted by time.
	Text string `json:"text,omitempty"`
	// Owner is the name of an owner, or [OwnerNone]. Empty: any.
	Owner string `json:"owner,omitempty"`
	// IDs selects exactly these alerts. The other fields are then ignored.
	IDs []string `json:"ids,omitempty"`
	// IDsAt is the peer that raised the alerts and at which they have these IDs. Empty: the IDs at this site.
	IDsAt federation.SiteID `json:"ids_at,omitempty"`
}

// OwnerNone selects the alerts without an owner.
const OwnerNone = "-"

// Validate returns the errors of [WorkQuery], and an error for a text or owner that is too long.
func (r WorkRequest) Validate() error {
	if len(r.IDs) > 0 {
		return AlertsByID{r.IDs}.Validate()
	}
	if err := r.WorkQuery.Validate(); err != nil {
		return err
	}
	return AlertQuery{Text: r.Text}.Validate()
}

// Searches reports whether the request contains a text.
func (r WorkRequest) Searches() bool { return strings.TrimSpace(r.Text) != "" }

// AlertQuery returns the query that finds the alerts with the text of the request. The caller must drop the alerts that
// do not match the other conditions.
func (r WorkRequest) AlertQuery() AlertQuery {
	return federation.AlertQuery{
		Severity: r.Severity, Status: r.Status, Origin: r.Origin, Since: r.Since, Text: r.Text, After: r.After,
	}
}
