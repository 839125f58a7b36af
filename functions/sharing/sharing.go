// Package sharing manages the sharing gates: it lists and changes them, and previews their decisions on an alert. The
// functions alertintake, peeradmit and alertsink apply the gates. It also keeps the copy of the site's restrictions in
// JetStream, and runs the schedule of package recovery.
package sharing

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/recovery/restriction"
	"github.com/auroramesh/auroramesh/internal/sharing/policyeffect"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
)

// New returns the sharing function for the site to which bus is connected. gate is the outbound gate for peers without
// a gate of their own. If federation is disabled, the caller passes a closed gate.
func New(gate federation.Gate, st *store.Store, bus *function.Bus, reg prometheus.Registerer, log *slog.Logger,
	now func() time.Time) function.Function {
	s := sharing{gate, tablesOf(st), restriction.New(st, bus, !gate.Closed, now), bus, now}
	rec := recovery.New(st, bus, log, now)
	reg.MustRegister(holdMetrics(st.RestrictionTables), rec.Metrics())
	return function.Function{
		Name:        ask.Sharing,
		Description: "Manages the sharing gates of the peers and previews their decisions.",
		Triggers: []function.Trigger{
			function.Reply(ask.PreviewSharing, s.preview),
			function.Reply(admin.PreviewGate, s.previewGate, function.Parallel(1)),
			function.Reply(ask.SharingGates, s.gates),
			function.Reply(ask.SetGate, s.set),
			function.Reply(ask.UpdateGate, s.update),
			function.Reply(ask.ResetGate, s.reset),
			function.Reply(ask.SharingHolds, s.holds),
			function.OnDue(copyInterval, s.copyRestrictions, function.Named("copy"), function.CancelOnStop(),
				function.Lingering(100*time.Millisecond), function.AsFallback()),
			rec.Trigger(),
		},
		Streams: []jetstream.StreamConfig{stream.Restrictions(bus.Site().ID)},
		Checks:  []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type sharing struct {
	gate  federation.Gate
	store tables
	copy  restriction.Copy
	bus   *function.Bus
	now   func() time.Time
}

// preview returns the decision of each known peer's outbound gate on an alert.
func (s sharing) preview(ctx context.Context, n federation.NewAlert) (ask.SharingPreview, error) {
	own := s.bus.Site().ID
	peers, err := s.store.Peers(ctx, own)
	if err != nil {
		return ask.SharingPreview{}, err
	}
	gates, err := s.store.Gates(ctx, own, federation.Outbound, s.gate)
	if err != nil {
		return ask.SharingPreview{}, err
	}
	severity, explanation, err := s.severity(ctx, n, gates.Default.Policy())
	if err != nil {
		return ask.SharingPreview{}, err
	}
	p := ask.SharingPreview{SiteID: own, Severity: n.Severity, TLP: n.TLP.OrDefault(), Gate: s.defaultGate(gates.Default),
		Peers: []ask.PeerDecision{}}
	for _, peer := range peers {
		gate := gates.For(peer)
		d := ask.PeerDecision{Peer: peer, Decision: gate.Decide(severity, n.TLP, n.Source),
			StrippedIOCs: []federation.IOCType{}}
		d.Reason = explanation + d.Reason
		if d.Admitted {
			d.StrippedIOCs = gate.Stripped(n.IOCs.Items)
		}
		p.Peers = append(p.Peers, d)
	}
	sensors, err := s.store.KnownSensors(ctx)
	if _, isSource := sensors.BySource[n.Source]; isSource { // any other name may be that of a new sensor
		p.Warnings = sensorname.Check{Known: sensors, HideOthers: true}.Exact("", sensors.Own, []string{n.Source})
	}
	return p, err
}

// severity returns the severity with which the gates decide about an alert, and explains a change by the policy.
func (s sharing) severity(ctx context.Context, n federation.NewAlert,
	policy *federation.PolicyGate) (severity federation.Severity, explanation string, err error) {
	if isMuted, err := s.isMuted(ctx, n); err != nil || isMuted {
		return federation.MutedSeverity, "", err
	}
	if policy == nil {
		return n.Severity, "", nil
	}
	inForce, err := s.store.Policy(ctx)
	if err != nil {
		return "", "", err
	}
	severity = policyeffect.NewSeverityRules(inForce.Rules.Severity).Applied(n.Alert("", s.now()), policy.MayWiden)
	if severity != n.Severity {
		explanation = fmt.Sprintf("policy %d sets the severity %s; ", policy.Number, severity)
	}
	return severity, explanation, nil
}

// isMuted reports whether a mute rule would hide the alert.
func (s sharing) isMuted(ctx context.Context, n federation.NewAlert) (bool, error) {
	rules, err := s.store.MuteRules(ctx)
	if err != nil {
		return false, err
	}
	now := s.now()
	rules = slices.DeleteFunc(rules, func(r federation.MuteRule) bool { return !r.Until.After(now) })
	return mute.Rules(rules).Match(n.Alert("", now)) != "", nil
}

func (s sharing) defaultGate(gate federation.Gate) ask.SharingGate {
	g := ask.SharingGate{
		Federation: !gate.Closed, MinSeverity: gate.WithoutPolicy().MinSeverity, TLPs: federation.ShareableTLPs(),
	}
	if p := gate.Policy(); p != nil {
		g.Policy = &ask.PolicyGate{Number: p.Number, GateSetting: p.GateSetting}
	}
	return g
}

func (s sharing) gates(ctx context.Context, _ ask.None) (ask.SharingOverview, error) {
	own := s.bus.Site().ID
	gates, err := s.store.Gates(ctx, own, federation.Outbound, s.gate)
	if err != nil {
		return ask.SharingOverview{}, err
	}
	all := ask.SharingOverview{SiteID: own, Default: s.defaultGate(gates.Default), Gates: []ask.PeerGate{}}
	known, err := s.store.Peers(ctx, own)
	if err != nil {
		return all, err
	}
	set, err := s.store.PeerGates(ctx)
	if err != nil {
		return all, err
	}
	all.Gates = append(all.Gates, peerGates(gates.Default.WithoutPolicy(), known, set)...)
	sensors, err := s.store.KnownSensors(ctx)
	if err != nil {
		return all, err
	}
	check := sensorname.Check{Known: sensors, HideOthers: true}
	for i, g := range all.Gates {
		all.Gates[i].Warnings = check.Gate(g.Direction, admin.GateSetting(g))
	}
	return all, nil
}

func (s sharing) set(ctx context.Context, c ask.GateChange) (ask.PeerGate, error) {
	return s.change(ctx, c.GateOf, func() error {
		_, err := s.store.SetGate(ctx, c.Peer, c.Direction, c.Gate.Canonical(), s.now())
		return err
	})
}

func (s sharing) update(ctx context.Context, u ask.GateUpdate) (ask.PeerGate, error) {
	return s.change(ctx, u.GateOf, func() error {
		_, err := s.store.UpdateGate(ctx, u.Peer, u.Direction, u.Patch, s.now())
		return err
	})
}

func (s sharing) reset(ctx context.Context, g ask.GateOf) (ask.PeerGate, error) {
	return s.change(ctx, g, func() error { return s.store.DeleteGate(ctx, g.Peer, g.Direction, s.now()) })
}

// change calls save to store a change of a gate, applies it and returns the effective gate. When it returns without an
// error, no alert that the gate now rejects leaves this site.
func (s sharing) change(ctx context.Context, g ask.GateOf, save func() error) (ask.PeerGate, error) {
	own := s.bus.Site().ID
	if g.Peer == own {
		return ask.PeerGate{}, badfield.Error("the gate is not valid",
			"peer", string(g.Peer), "the id of another site; a site has no gate for itself")
	}
	if err := save(); err != nil {
		return ask.PeerGate{}, err
	}
	if err := s.compareGates(ctx); err != nil {
		return ask.PeerGate{}, err
	}
	_ = s.copyRestrictions(ctx)                               // the schedule repeats it, and reports the error
	if g.Direction == federation.Outbound && !s.gate.Closed { // without federation, the peers have no consumers
		if _, err := function.Ask(ctx, s.bus, own, ask.AdmitPeers, ask.None{}); err != nil {
			return ask.PeerGate{}, fault.New(fault.Unavailable,
				"the gate is stored, but not yet applied to the alerts for %s: %v", g.Peer, err)
		}
		// The peers learn whether this site is stricter than the policy. The next heartbeat also says it.
		_ = extrabeat.Ask(s.bus, extrabeat.Now, extrabeat.ToAll)
	}
	all, err := s.gates(ctx, ask.None{})
	if err != nil {
		return ask.PeerGate{}, err
	}
	for _, gate := range all.Gates {
		if gate.Peer == g.Peer && gate.Direction == g.Direction {
			return gate, nil
		}
	}
	outbound := s.gate
	outbound.MinSeverity = all.Default.MinSeverity
	return peerGate(outbound, g, false, nil), nil // the gate of an unknown peer was reset
}

// compareGates records whether an outbound gate has become stricter. Each heartbeat does so too, but would miss a gate
// that changes twice in between.
func (s sharing) compareGates(ctx context.Context) error {
	gates, err := s.store.Gates(ctx, s.bus.Site().ID, federation.Outbound, s.gate)
	if err == nil && gates.Rules > 0 {
		_, err = s.store.CompareGates(ctx, s.bus.Site().ID, gates, s.now())
	}
	return err
}
