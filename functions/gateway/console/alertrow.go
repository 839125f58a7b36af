package console

import (
	"cmp"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// alertRow is a row of the queue.
type alertRow struct {
	federation.Alert
	MayWrite                bool
	Spread                  string // number of records and assets, for example "×14, 3 assets"
	Asset, Technique, State string
	IOC                     federation.IOC
	Indicator               string   // an active indicator that matches the alert, or empty
	Columns                 []string // names of the fields that the queue shows
	// Case is a case that contains the alert, or nil.
	Case *federation.RelatedCase
	// Work is set by [Console.markWork].
	Work alertrule.Work
	// IsSettled is whether the alert is in the state [federation.WorkSettled].
	IsSettled bool
	// Time is the time of the last record, unless the list is in the order of receipt.
	Time time.Time
	// Where says where a closure counts, and Workers who else works on the alert. [Console.markClosing] sets both.
	Where   string
	Workers []string
	// Fold is set if the row stands for many alerts, of which this one is an example.
	Fold *foldRow
}

func newAlertRow(a federation.Alert, mayWrite bool) alertRow {
	row := alertRow{
		Alert: a, MayWrite: mayWrite, Asset: summarise(a.AffectedAssets, a.AssetsTotal),
		IOC: mainIOC(a.IOCs), State: stateOf(a),
		Work: alertrule.Work{IsTaken: a.Status != federation.New || len(a.Owners) > 0},
	}
	if row.Time = a.CreatedAt; a.LastSeenAt != nil {
		row.Time = *a.LastSeenAt
	}
	if len(a.MitreTechniques) > 0 {
		row.Technique = a.MitreTechniques[0]
	}
	if a.Occurrences > 1 {
		row.Spread = "×" + count(a.Occurrences) + ", " + plural(max(a.AssetsTotal, len(a.AffectedAssets)), "asset")
	}
	return row
}

// Href returns the path of the alert, or of all alerts of the fold.
func (r alertRow) Href() string {
	if r.Fold != nil {
		return r.Fold.Href
	}
	return "/alerts/" + url.PathEscape(r.ID)
}

// Unread reports whether nobody works on the alert.
func (r alertRow) Unread() bool { return !r.Work.IsTaken }

// IOCText returns the main IOC as the queue shows it. The style sheet cuts the end of a long address or path, but the
// end of a hash must be visible.
func (r alertRow) IOCText() string {
	switch r.IOC.Type {
	case federation.IP:
		return shorten(len("255.255.255.255"), r.IOC.Value)
	case federation.MD5, federation.SHA1, federation.SHA256:
		return shorten(14, r.IOC.Value)
	}
	return r.IOC.Value
}

// OwnerNames returns the names of all owners as one text.
func (r alertRow) OwnerNames() string {
	if r.Fold != nil {
		return strings.Join(r.Fold.Owners, ", ")
	}
	return ownerNames(r.Alert)
}

func ownerNames(a federation.Alert) string { return strings.Join(ownerList(a), ", ") }

// ownerList returns the names of the owners of an alert. It is never nil.
func ownerList(a federation.Alert) []string {
	names := make([]string, len(a.Owners))
	for i, o := range a.Owners {
		names[i] = o.Person
	}
	return names
}

// IsEditable reports whether this site can edit and retract the alert.
func (r alertRow) IsEditable() bool {
	return r.Origin == nil && r.Retraction == nil && r.Erased != federation.EraseAlert
}

// Threat returns the worst verdict if it is suspicious or malicious, and otherwise nil.
func (r alertRow) Threat() *federation.Verdict {
	if all := federation.WorstFirst(r.Verdicts); len(all) > 0 &&
		(all[0].Level == federation.VerdictMalicious || all[0].Level == federation.VerdictSuspicious) {
		return &all[0]
	}
	return nil
}

// Sensor returns the sensor or rule that raised the alert, at whichever site.
func (r alertRow) Sensor() string { return r.Alert.Sensor() }

// stateOf returns what the queue says about the status of an alert: the status at this site, or else that at its
// origin. It returns an empty text for a new alert.
func stateOf(a federation.Alert) string {
	if federation.WorkClosedAtOrigin.Matches(a) {
		if a.Retraction != nil {
			return "Retracted by " + a.Origin.SiteName
		}
		return "Closed at " + a.Origin.SiteName
	}
	if a.Status == federation.New && a.Origin != nil && cmp.Or(a.Origin.Status, a.Status) != a.Status {
		return string(a.Origin.Status) + " at " + a.Origin.SiteName
	}
	if a.Status == federation.New {
		return ""
	}
	return strings.ReplaceAll(string(a.Status), "_", " ")
}

// Closed reports whether nobody at this site has to act on the alert.
func (r alertRow) Closed() bool { return federation.WorkClosed.Matches(r.Alert) }

// summarise returns the first value and the number of further values, for example "ws-017 +2". If the list is
// incomplete, total is the number of all values.
func summarise(values []string, total int) string {
	switch total = max(total, len(values)); {
	case len(values) == 0:
		return ""
	case total == 1:
		return values[0]
	}
	return fmt.Sprintf("%s +%d", values[0], total-1)
}

// campaignsPage lists the IOCs and techniques that several sites have seen.
type campaignsPage struct {
	ask.CampaignList
	Names map[federation.SiteID]string
}

// Name returns the name of a site, or its ID if the site is unknown here.
func (p campaignsPage) Name(id federation.SiteID) string { return nameOf(p.Names, id) }

// maxCampaigns is the number of campaigns that the queue lists.
const maxCampaigns = 10
