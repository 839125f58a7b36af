package ask

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Endpoints for the analyst's queue.
var (
	PageAlerts = Endpoint[AlertQuery, AlertPage]{
		Function: "alertquery", Name: "page", Doc: "list the alerts before or after a position in the queue, newest first",
	}
	Campaigns = Endpoint[CampaignQuery, CampaignList]{
		Function: "alertquery", Name: "campaigns",
		Doc: "list IOCs and techniques that occur in alerts of several sites",
	}
	UpdateAlerts = Endpoint[AlertsUpdate, AlertsUpdated]{
		Function: "alertintake", Name: "updateall", Doc: "change the status of several alerts independently",
	}
)

// AlertsByID is a request for the alerts with the given IDs.
type AlertsByID struct {
	IDs []string `json:"ids"`
}

// Validate returns an error for an empty or too long list and for IDs that no alert can have.
func (a AlertsByID) Validate() error {
	var wrong fault.Fields
	checkIDs(&wrong, a.IDs)
	return wrong.Err("the request is not valid")
}

// AlertsFound contains the requested alerts that exist, in the requested order. Because the size of a response is
// limited, it covers only the first Looked of the requested IDs. The caller must request the other IDs again.
type AlertsFound struct {
	Items  []federation.Alert `json:"items"`
	Looked int                `json:"looked"`
}

// MaxUpdates is the highest number of alerts in one [AlertsUpdate].
const MaxUpdates = MaxLimit

// AlertsUpdate is a request to change the status of several alerts.
type AlertsUpdate struct {
	IDs    []string               `json:"ids"`
	Status federation.AlertStatus `json:"status"`
	// Reason is why the status changes. The timelines of the alerts show it.
	Reason string `json:"reason,omitempty"`
	// Duplicate closes the alerts as duplicates. It needs the status resolved.
	Duplicate bool `json:"duplicate,omitempty"`
	// ReadAt contains, by alert ID, the updated_at value that the caller has read; see [AlertUpdate].
	ReadAt map[string]time.Time `json:"read_at,omitempty"`
	// Seen contains, by alert ID, what the author of a closure has seen.
	Seen map[string]federation.Seen `json:"seen,omitempty"`
}

// Validate returns an error for an empty or too long list, IDs that no alert can have, and an unknown status.
func (u AlertsUpdate) Validate() error {
	var wrong fault.Fields
	checkIDs(&wrong, u.IDs)
	if !u.Status.Valid() {
		wrong.Add("status", string(u.Status), federation.AlertStatusForm)
	}
	if !validText(u.Reason, federation.MaxReason) {
		wrong.Add("reason", u.Reason, "at most "+itoa(federation.MaxReason)+" characters"+lengthOf(u.Reason))
	}
	if len(wrong) == 0 && u.Duplicate {
		return u.Patch().Validate()
	}
	return wrong.Err("the change is not valid")
}

// Patch returns the change of each alert.
func (u AlertsUpdate) Patch() federation.AlertPatch {
	return federation.AlertPatch{Status: u.Status, Reason: u.Reason, Duplicate: u.Duplicate}
}

func checkIDs(wrong *fault.Fields, ids []string) {
	if len(ids) == 0 || len(ids) > MaxUpdates {
		wrong.Add("ids", itoa(len(ids))+" ids", "1 to "+itoa(MaxUpdates))
		return
	}
	for i, id := range ids {
		if id == "" || !validText(id, federation.MaxAlertID) {
			wrong.Add("ids["+itoa(i)+"]", id, "an id of at most "+itoa(federation.MaxAlertID)+" characters")
		}
	}
}

// AlertsUpdated contains one result per alert, in the order of the request.
type AlertsUpdated struct {
	Items []AlertUpdated `json:"items"`
}

// AlertUpdated is the result of an [AlertsUpdate] for one alert.
type AlertUpdated struct {
	ID string `json:"id"`
	// Problem is the reason why the alert was not changed. It is empty on success, even if the alert already had the
	// requested status.
	Problem string `json:"problem,omitempty"`
	// Worse is set if the alert was not closed because it is worse than what was seen of it. It says how.
	Worse string `json:"worse,omitempty"`
}
