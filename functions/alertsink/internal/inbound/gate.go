// Package inbound decides which alerts of a peer this site stores, and reports what has become of them: in events, in a
// metric, and after a dead letter.
package inbound

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertid"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// violationAge is the time for which a violation has an effect. If a site has used the display name of another site
// within this time, its alerts are stored without a display name. While the site uses that name, each of its heartbeats
// is a new violation.
const violationAge = time.Hour

// Alert is an alert with the signature of its origin.
type Alert = function.Signed[federation.SharedAlert]

// Gate applies the inbound gates of a site.
type Gate struct {
	own    federation.SiteID
	mesh   store.MeshTables
	alerts store.AlertTables
}

// NewGate returns the gate of the site own.
func NewGate(own federation.SiteID, st *store.Store) Gate {
	return Gate{own: own, mesh: st.MeshTables, alerts: st.AlertTables}
}

// Decided is a batch after the gates have decided about it.
type Decided struct {
	Accepted []federation.Alert
	Rejected []deliverydb.RejectedAlert
	Reasons  function.Rejected // of the rejected alerts, by index in the batch
	Counts   Counts            // of the rejected alerts, and of those that this site has raised
}

// Apply decides about each alert of a batch from a peer. It drops those that this site has raised itself (echoes).
func (g Gate) Apply(ctx context.Context, gates federation.Gates, from federation.SiteID, batch []Alert,
	now time.Time) (Decided, error) {
	decisions, err := g.decide(ctx, gates, batch)
	if err != nil {
		return Decided{}, err
	}
	violations, err := g.mesh.Violations(ctx, now.Add(-violationAge))
	if err != nil {
		return Decided{}, err
	}
	all := Decided{Accepted: make([]federation.Alert, 0, len(batch)), Reasons: function.Rejected{}, Counts: Counts{}}
	for i, signed := range batch {
		alert, origin := signed.Said, signed.Proof.Site
		if origin == g.own || alert.OriginSite == g.own {
			all.Counts.add(from, "echo")
			continue
		}
		if alert.OriginSite != origin {
			return Decided{}, fault.New(fault.Invalid,
				"alert from %s names the origin %s but is signed by %s", from, alert.OriginSite, origin)
		}
		if d := decisions[i]; !d.Admitted {
			all.Reasons[i] = fmt.Sprintf("rejected by %s: %s", g.own, d.Reason)
			all.Rejected = append(all.Rejected, deliverydb.RejectedAlert{
				OriginSite: origin, OriginID: alert.OriginID, Version: max(alert.AlertVersion, 1), Rule: d.Rule, Reason: d.Reason,
				RaisedAt: alert.RaisedAt, At: now,
			})
			all.Counts.add(origin, "refused")
			continue
		}
		if slices.ContainsFunc(violations, func(v federation.Violation) bool {
			return v.Site == origin && v.Kind == federation.TakenSiteName
		}) {
			alert.OriginName = "" // the ID is shown instead
		}
		alert.IOCs.Items = gates.For(origin).Strip(alert.IOCs.Items)
		all.Accepted = append(all.Accepted, alert.Received(alertid.AtPeer(origin, alert.OriginID), now))
	}
	return all, nil
}

// decide returns the decision of the inbound gate for each alert. If another version of an alert is already stored, or
// is admitted in the same batch, decide admits the alert regardless of the gate. Otherwise this site would keep an
// outdated version after the origin had lowered the severity or retracted the alert.
func (g Gate) decide(ctx context.Context, gates federation.Gates, batch []Alert) ([]federation.Decision, error) {
	decisions := make([]federation.Decision, len(batch))
	var rejected []string // replay hashes
	for i, signed := range batch {
		alert := signed.Said
		decisions[i] = gates.For(alert.OriginSite).Decide(alert.Severity, alert.TLP, alert.Source)
		if !decisions[i].Admitted {
			rejected = append(rejected, ReplayHash(signed))
		}
	}
	if len(rejected) == 0 {
		return decisions, nil
	}
	stored, err := g.alerts.FindStored(ctx, rejected)
	if err != nil {
		return nil, err
	}
	admitted := map[string]bool{} // by replay hash
	for i, signed := range batch {
		if decisions[i].Admitted {
			admitted[ReplayHash(signed)] = true
		}
	}
	for i, signed := range batch {
		if hash := ReplayHash(signed); stored[hash] || admitted[hash] {
			decisions[i].Admitted = true
		}
	}
	return decisions, nil
}

// ReplayHash returns a hash that is the same for all versions of an alert.
func ReplayHash(signed Alert) string {
	return federation.ReplayHash(signed.Said.OriginSite, signed.Said.OriginID)
}
