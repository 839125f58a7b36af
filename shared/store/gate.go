package store

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// PeerGate is the stored gate of a peer for one direction.
type PeerGate struct {
	Peer      federation.SiteID
	Direction federation.Direction
	federation.GateSetting
	UpdatedAt time.Time
}

type gateRow struct {
	bun.BaseModel `bun:"table:sharing_gates,alias:g"`
	Peer          federation.SiteID        `bun:"peer,pk"`
	Direction     federation.Direction     `bun:"direction,pk"`
	MinSeverity   federation.Severity      `bun:"min_severity"`
	Sources       list[string]             `bun:"sources"`
	ExceptSources list[string]             `bun:"except_sources"`
	StripIOCs     list[federation.IOCType] `bun:"strip_iocs"`
	UpdatedAt     timestamp                `bun:"updated_at"`
}

func (r gateRow) setting() federation.GateSetting {
	return federation.GateSetting{MinSeverity: r.MinSeverity, Sources: r.Sources, ExceptSources: r.ExceptSources, StripIOCs: r.StripIOCs}
}

// PeerGates returns the stored gates of all peers, in both directions. It includes gates that were reset, and gates of
// peers that the site does not know yet.
func (s *Store) PeerGates(ctx context.Context) ([]PeerGate, error) {
	var rows []gateRow
	if err := s.db.reader.NewSelect().Model(&rows).Order("peer", "direction").Scan(ctx); err != nil {
		return nil, failed("listing the gates", err)
	}
	gates := make([]PeerGate, len(rows))
	for i, r := range rows {
		gates[i] = PeerGate{Peer: r.Peer, Direction: r.Direction, GateSetting: r.setting(), UpdatedAt: r.UpdatedAt.Time}
	}
	return gates, nil
}

// Gates returns the gates of one direction. The field Peers of the result contains every known peer, and every other
// peer with a stored gate. The parameter def is the default gate, which applies to peers without a stored gate. The policy
// in force restricts all outbound gates.
func (s *Store) Gates(ctx context.Context, own federation.SiteID, d federation.Direction, def federation.Gate) (federation.Gates, error) {
	var rows *[]gateRow
	policy := new(*policyRules)
	err := s.db.readPiped(ctx, "reading the gates", func(p *pipe) {
		if rows = addGatesQuery(p, own, d); d == federation.Outbound {
			policy = s.inForce.addQuery(p)
		}
	})
	if err != nil {
		return federation.Gates{}, err
	}
	return gatesIn(*rows, d, def, (*policy).policyGate()), nil
}

// Inbound returns the rules for alerts from peers: the inbound gates, and the peers for which this site forwards
// alerts. The parameter def is the default gate, which applies to peers without a stored gate. Inbound needs only one
// round trip to the database, because it runs for every batch.
func (s *Store) Inbound(ctx context.Context, own federation.SiteID, def federation.Gate) (gates federation.Gates, forwardsFor []federation.SiteID, err error) {
	var rows *[]gateRow
	err = s.db.readPiped(ctx, "reading the gates", func(p *pipe) {
		rows = addGatesQuery(p, own, federation.Inbound)
		p.addFixed("passed peers", forwardingPeers, func(scan func(...any) error) error {
			var peer federation.SiteID
			err := scan(&peer)
			forwardsFor = append(forwardsFor, peer)
			return err
		})
	})
	if err != nil {
		return federation.Gates{}, nil, err
	}
	return gatesIn(*rows, federation.Inbound, def, nil), forwardsFor, nil
}

// gatesOf selects one row per known peer and one row per gate of the direction. It is a single statement because it
// runs for every alert.
func gatesOf(db bun.IDB, own federation.SiteID, d federation.Direction) *bun.SelectQuery {
	known := db.NewSelect().Model((*siteRow)(nil)).ColumnExpr("id AS peer, '' AS direction, '' AS min_severity, '[]' AS sources, '[]' AS except_sources, '[]' AS strip_iocs").Where("id <> ?", own)
	set := db.NewSelect().Model((*gateRow)(nil)).Column("peer", "direction", "min_severity", "sources", "except_sources", "strip_iocs").Where("direction = ?", d)
	return known.UnionAll(set)
}

// gatesIn converts the rows of [gatesOf] to gates. The parameter policy is the gate of the policy in force, or nil.
func gatesIn(rows []gateRow, d federation.Direction, def federation.Gate, policy *federation.PolicyGate) federation.Gates {
	def = policy.Default(def)
	gates := federation.Gates{Default: def.Under(policy), Peers: make(map[federation.SiteID]federation.Gate, len(rows))}
	for _, r := range rows {
		if r.Direction == d {
			gates.Peers[r.Peer] = r.setting().Over(def).Under(policy)
		} else if _, set := gates.Peers[r.Peer]; !set { // the row of a known peer; its gate may come before or after it
			gates.Peers[r.Peer] = gates.Default
		}
	}
	return gates
}

// addGatesQuery adds the query of [gatesOf] to a pipe. The rows are available after [pipe.flush].
func addGatesQuery(p *pipe, own federation.SiteID, d federation.Direction) *[]gateRow {
	rows := new([]gateRow)
	build := func(db bun.IDB) *bun.SelectQuery { return gatesOf(db, own, d) }
	p.addFixed("gates "+string(own)+" "+string(d), build, func(scan func(...any) error) error {
		var r gateRow
		err := scan(&r.Peer, &r.Direction, &r.MinSeverity, &r.Sources, &r.ExceptSources, &r.StripIOCs)
		*rows = append(*rows, r)
		return err
	})
	return rows
}

// SetGate replaces the gate of a peer in one direction. For the inbound direction it also deletes the list of alerts
// that the previous gate rejected, because the new gate may admit them.
func (s *Store) SetGate(ctx context.Context, peer federation.SiteID, d federation.Direction, g federation.GateSetting, at time.Time) (PeerGate, error) {
	return s.changeGate(ctx, peer, d, at, func(federation.GateSetting) (federation.GateSetting, error) { return g, nil })
}

// UpdateGate applies a patch to the gate of a peer in one direction. Fields that are not in the patch keep their
// values, even if several callers change the gate at the same time. If the resulting gate is invalid, nothing changes.
func (s *Store) UpdateGate(ctx context.Context, peer federation.SiteID, d federation.Direction, p federation.GatePatch, at time.Time) (PeerGate, error) {
	return s.changeGate(ctx, peer, d, at, func(g federation.GateSetting) (federation.GateSetting, error) {
		g = p.Apply(g).Canonical()
		return g, g.Validate()
	})
}

// changeGate calls change with the stored gate of a peer and replaces that gate with the result.
func (s *Store) changeGate(ctx context.Context, peer federation.SiteID, d federation.Direction, at time.Time, change func(federation.GateSetting) (federation.GateSetting, error)) (PeerGate, error) {
	row := gateRow{Peer: peer, Direction: d, UpdatedAt: stamp(at)}
	err := s.db.write(ctx, "setting the gate of "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		// This locks the row, or creates an empty one, so that changes at the same time are applied one after the other.
		if err := tx.NewInsert().Model(&row).On("CONFLICT (peer, direction) DO UPDATE").Set("updated_at = EXCLUDED.updated_at").Returning("*").Scan(ctx); err != nil {
			return err
		}
		g, err := change(row.setting())
		if err != nil {
			return err
		}
		row.MinSeverity, row.Sources, row.ExceptSources, row.StripIOCs = g.MinSeverity, g.Sources, g.ExceptSources, g.StripIOCs
		if _, err := tx.NewUpdate().Model(&row).WherePK().Exec(ctx); err != nil {
			return err
		}
		return deleteGateRejections(ctx, tx, peer, d)
	})
	if err != nil {
		return PeerGate{}, err
	}
	return PeerGate{Peer: peer, Direction: d, GateSetting: row.setting(), UpdatedAt: row.UpdatedAt.Time}, nil
}

// DeleteGate resets the gate of a peer to the default gate. The row is kept, because reconciliation needs the time of
// the reset to decide about alerts that were shared earlier.
func (s *Store) DeleteGate(ctx context.Context, peer federation.SiteID, d federation.Direction, at time.Time) error {
	none := gateRow{Peer: peer, Direction: d, UpdatedAt: stamp(at)}
	return s.db.write(ctx, "resetting the gate of "+string(peer), func(ctx context.Context, tx bun.Tx) error {
		was, err := changed(tx.NewUpdate().Model(&none).WherePK().Exec(ctx))
		if err != nil || !was {
			return err
		}
		return deleteGateRejections(ctx, tx, peer, d)
	})
}
