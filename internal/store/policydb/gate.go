package policydb

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// PeerGate is the stored gate of a peer for one direction.
type PeerGate struct {
	Peer      federation.SiteID
	Direction federation.Direction
	federation.GateSetting
	UpdatedAt time.Time
}

// GateRow stores a [PeerGate].
type GateRow struct {
	bun.BaseModel `bun:"table:sharing_gates,alias:g"`
	Peer          federation.SiteID              `bun:"peer,pk"`
	Direction     federation.Direction           `bun:"direction,pk"`
	MinSeverity   federation.Severity            `bun:"min_severity"`
	Sources       sqldb.List[string]             `bun:"sources"`
	ExceptSources sqldb.List[string]             `bun:"except_sources"`
	StripIOCs     sqldb.List[federation.IOCType] `bun:"strip_iocs"`
	UpdatedAt     sqldb.Timestamp                `bun:"updated_at"`
}

func (r GateRow) setting() federation.GateSetting {
	return federation.GateSetting{
		MinSeverity: r.MinSeverity, Sources: r.Sources, ExceptSources: r.ExceptSources, StripIOCs: r.StripIOCs,
	}
}

// PeerGates returns the stored gates of all peers, in both directions. It includes gates that were reset, and gates of
// peers that the site does not know yet.
func (s Tables) PeerGates(ctx context.Context) ([]PeerGate, error) {
	var rows []GateRow
	if err := s.db.Reader.NewSelect().Model(&rows).Order("peer", "direction").Scan(ctx); err != nil {
		return nil, sqldb.Failed("listing the gates", err)
	}
	gates := make([]PeerGate, len(rows))
	for i, r := range rows {
		gates[i] = PeerGate{Peer: r.Peer, Direction: r.Direction, GateSetting: r.setting(), UpdatedAt: r.UpdatedAt.Time}
	}
	return gates, nil
}

// Gates returns the gates of one direction. The field Peers of the result contains every known peer, and every other
// peer with a stored gate. The parameter def is the default gate, which applies to peers without a stored gate. The
// policy in force restricts all outbound gates.
func (s Tables) Gates(ctx context.Context, own federation.SiteID, d federation.Direction,
	def federation.Gate) (federation.Gates, error) {
	var rows *[]GateRow
	policy := new(*Rules)
	err := s.db.ReadPiped(ctx, "reading the gates", func(p *sqldb.Pipe) {
		if rows = AddGatesQuery(p, own, d); d == federation.Outbound {
			policy = s.inForce.AddQuery(p)
		}
	})
	if err != nil {
		return federation.Gates{}, err
	}
	return GatesIn(*rows, d, def, (*policy).Gate()), nil
}

// Inbound returns the rules for alerts from peers: the inbound gates, and the peers for which this site forwards
// alerts. The parameter def is the default gate, which applies to peers without a stored gate. Inbound needs only one
// round trip to the database, because it runs for every batch.
func (s Tables) Inbound(ctx context.Context, own federation.SiteID,
	def federation.Gate) (gates federation.Gates, forwardsFor []federation.SiteID, err error) {
	var rows *[]GateRow
	err = s.db.ReadPiped(ctx, "reading the gates", func(p *sqldb.Pipe) {
		rows = AddGatesQuery(p, own, federation.Inbound)
		p.AddFixed("passed peers", meshdb.ForwardingPeers, func(scan func(...any) error) error {
			var peer federation.SiteID
			err := scan(&peer)
			forwardsFor = append(forwardsFor, peer)
			return err
		})
	})
	if err != nil {
		return federation.Gates{}, nil, err
	}
	return GatesIn(*rows, federation.Inbound, def, nil), forwardsFor, nil
}

// The directions of the rows of [gatesOf] that are no gates.
const (
	holdRow  federation.Direction = "hold"  // its peer is the reason
	rulesRow federation.Direction = "rules" // its peer is [federation.Gates.Rules]
	olderRow federation.Direction = "older" // its peer gets [federation.HoldOlderPeer]
)

// gatesOf selects one row per known peer, one row per gate of the direction, one row per hold and older peer, and one
// with the number of the rules. It is a single statement because it runs for every alert.
func gatesOf(db bun.IDB, own federation.SiteID, d federation.Direction) *bun.SelectQuery {
	known := db.NewSelect().Model((*meshdb.SiteRow)(nil)).
		ColumnExpr(
			"id AS peer, '' AS direction, '' AS min_severity, '[]' AS sources, '[]' AS except_sources, '[]' AS strip_iocs").
		Where("id <> ?", own)
	set := db.NewSelect().Model((*GateRow)(nil)).
		Column("peer", "direction", "min_severity", "sources", "except_sources", "strip_iocs").Where("direction = ?", d)
	if d == federation.Inbound {
		return known.UnionAll(set)
	}
	holds := restrictiondb.SelectAlertHolds(db).ColumnExpr("reason, ?, '', '[]', '[]', '[]'", holdRow)
	rules := db.NewSelect().Model((*audiencedb.StatementRow)(nil)).
		ColumnExpr("CAST(rules AS text), ?, '', '[]', '[]', '[]'", rulesRow).Where("site = ?", own)
	older := meshdb.SelectOlderLinks(db).
		ColumnExpr("CASE WHEN site_a = ? THEN site_b ELSE site_a END, ?, '', '[]', '[]', '[]'", own, olderRow)
	return known.UnionAll(set).UnionAll(holds).UnionAll(rules).UnionAll(older)
}

// GatesIn converts the rows of [gatesOf] to gates. The parameter policy is the gate of the policy in force, or nil.
func GatesIn(rows []GateRow, d federation.Direction, def federation.Gate,
	policy *federation.PolicyGate) federation.Gates {
	def = policy.Default(def)
	for _, r := range rows {
		if r.Direction == holdRow {
			def.Hold = def.Hold.Worse(federation.HoldReason(r.Peer))
		}
	}
	gates := federation.Gates{Default: def.Under(policy), Peers: make(map[federation.SiteID]federation.Gate, len(rows))}
	for _, r := range rows {
		switch _, isSet := gates.Peers[r.Peer]; {
		case r.Direction == holdRow, r.Direction == olderRow:
		case r.Direction == rulesRow:
			gates.Rules, _ = strconv.ParseInt(string(r.Peer), 10, 64) // the column has only such numbers
		case r.Direction == d:
			gates.Peers[r.Peer] = r.setting().Over(def).Under(policy)
		case !isSet: // the row of a known peer; its gate may come before or after it
			gates.Peers[r.Peer] = gates.Default
		}
	}
	for _, r := range rows {
		if r.Direction == olderRow {
			gate := gates.For(r.Peer)
			gate.Hold = federation.HoldOlderPeer
			gates.Peers[r.Peer] = gate
		}
	}
	return gates
}

// AddGatesQuery adds the query of [gatesOf] to a pipe. The rows are available after [sqldb.Pipe.Flush].
func AddGatesQuery(p *sqldb.Pipe, own federation.SiteID, d federation.Direction) *[]GateRow {
	rows := new([]GateRow)
	build := func(db bun.IDB) *bun.SelectQuery { return gatesOf(db, own, d) }
	p.AddFixed("gates "+string(own)+" "+string(d), build, func(scan func(...any) error) error {
		var r GateRow
		err := scan(&r.Peer, &r.Direction, &r.MinSeverity, &r.Sources, &r.ExceptSources, &r.StripIOCs)
		*rows = append(*rows, r)
		return err
	})
	return rows
}

// SetGate replaces the gate of a peer in one direction. For the inbound direction it also deletes the list of alerts
// that the previous gate rejected, because the new gate may admit them.
func (s Tables) SetGate(ctx context.Context, peer federation.SiteID, d federation.Direction, g federation.GateSetting,
	at time.Time) (PeerGate, error) {
	return s.changeGate(ctx, peer, d, at, func(federation.GateSetting) (federation.GateSetting, error) { return g, nil })
}

// UpdateGate applies a patch to the gate of a peer in one direction. Fields that are not in the patch keep their
// values, even if several callers change the gate at the same time. If the resulting gate is invalid, nothing changes.
func (s Tables) UpdateGate(ctx context.Context, peer federation.SiteID, d federation.Direction, p federation.GatePatch,
	at time.Time) (PeerGate, error) {
	return s.changeGate(ctx, peer, d, at, func(g federation.GateSetting) (federation.GateSetting, error) {
		g = p.Apply(g).Canonical()
		return g, g.Validate()
	})
}

// changeGate calls change with the stored gate of a peer and replaces that gate with the result.
func (s Tables) changeGate(ctx context.Context, peer federation.SiteID, d federation.Direction, at time.Time,
	change func(federation.GateSetting) (federation.GateSetting, error)) (PeerGate, error) {
	row := GateRow{Peer: peer, Direction: d, UpdatedAt: sqldb.Stamp(at)}
	err := s.db.Write(ctx, "setting the gate of "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		// This locks the row, or creates an empty one, so that changes at the same time are applied one after the other.
		if err := tx.NewInsert().Model(&row).On("CONFLICT (peer, direction) DO UPDATE").
			Set("updated_at = EXCLUDED.updated_at").Returning("?Columns").Scan(ctx); err != nil {
			return err
		}
		g, err := change(row.setting())
		if err != nil {
			return err
		}
		was := row.setting()
		if row = gateRowOf(peer, d, g, at); was.Canonical().Equal(g.Canonical()) {
			return saveGate(ctx, tx, row)
		}
		return errors.Join(saveGate(ctx, tx, row), recordGate(ctx, tx, row))
	})
	if err != nil {
		return PeerGate{}, err
	}
	return PeerGate{Peer: peer, Direction: d, GateSetting: row.setting(), UpdatedAt: row.UpdatedAt.Time}, nil
}

// DeleteGate resets the gate of a peer to the default gate. The row is kept, because reconciliation needs the time of
// the reset to decide about alerts that were shared earlier.
func (s Tables) DeleteGate(ctx context.Context, peer federation.SiteID, d federation.Direction, at time.Time) error {
	none := GateRow{Peer: peer, Direction: d, UpdatedAt: sqldb.Stamp(at)}
	return s.db.Write(ctx, "resetting the gate of "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		was, err := sqldb.Changed(tx.NewUpdate().Model(&none).WherePK().Exec(ctx))
		if err != nil || !was {
			return err
		}
		return errors.Join(deliverydb.DeleteGateRejections(ctx, tx, peer, d), recordGate(ctx, tx, none))
	})
}

func gateRowOf(peer federation.SiteID, d federation.Direction, g federation.GateSetting, at time.Time) GateRow {
	return GateRow{
		Peer: peer, Direction: d, MinSeverity: g.MinSeverity, Sources: g.Sources, ExceptSources: g.ExceptSources,
		StripIOCs: g.StripIOCs, UpdatedAt: sqldb.Stamp(at),
	}
}

// saveGate writes an existing gate.
func saveGate(ctx context.Context, tx bun.IDB, row GateRow) error {
	if _, err := tx.NewUpdate().Model(&row).WherePK().Exec(ctx); err != nil {
		return err
	}
	return deliverydb.DeleteGateRejections(ctx, tx, row.Peer, row.Direction)
}

func recordGate(ctx context.Context, tx bun.IDB, row GateRow) error {
	key := restrictiondb.KeyGate + string(row.Peer) + "/" + string(row.Direction)
	return restrictiondb.Record(ctx, tx, key, row.setting(), row.UpdatedAt.Time)
}

// RecordGates records each stored gate as a restriction.
func RecordGates(ctx context.Context, tx bun.IDB) error {
	var rows []GateRow
	if err := tx.NewSelect().Model(&rows).Scan(ctx); err != nil {
		return err
	}
	for _, r := range rows {
		if err := recordGate(ctx, tx, r); err != nil {
			return err
		}
	}
	return nil
}

// RestoreGate sets a gate that the database has lost. The parameter of has the form PEER/DIRECTION.
func RestoreGate(ctx context.Context, tx bun.IDB, of string, g federation.GateSetting, at time.Time) error {
	peer, direction, _ := strings.Cut(of, "/")
	row := gateRowOf(federation.SiteID(peer), federation.Direction(direction), g, at)
	if _, err := tx.NewInsert().Model(&row).On("CONFLICT DO NOTHING").Exec(ctx); err != nil {
		return err
	}
	return saveGate(ctx, tx, row)
}
