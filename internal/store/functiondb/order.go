package functiondb

import (
	"context"
	"strconv"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// aboveAlerts is the urgency of a call about a link, a case or a schedule. That of an alert is the rank of its
// severity.
const aboveAlerts = 10

// place sets the urgency, the rule and the turn of new calls about alerts and sightings, which come in storms. Calls on
// demand keep their order.
func place(ctx context.Context, tx bun.IDB, rows []callRow, at time.Time) error {
	var placed []*callRow
	var ids []string
	for i := range rows {
		if r := &rows[i]; r.Rank != rankDemand && (r.AlertID != "" || r.Event.V.Sighting != nil) {
			placed, ids = append(placed, r), append(ids, r.AlertID)
		}
	}
	if len(placed) == 0 {
		return nil
	}
	var alerts []struct {
		ID       string
		Severity federation.Severity
		alertrule.Rule
	}
	if err := tx.NewSelect().Model((*alertdb.Row)(nil)).Where("?", sqldb.In("id", ids)).
		ColumnExpr("id, severity, title, origin_site AS origin, COALESCE(origin_source, source) AS sensor").
		Scan(ctx, &alerts); err != nil {
		return err
	}
	indexes := make(map[string]int, len(alerts))
	for i, a := range alerts {
		indexes[a.ID] = i
	}
	rules := make([]string, len(placed))
	for n, r := range placed {
		r.Rule, r.Urgency = r.Function+"/"+strconv.Itoa(r.Rank)+"/", federation.High.Rank()
		if i, ok := indexes[r.AlertID]; ok {
			r.Rule, r.Urgency = r.Rule+alerts[i].Key(alerts[i].Severity), alerts[i].Severity.Rank()
		}
		rules[n] = r.Rule
	}
	turns, err := sqldb.AssignTurns(ctx, tx, "function_calls", rules, at)
	for n, turn := range turns {
		placed[n].Turn = turn
	}
	return err
}
