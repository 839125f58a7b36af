package ask

import "github.com/auroramesh/auroramesh/shared/federation"

// LogReaders is the endpoint that says which peers have a site log, and what they have not read yet.
var LogReaders = Endpoint[LogReadersQuery, List[federation.LogReader]]{
	Function: SiteLog, Name: "readers", Doc: "list the peers that read the site log, and what they have not read yet",
}

// LogReadersQuery selects the case or the alert whose entries [LogReaders] examines.
type LogReadersQuery struct {
	CaseID string `json:"case_id,omitempty"` // empty: none
	// AlertID is the ID of an alert at this site. With it, the result has only the sites that get its entries.
	AlertID string `json:"alert_id,omitempty"`
}
