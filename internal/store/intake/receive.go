package intake

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/mutedb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Arrival says what happened to an alert that arrived from a peer.
type Arrival int

// The values of [Arrival].
const (
	Replayed Arrival = iota // this version or a newer version was already stored
	Stored                  // the alert is new
	Updated                 // an older version was already stored and has been replaced
)

// ReceivedAlert is a new or updated alert from a peer, in the form in which it is stored.
type ReceivedAlert struct {
	Alert   federation.Alert
	Arrival Arrival // Stored or Updated
	// IsWorkedOn is set if the origin has set a status other than new, and has changed nothing else.
	IsWorkedOn bool
}

// ReceivedBatch has the alerts from peers that one transaction stores.
type ReceivedBatch struct {
	Alerts   []federation.Alert
	Rejected []deliverydb.RejectedAlert
	// Messages returns the messages about the new and updated alerts. It may be nil.
	Messages func([]ReceivedAlert) []outboxdb.Outgoing
	// Signed are the messages about these alerts that this site stores for its peers.
	Signed []audience.SignedAlert
	// IsLate is set if the alerts come from another site while their origin, which is the same for all, is away. That
	// site may have missed an erasure or a retraction. An alert that this site knows to be gone counts as Replayed.
	IsLate bool
}

// ReceiveBatch stores alerts from peers in one transaction. It inserts new alerts together and applies newer versions
// by the rules of [federation.Alert.Supersede]. Of several versions of one alert, only the newest is stored, and the
// others are reported as Replayed. There is one result per alert, in the same order.
//
// The transaction also stores the list of rejected alerts. If an accepted alert was rejected earlier, the earlier
// rejection is deleted.
func (s Tables) ReceiveBatch(ctx context.Context, b ReceivedBatch) (arrivals []Arrival, err error) {
	alerts, rejected, messages := b.Alerts, b.Rejected, b.Messages
	if len(alerts)+len(rejected) == 0 {
		return []Arrival{}, nil
	}
	const doing = "storing alerts from peers"
	var at time.Time
	if len(alerts) > 0 {
		at = alerts[0].UpdatedAt
	} else {
		at = rejected[0].At
	}
	store := storeReceived
	if b.IsLate {
		store = storeLate
	}
	receive := func(copies bool) error {
		fresh := alertdb.InsertNew
		if copies {
			fresh = alertdb.CopyNew
		}
		return s.db.Piped(ctx, doing, func(ctx context.Context, p *sqldb.Pipe) (err error) {
			erased := addErasuresQuery(p, b) // MuteReceived flushes it
			alerts, err := mutedb.MuteReceived(ctx, p, alerts, at)
			if err != nil {
				return err
			}
			if len(rejected) > 0 {
				tx, err := p.Flush(ctx)
				if err == nil {
					err = deliverydb.SaveRejected(ctx, tx, rejected)
				}
				if err != nil {
					return err
				}
			}
			var arrived []ReceivedAlert
			if arrivals, arrived, err = store(ctx, p, erased.applyTo(alerts), fresh); err != nil {
				return err
			}
			if err := mutedb.CountReceived(ctx, p, newlyMuted(arrived)); err != nil {
				return err
			}
			if err := saveSigned(ctx, p, b, arrivals, *erased, copies, at); err != nil || messages == nil {
				return err
			}
			out := slices.DeleteFunc(messages(arrived), erased.forbid)
			if err := outboxdb.DeleteWithdrawn(ctx, p, out); err != nil {
				return err
			}
			return outboxdb.Add(p, outboxdb.Rows(ctx, at, out))
		})
	}
	if err := s.copyOrInsert(len(alerts), receive); err != nil {
		return nil, err
	}
	return arrivals, nil
}

// newlyMuted counts the new alerts that are muted, by the ID of their mute rule.
func newlyMuted(arrived []ReceivedAlert) map[string]int {
	hidden := map[string]int{}
	for i := range arrived {
		if a := &arrived[i]; a.Arrival == Stored && a.Alert.IsMuted() {
			hidden[a.Alert.MutedBy]++
		}
	}
	return hidden
}

// copyOrInsert lets receive use COPY if that is faster for n alerts. If another transaction stores one of the alerts at
// the same time, it calls receive again for INSERT.
func (s Tables) copyOrInsert(n int, receive func(copies bool) error) error {
	if s.db.Dialect.SupportsCopy && n >= MinCopyRows {
		if err := receive(true); err == nil || !sqldb.IsConflict(err) {
			return err
		}
	}
	return receive(false)
}

// storeReceived stores alerts for [Tables.ReceiveBatch]. It stores new alerts with the function fresh. The result
// arrivals has one value per alert. The result arrived contains only the new and updated alerts, in the same order.
func storeReceived(ctx context.Context, p *sqldb.Pipe, alerts []federation.Alert,
	fresh storeNewFunc) (arrivals []Arrival, arrived []ReceivedAlert, err error) {
	arrivals = make([]Arrival, len(alerts))
	if len(alerts) == 0 {
		return arrivals, nil, nil
	}
	newest := make(map[string]int, len(alerts)) // dedup hash to index in alerts
	for i, a := range alerts {
		if j, double := newest[a.DedupHash]; !double || a.Version > alerts[j].Version {
			newest[a.DedupHash] = i
		}
	}
	rows := make([]alertdb.Row, 0, len(newest))
	for i, a := range alerts {
		if newest[a.DedupHash] == i {
			rows = append(rows, alertdb.RowOf(a))
		}
	}
	sortByOrigin(rows)
	var later []int // indexes of the alerts that may update a stored one; a first version cannot
	for _, r := range rows {
		if r.Version > 1 {
			later = append(later, newest[r.DedupHash])
		}
	}
	deliverydb.DeleteRejections(p, alerts)
	// A retracted alert has no content, so it is not stored as a new one.
	stored, err := fresh(ctx, p, slices.DeleteFunc(rows, func(r alertdb.Row) bool { return !r.RetractedAt.IsZero() }))
	if err != nil {
		return nil, nil, err
	}
	for _, r := range stored {
		arrivals[newest[r.DedupHash]] = Stored
	}
	next := map[string]federation.Alert{}
	for _, i := range later {
		if arrivals[i] != Stored {
			next[alerts[i].DedupHash] = alerts[i]
		}
	}
	updates, err := supersede(ctx, p, next)
	if err != nil {
		return nil, nil, err
	}
	for hash := range updates {
		arrivals[newest[hash]] = Updated
	}
	arrived = make([]ReceivedAlert, 0, len(alerts))
	for i, arrival := range arrivals {
		switch arrival {
		case Stored:
			arrived = append(arrived, ReceivedAlert{Alert: alerts[i], Arrival: arrival})
		case Updated:
			arrived = append(arrived, updates[alerts[i].DedupHash])
		case Replayed:
		}
	}
	return arrivals, arrived, nil
}

// sortByOrigin sorts alerts from peers by origin and ID. All transactions lock the alerts in this order, which prevents
// deadlocks. It is close to the order in which the alerts were raised, and so to the order of most indexes.
func sortByOrigin(rows []alertdb.Row) {
	slices.SortFunc(rows, func(a, b alertdb.Row) int {
		return cmp.Or(cmp.Compare(*a.OriginSite, *b.OriginSite), strings.Compare(*a.OriginAlertID, *b.OriginAlertID))
	})
}

// storeNewFunc stores those of the given alerts that are not stored yet, with their search marks, and returns them. It
// may overwrite rows.
type storeNewFunc func(ctx context.Context, p *sqldb.Pipe, rows []alertdb.Row) (stored []alertdb.Row, err error)

// MinCopyRows is the smallest number of alerts for which COPY is faster than INSERT.
const MinCopyRows = 50

// supersede replaces stored alerts by the versions from their origins that are newer, and returns these as they are
// stored. The keys of both maps are dedup hashes.
func supersede(ctx context.Context, p *sqldb.Pipe,
	next map[string]federation.Alert) (updates map[string]ReceivedAlert, err error) {
	if updates = make(map[string]ReceivedAlert, len(next)); len(next) == 0 {
		return updates, nil
	}
	tx, err := p.Flush(ctx)
	if err != nil {
		return nil, err
	}
	rows, err := alertdb.LockRows(ctx, tx, "dedup_hash", slices.Collect(maps.Keys(next)))
	if err != nil {
		return nil, err
	}
	changes := make([]alertdb.Change, 0, len(rows))
	var at time.Time
	for _, row := range rows {
		a, isNewer := row.Alert().Supersede(next[row.DedupHash])
		if !isNewer {
			continue
		}
		change, status := alertdb.Change{Was: row, Now: a}, a.Origin.Status
		changes, at = append(changes, change), a.UpdatedAt
		updates[row.DedupHash] = ReceivedAlert{
			Alert: a, Arrival: Updated,
			IsWorkedOn: status != *row.OriginStatus && status != federation.New && change.KeepsContent(),
		}
	}
	return updates, alertdb.Replace(ctx, tx, p, at, changes...)
}

// ReceiveAlerts is a short form of [Tables.ReceiveBatch] for tests and benchmarks.
func (s Tables) ReceiveAlerts(ctx context.Context, alerts []federation.Alert,
	messages func([]ReceivedAlert) []outboxdb.Outgoing, rejected ...deliverydb.RejectedAlert) (arrivals []Arrival,
	err error) {
	return s.ReceiveBatch(ctx, ReceivedBatch{Alerts: alerts, Rejected: rejected, Messages: messages})
}
