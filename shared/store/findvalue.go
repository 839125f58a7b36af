package store

import (
	"context"
	"time"
	"unicode/utf8"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// FindAlerts returns the newest alerts of one origin that contain a value as an IOC, a technique or an asset, and whether
// there are more than limit. Upper and lower case are equal. A technique also finds its subtechniques, and the name of a
// host also finds its full name. An empty origin stands for this site. If since is not zero, alerts without a record since
// then are ignored. The alerts have no description, raw log or lists.
func (s *Store) FindAlerts(ctx context.Context, origin federation.SiteID, term federation.SearchTerm, since time.Time, limit int) (alerts []federation.Alert, more bool, err error) {
	head := indexedPart(term.Value)
	// An alert can contain the value twice: as an IOC and as an asset.
	marks := s.db.reader.NewSelect().Model((*markRow)(nil)).Column("alert_id").Where("site = ?", origin).
		OrderExpr("created_at DESC").Limit(2 * (int64(limit) + 1))
	if term.Type == "" {
		marks = marks.Where("(head = ? OR head >= ? AND head < ?)", head, head+".", head+"/") // "/" follows "."
	} else {
		marks = marks.Where("head = ?", head)
	}
	if utf8.RuneCountInString(head) < utf8.RuneCountInString(term.Value) { // the index has only the beginning
		marks = marks.Where("?", equalsText(marks, "value", term.Value))
	}
	var rows []alertRow
	q := s.db.reader.NewSelect().Model(&rows).Column("id", "title", "severity", "status", "tlp", "source", "created_at", "updated_at",
		"shared_severity", "retraction", "retracted_at", "origin_site", "origin_name", "origin_alert_id", "origin_status",
		"raised_at", "received_at", "origin_updated_at", "first_seen_at", "last_seen_at", "observed_at").
		Where("id IN (?)", marks).OrderExpr("created_at DESC, id DESC").Limit(int64(limit) + 1)
	if !since.IsZero() {
		q = q.Where("COALESCE(last_seen_at, observed_at, created_at) >= ?", stamp(since))
	}
	if err := q.Scan(ctx); err != nil {
		return nil, false, failed("searching alerts", err)
	}
	more = len(rows) > limit
	for _, r := range rows[:min(len(rows), limit)] {
		alerts = append(alerts, r.alert())
	}
	return alerts, more, nil
}
