package federation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// QueryTotal counts the alerts that match a query.
type QueryTotal struct {
	Total int `json:"total"`
	// More is set if further alerts may match, so that Total is a lower limit. The next fields give the reason.
	More bool `json:"more,omitempty"`
	// SearchedTo is set if the site stopped at its limit of time. It has searched the alerts up to this time of receipt.
	SearchedTo *time.Time `json:"searched_to,omitempty"`
	// Indexing has the same meaning as in [Found].
	Indexing bool `json:"indexing,omitempty"`
	// TooManyIndicators is set if is:watched stands for only some of the indicators that match alerts.
	TooManyIndicators bool `json:"too_many_indicators,omitempty"`
}

// CheckExact returns an error if the site cannot decide for every alert whether it matches. An export or a change of
// all matches would then miss alerts, or include some that a negated term excludes.
func (t QueryTotal) CheckExact() error {
	switch {
	case t.Indexing:
		return fault.New(fault.Unavailable, "the site is still indexing the alerts from before its upgrade: try again later")
	case t.TooManyIndicators:
		return fault.New(fault.Conflict, "too many indicators match alerts: name values instead of is:watched")
	}
	return nil
}

// QueryPage is a page of the alerts that match a query. Its numbers count the matches from the start of the page on.
type QueryPage struct {
	Items []Alert `json:"items"`
	QueryTotal
	// Uncounted is set if a quick request has left out the count, so that the numbers cover only the page.
	Uncounted bool `json:"uncounted,omitempty"`
	// Severities contains the number of matches of each severity that has any.
	Severities map[Severity]int `json:"severities"`
	// Next is the position after which the next page starts, or zero. A page can be empty and have a next one.
	Next Cursor `json:"next,omitzero"`
	// Hints name possible reasons why expected alerts are missing.
	Hints []string `json:"hints,omitempty"`
}

// AlertGroup counts the matching alerts that have the same value in one field.
type AlertGroup struct {
	Value    string   `json:"value"`
	Alerts   int      `json:"alerts"`
	Severity Severity `json:"severity"` // the highest one
}

// AlertGroups lists groups of the alerts that match a query, by their highest severity and then by their size.
type AlertGroups struct {
	Items []AlertGroup `json:"items"`
	// Groups is the number of all groups, of which Items has the first ones.
	Groups int `json:"groups"`
	// Hints are set if the query was probably meant differently.
	Hints []string `json:"hints,omitempty"`
	QueryTotal
}

// Related describes the other alerts and the cases that have the hosts and IOCs of an alert.
type Related struct {
	Values []RelatedValue `json:"values"`
	// Skipped is the number of the alert's values that were not looked up, because it has too many.
	Skipped int `json:"skipped"`
	// Alerts are the most severe of the other alerts, followed by further ones that have a verdict.
	Alerts []RelatedAlert `json:"alerts"`
	Cases  []RelatedCase  `json:"cases"`
	// Unlisted counts the other alerts that are not in Alerts. The numbers are lower limits if a value has More set.
	Unlisted map[Severity]int `json:"unlisted,omitempty"`
}

// UnlistedText describes the alerts that are not listed, for example "15 more: 3 critical, 12 low". It returns an empty
// text if there are none.
func (r Related) UnlistedText() string {
	var parts []string
	total := 0
	for _, s := range Severities() {
		if n := r.Unlisted[s]; n > 0 {
			parts, total = append(parts, fmt.Sprintf("%d %s", n, s)), total+n
		}
	}
	if total == 0 {
		return ""
	}
	text := fmt.Sprintf("%d more: %s", total, strings.Join(parts, ", "))
	if slices.ContainsFunc(r.Values, func(v RelatedValue) bool { return v.More }) {
		return "At least " + text
	}
	return text
}

// RelatedValue counts the other alerts that match one value of an alert.
type RelatedValue struct {
	Kind   string `json:"kind"` // an [IOCType], or [Asset]
	Value  string `json:"value"`
	Alerts int    `json:"alerts"`
	// More is set if only the newest alerts were counted.
	More          bool `json:"more,omitempty"`
	Resolved      int  `json:"resolved"`
	FalsePositive int  `json:"false_positive"`
}

// RelatedAlert is an alert that has a value of another one.
type RelatedAlert struct {
	ID        string      `json:"id"`
	Title     string      `json:"title"`
	Severity  Severity    `json:"severity"`
	Status    AlertStatus `json:"status"`
	CreatedAt time.Time   `json:"created_at"`
	Matched   string      `json:"matched"` // its value that matches
	// LastSeenAt is the time of its last record.
	LastSeenAt time.Time `json:"last_seen_at,omitzero"`
	// SiteID is the site that raised it. SiteName is set if that is another site.
	SiteID   SiteID `json:"site_id,omitempty"`
	SiteName string `json:"site_name,omitempty"`
	// ClosedAtOrigin is set if it has the state [WorkClosedAtOrigin].
	ClosedAtOrigin bool `json:"closed_at_origin,omitempty"`
	// Person and Reason say who has closed the alert at this site, and why.
	Person string `json:"person,omitempty"`
	Reason string `json:"reason,omitempty"`
}

// RelatedCase is a case that contains a related alert.
type RelatedCase struct {
	ID     string `json:"id"`
	Title  string `json:"title"`
	Closed bool   `json:"closed"`
}
