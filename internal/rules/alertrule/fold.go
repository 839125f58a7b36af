package alertrule

import (
	"time"

	"github.com/auroramesh/auroramesh/internal/rules/query"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// MaxUnfolded is the number of alerts of one rule and severity up to which each has its own row in the queue.
	MaxUnfolded = 5
	// MaxWatched is the same for those with an indicator. Without it, a scan from a listed network would fill the queue.
	MaxWatched = 20
	// MaxPaged is the number of titles of a row that have their own pages. Its other titles share one.
	MaxPaged = 5
)

// Work says how far people have got with an alert, or with all alerts of a row.
type Work struct {
	IsTaken bool `json:"taken,omitempty"` // see [query.Taken]
	// Verdict is the status with which the peer ClosedAt has closed an open alert of this site.
	Verdict  federation.AlertStatus `json:"verdict,omitempty"`
	ClosedAt federation.SiteID      `json:"closed_at,omitempty"`
}

// Spread counts the different values of some alerts.
type Spread struct {
	Assets    int  `json:"assets"`
	IOCs      int  `json:"iocs"`
	IsPartial bool `json:"partial,omitempty"` // only the newest alerts were examined
}

// Fold is a row of the queue that stands for many alerts.
type Fold struct {
	Key    string    `json:"key"`
	Alerts int       `json:"alerts"`
	Newest time.Time `json:"newest"` // when this site has stored the last one
	// IsWatched is set if all its alerts match an indicator. Otherwise none does.
	IsWatched bool `json:"watched,omitempty"`
	// IsMixed is set instead if the site could not find all alerts with an indicator, and so has kept them in the fold.
	IsMixed bool   `json:"mixed,omitempty"`
	Query   string `json:"query"` // selects its alerts
	// Examples are some of the newest alerts, at least one.
	Examples []federation.Alert `json:"examples"`

	Shared Shared `json:"shared"`
	Work   Work   `json:"work"`
	Spread Spread `json:"spread"`
	Rules  int    `json:"rules,omitempty"` // the number of different ones, if there can be several
	// Owners work on its alerts. In a [Groups], they can be those of only some alerts.
	Owners []string `json:"owners,omitempty"`
	// Origins has the names of the sites that have raised its alerts. The ID and the name of this site are empty.
	Origins map[federation.SiteID]string `json:"origins,omitempty"`
}

// Page is a page of the queue. Its totals count alerts, not rows.
type Page struct {
	federation.QueryPage
	// Folds has the folds by the ID of the item that stands for them, which is their first example.
	Folds map[string]Fold `json:"folds,omitempty"`
}

// Groups is a page of the matches of a query with one row per rule, IOC or asset. The first example of a row has its
// highest severity. The totals count alerts.
type Groups struct {
	federation.QueryTotal
	Rows []Fold            `json:"rows"`
	Next federation.Cursor `json:"next,omitzero"`
}

// CanFold reports whether a query only filters the alerts that need work. Any other query looks for certain alerts, and
// lists each of them.
func CanFold(q query.Query) bool {
	status := q.Of(query.Status)
	return isSingle(status) && status[0].Values[0] == string(federation.WorkNeeded) &&
		len(q.Of(query.Status, query.Owner, query.Severity, query.Origin, query.Source, query.Received)) == len(q)
}

// NamesOwners reports whether a query has a term about owners other than owner:none.
func NamesOwners(q query.Query) bool {
	owner := q.Of(query.Owner)
	return len(owner) > 0 && (!isSingle(owner) || owner[0].Values[0] != query.Nobody)
}

// Tally counts the alerts of a rule or a storm with one severity, for the pages about them. Alerts that must not leave
// their site have one for each label.
type Tally struct {
	Origin   federation.SiteID
	Sensor   string
	Severity federation.Severity
	TLP      federation.TLP
	Shared   Shared
	Alerts   int
	Spread   Spread // without IOCs
	IsLocal  bool   // no other site has some of the alerts
	// Titles are the oldest ones, in an order on which all sites agree.
	Titles []TitleCount
}

// TitleCount counts the alerts of a [Tally] with one title.
type TitleCount struct {
	Title  string
	Alerts int
	// The oldest alert has these IDs here and at its origin, and this site has stored it at the time Since.
	AlertID, OriginID string
	Since             time.Time
}
