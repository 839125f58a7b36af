package intake

import (
	"context"
	"slices"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// erasures are those that this site has obeyed. An erasure travels in the site log, so it can overtake its alert.
type erasures []federation.Entry

// addErasuresQuery queues the query for the erasures of received alerts. The result is valid after [sqldb.Pipe.Flush],
// and can have erasures of other alerts.
func addErasuresQuery(p *sqldb.Pipe, b ReceivedBatch) *erasures {
	abouts := make([]string, 0, len(b.Alerts)+len(b.Rejected))
	for i := range b.Alerts {
		abouts = append(abouts, federation.AboutOf("", b.Alerts[i]))
	}
	for _, r := range b.Rejected {
		abouts = append(abouts, federation.AboutAlert(r.OriginSite, r.OriginID))
	}
	found := new(erasures)
	read := func(scan func(...any) error) error {
		var site, about, target string
		if err := scan(&site, &about, &target); err != nil {
			return err
		}
		body, err := federation.Marshal(federation.ErasureBody{Target: federation.ErasureTarget(target)})
		*found = append(*found,
			federation.Entry{Kind: federation.EntryErasure, Site: federation.SiteID(site), About: about, Body: body})
		return err
	}
	const query = "SELECT COALESCE((SELECT site FROM site_log WHERE id = er.id), ''), about, target FROM erasures AS er " +
		"WHERE target IN ('" + string(federation.EraseRawLog+"', '"+federation.EraseAlert) + "') AND about "
	p.Add(sqldb.Statement{
		Query: query + "= ANY($1)", Args: []any{abouts}, Row: read,
		Alone: func(ctx context.Context, tx bun.Tx) error { // SQLite would need longer to parse the list
			return sqldb.ReadRows(tx.QueryContext(ctx, query+"BETWEEN ? AND ?", slices.Min(abouts), slices.Max(abouts)))(read)
		},
	})
	return found
}

// applyTo returns the alerts without their erased content.
func (all erasures) applyTo(alerts []federation.Alert) []federation.Alert {
	if len(all) == 0 {
		return alerts
	}
	targets := map[string][]federation.ErasureTarget{}
	for _, e := range all {
		b, _ := e.Erasure()
		targets[e.About] = append(targets[e.About], b.Target)
	}
	alerts = slices.Clone(alerts)
	for i, a := range alerts {
		for _, target := range targets[federation.AboutOf("", a)] {
			alerts[i] = alerts[i].Erase(target, a.UpdatedAt, a.UpdatedAt)
		}
	}
	return alerts
}

// forbid reports whether a message forwards content that its origin has erased. A primary that has erased only its own
// copy still forwards the alert.
func (all erasures) forbid(m outboxdb.Outgoing) bool {
	return m.Proof != nil &&
		slices.ContainsFunc(all, func(e federation.Entry) bool { return e.Site == m.Proof.Site && e.IsErasedIn(m.Payload) })
}
