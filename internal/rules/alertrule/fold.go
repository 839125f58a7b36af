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
)

// Fold is a row of the queue that stands for many alerts of one rule and severity.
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
}

// Page is a page of the queue. Its totals count alerts, not rows.
type Page struct {
	federation.QueryPage
	// Folds has the folds by the ID of the item that stands for them, which is their first example.
	Folds map[string]Fold `json:"folds,omitempty"`
}

// CanFold reports whether a query only filters the alerts that need work. Any other query looks for certain alerts, and
// lists each of them.
func CanFold(q query.Query) bool {
	status, owner := q.Of(query.Status), q.Of(query.Owner)
	return isSingle(status) && status[0].Values[0] == string(federation.WorkNeeded) &&
		(len(owner) == 0 || isSingle(owner) && owner[0].Values[0] == query.Nobody) &&
		len(q.Of(query.Status, query.Owner, query.Severity, query.Origin, query.Source, query.Received)) == len(q)
}
