package workdb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Conditions on an entry sl of the site log.
const (
	// IsAboutAlert holds if it is about the alert a.
	IsAboutAlert = "sl.about_id = COALESCE(a.origin_alert_id, a.id) AND sl.about_site = COALESCE(a.origin_site, '')"
	// IsAssignment holds as in [federation.Owners]: an entry counts until another one lists its ID as replaced.
	IsAssignment = `sl.kind = 'owner' AND NOT EXISTS (SELECT 1 FROM site_log AS later WHERE
		later.about_id = sl.about_id AND later.kind = sl.kind AND later.body LIKE '%' || sl.id || '%')`
	// NamesOwner holds for such an assignment to somebody.
	NamesOwner = IsAssignment + ` AND sl.body NOT LIKE '%"owner":""%'`
)

// isReopened holds for a new alert a whose severity has risen after somebody had dealt with it.
const isReopened = `(a.attention_at IS NOT NULL AND a.tracking LIKE '%"reason":"` + federation.AttentionSeverity +
	`"%')`

// IsTaken returns the condition that somebody works on the alert a, as the site own sees it. The alert has a status
// beyond new here or at its origin, or an owner, or one of these two sites has added it to an open case. If a higher
// severity has reopened it, only later work counts.
func IsTaken(own federation.SiteID) sqldb.Condition {
	return bun.SafeQuery("(a.status <> 'new' OR ?)", isTakenForAll(own))
}

// IsUnattended returns the condition that other sites can page for the alert a. Unlike [IsTaken], it ignores the status
// that the site own has given to the alert of a peer, and its mute rules for such alerts.
func IsUnattended(own federation.SiteID) sqldb.Condition {
	return bun.SafeQuery(`(a.retracted_at IS NULL AND (a.origin_site IS NULL AND a.status = 'new' AND a.muted_by = '' OR
		a.origin_status NOT IN ('resolved', 'false_positive') AND a.tracking NOT LIKE '%"origin_muted":true%') AND NOT ?)
		IS TRUE`, isTakenForAll(own))
}

// isTakenForAll is [IsTaken] without the status at this site.
func isTakenForAll(own federation.SiteID) sqldb.Condition {
	return bun.SafeQuery(`(COALESCE(a.origin_status, 'new') <> 'new' AND NOT `+isReopened+` OR
		(SELECT 1 FROM site_log AS sl WHERE `+IsAboutAlert+` AND (NOT `+isReopened+` OR sl.at > a.attention_at) AND
			(`+NamesOwner+` OR sl.kind = 'status' AND sl.site = a.origin_site AND a.origin_status <> 'new') LIMIT 1)
			IS NOT NULL OR
		(SELECT 1 FROM case_alerts AS ca WHERE
			ca.about = 'alert/' || COALESCE(a.origin_site, ?) || '/' || COALESCE(a.origin_alert_id, a.id) AND
			ca.taken_at IS NOT NULL AND (NOT `+isReopened+` OR ca.taken_at > a.attention_at) AND
			NOT (SELECT closed FROM cases WHERE cases.id = ca.case_id) LIMIT 1) IS NOT NULL)`, own)
}

// PeerVerdict returns a text such as "resolved frankfurt" for an open alert a of the site own whose last change of the
// status is the closure by a person at a peer. It is empty for other alerts. It is also empty if the alert has since
// needed attention, unless the closure would otherwise have counted.
func PeerVerdict(own federation.SiteID) sqldb.Condition {
	return bun.SafeQuery(`COALESCE((SELECT CASE
			WHEN sl.site = ? OR sl.person LIKE 'function:%' THEN ''
			WHEN sl.at < a.attention_at AND (SELECT 1 FROM site_log AS d WHERE d.about_id = a.id AND
				(d.ord > sl.ord AND d.body LIKE '`+federation.DeclinePrefix+`%') IS TRUE LIMIT 1) IS NULL THEN ''
			WHEN sl.body LIKE '%"to":"resolved"%' THEN 'resolved ' || sl.site
			WHEN sl.body LIKE '%"to":"false_positive"%' THEN 'false_positive ' || sl.site END
		FROM site_log AS sl WHERE a.origin_site IS NULL AND ? AND sl.about_id = a.id AND sl.about_site = '' AND
			sl.kind = 'status' ORDER BY sl.ord DESC, sl.site LIMIT 1), '')`, own, IsNotClosed())
}

// IsInCaseSince reports whether this site or its origin has added an alert to a case since a time.
func IsInCaseSince(ctx context.Context, tx bun.IDB, about string, at time.Time) (bool, error) {
	return tx.NewSelect().TableExpr("case_alerts").Where("about = ? AND taken_at >= ?", about, sqldb.Stamp(at)).Exists(ctx)
}
