package deliverydb

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type watchRow struct {
	bun.BaseModel `bun:"table:delivery_watch,alias:w"`
	Consumer      string            `bun:"consumer,pk"`
	Peer          federation.SiteID `bun:"peer"`
	AckFloor      int64             `bun:"ack_floor"`
	Deliveries    int64             `bun:"deliveries"`
	Waiting       int64             `bun:"waiting"`
	UnderWay      int64             `bun:"under_way"`
	Moves         int               `bun:"moves"`
	MovedAt       sqldb.Timestamp   `bun:"moved_at"`
	StalledAt     sqldb.Timestamp   `bun:"stalled_at"`
	Repairs       int               `bun:"repairs"`
	RepairedAt    sqldb.Timestamp   `bun:"repaired_at"`
}

func watchRowOf(w federation.DeliveryWatch) watchRow {
	return watchRow{
		Consumer: w.Consumer, Peer: w.Peer, AckFloor: int64(w.AckFloor), Deliveries: int64(w.Deliveries),
		Waiting: int64(w.Waiting), UnderWay: int64(w.UnderWay), Moves: w.Moves,
		MovedAt: sqldb.Stamp(w.MovedAt), StalledAt: sqldb.StampOf(w.StalledAt), Repairs: w.Repairs,
		RepairedAt: sqldb.StampOf(w.RepairedAt),
	}
}

func (r watchRow) watch() federation.DeliveryWatch {
	return federation.DeliveryWatch{
		Progress: federation.Progress{
			Peer: r.Peer, Consumer: r.Consumer, AckFloor: uint64(r.AckFloor), Deliveries: uint64(r.Deliveries),
			Waiting: int(r.Waiting), UnderWay: int(r.UnderWay),
		},
		Moves: r.Moves, MovedAt: r.MovedAt.Time, StalledAt: r.StalledAt.Pointer(), Repairs: r.Repairs,
		RepairedAt: r.RepairedAt.Pointer(),
	}
}

// DeliveryWatches returns the state of each consumer at the last check, by consumer name.
func (s Tables) DeliveryWatches(ctx context.Context) (map[string]federation.DeliveryWatch, error) {
	var rows []watchRow
	if err := s.db.Reader.NewSelect().Model(&rows).Scan(ctx); err != nil {
		return nil, sqldb.Failed("reading the delivery watches", err)
	}
	watches := make(map[string]federation.DeliveryWatch, len(rows))
	for _, r := range rows {
		watches[r.Consumer] = r.watch()
	}
	return watches, nil
}

// SaveDeliveryWatches stores the result of a check of all consumers. The parameter before is the result of the previous
// check. Only differences from it are written. The same transaction updates the status of each link whose delivery
// stalled or resumed, and adds the events to the outbox.
func (s Tables) SaveDeliveryWatches(ctx context.Context, own federation.SiteID,
	before map[string]federation.DeliveryWatch, watches []federation.DeliveryWatch, at time.Time,
	t federation.Thresholds) ([]meshdb.Change, error) {
	diff := compareWatches(own, before, watches)
	var changes []meshdb.Change
	err := s.db.Write(ctx, "saving the delivery watches", func(ctx context.Context, tx bun.Tx) (err error) {
		if len(diff.old) > 0 {
			if _, err := tx.NewDelete().Model((*watchRow)(nil)).Where("consumer IN ?", bun.Tuple(diff.old)).
				Exec(ctx); err != nil {
				return err
			}
		}
		if err := sqldb.InsertAll(ctx, tx, diff.rows, true, "", nil); err != nil {
			return err
		}
		changes, err = meshdb.SetStalled(ctx, tx, own, diff.links, diff.stalled, at, t)
		return err
	})
	if err != nil {
		return nil, err
	}
	return changes, nil
}

// watchChanges are the differences between two checks.
type watchChanges struct {
	old   []string   // names of the consumers whose rows are deleted or replaced
	rows  []watchRow // new rows
	links []string   // IDs of the links whose delivery is stalled or was stalled at the previous check
	// stalled contains, by peer, the time since which the delivery has been stalled.
	stalled map[federation.SiteID]*time.Time
}

func compareWatches(own federation.SiteID, before map[string]federation.DeliveryWatch,
	watches []federation.DeliveryWatch) watchChanges {
	l := watchChanges{stalled: map[federation.SiteID]*time.Time{}}
	gone := maps.Clone(before)
	for _, w := range watches {
		delete(gone, w.Consumer)
		if b, known := before[w.Consumer]; !known || !w.Same(b) {
			l.old, l.rows = append(l.old, w.Consumer), append(l.rows, watchRowOf(w))
		}
		if was := l.stalled[w.Peer]; w.StalledAt != nil && (was == nil || w.StalledAt.Before(*was)) {
			l.stalled[w.Peer] = sqldb.StampOf(w.StalledAt).Pointer()
		}
	}
	l.old = slices.AppendSeq(l.old, maps.Keys(gone))
	for peer := range l.stalled {
		l.links = append(l.links, federation.LinkID(own, peer))
	}
	for _, b := range before {
		if b.StalledAt != nil {
			l.links = append(l.links, federation.LinkID(own, b.Peer))
		}
	}
	return l
}

// RecordDeliveryRepair stores that the consumer of a peer was recreated, and adds an event to the outbox.
func (s Tables) RecordDeliveryRepair(ctx context.Context, own federation.SiteID, w federation.DeliveryWatch,
	at time.Time) error {
	return s.db.Write(ctx, "recording a repair", func(ctx context.Context, tx bun.Tx) error {
		row := watchRowOf(w)
		if err := sqldb.Update(ctx, tx, &row); err != nil {
			return err
		}
		e := federation.Event{Kind: federation.DeliveryRepaired, At: sqldb.Stamp(at).Time, Delivery: &w}
		return outboxdb.Enqueue(ctx, tx, at, outboxdb.EventMessage(own, e, w.Consumer, strconv.Itoa(w.Repairs)))
	})
}
