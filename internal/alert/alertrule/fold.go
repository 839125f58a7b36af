package alertrule

import (
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// MaxUnfolded is the number of alerts of one rule and severity up to which each has its own row in the queue.
	MaxUnfolded = 5
	// MaxWatched is the same for those with an indicator. Without it, a scan from a listed network would fill the queue.
	MaxWatched = 20
	// MaxPaged is the number of titles of a rule that have their own pages. Its other titles share one.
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
	// Rarest are some of these rules: the most severe first, and among them those with the fewest alerts.
	Rarest []RuleCount `json:"rarest,omitempty"`
	// LastSeen is the time of the newest record of its alerts. It is zero if that is the time of the first example.
	LastSeen time.Time `json:"last_seen,omitzero"`
	// Owners work on its alerts. In a [Groups], they can be those of only some alerts.
	Owners []string `json:"owners,omitempty"`
	// Origins has the names of the sites that have raised its alerts. The ID and the name of this site are empty.
	Origins map[federation.SiteID]string `json:"origins,omitempty"`
}

// MaxRarest is the highest number of rules in [Fold.Rarest].
const MaxRarest = 12

// RuleCount counts the alerts of a fold with one rule.
type RuleCount struct {
	Title    string              `json:"title"` // of its worst and newest alert
	Severity federation.Severity `json:"severity"`
	Alerts   int                 `json:"alerts"`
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

// Tally counts the alerts of a rule with one severity, for the pages about them. Alerts that must not leave their
// site have one for each label.
type Tally struct {
	Origin   federation.SiteID
	Sensor   string
	Severity federation.Severity
	TLP      federation.TLP
	Shared   Shared
	Alerts   int
	Spread   Spread // without IOCs
	IsLocal  bool   // no other site has some of the alerts
	// Counted are its oldest alerts, in an order on which all sites agree. A last item stands for all others.
	Counted []Counted
}

// Counted is an alert of a [Tally], or many of them.
type Counted struct {
	Title, OriginID string
	Alerts          int
	Values          []Shared // the IOCs and then the assets that all of them have
	// The origin has stored the first of them at the time RaisedAt, and this site at the time Since.
	RaisedAt, Since time.Time
}
