package sharing

import (
	"cmp"
	"context"

	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// previewGate applies the present gate of a peer and a new one to the newest alerts. Both include the policy.
func (s sharing) previewGate(ctx context.Context, c ask.GateChange) (ask.GatePreview, error) {
	def, filter := s.gate, federation.AlertFilter{Page: ask.Page{Limit: ask.MaxLimit}, Origin: federation.OriginLocal}
	if c.Direction == federation.Inbound {
		def, filter.Origin = federation.InboundGate(), string(c.Peer)
	}
	gates, err := s.store.Gates(ctx, s.bus.Site().ID, c.Direction, def)
	if err != nil {
		return ask.GatePreview{}, err
	}
	sensors, err := s.store.KnownSensors(ctx)
	if err != nil {
		return ask.GatePreview{}, err
	}
	alerts, err := s.store.ListAlerts(ctx, filter)
	next := c.Gate.Canonical().Over(gates.Default.WithoutPolicy()).Under(gates.Default.Policy())
	p := ask.GatePreview{Compared: len(alerts.Items), Changes: []ask.GateEffect{}}
	p.Warnings = sensorname.Check{Known: sensors}.Gate(c.Direction, c.Gate.Canonical())
	for _, a := range alerts.Items {
		before, was := decisionOn(a, gates.For(c.Peer))
		after, is := decisionOn(a, next)
		if was {
			p.Before++
		}
		if is {
			p.After++
		}
		if (was || is) && before != after {
			p.Changes = append(p.Changes, ask.GateEffect{ID: a.ID, Title: a.Title, Before: before, After: after})
		}
	}
	return p, err
}

// decisionOn describes what a gate does with an alert. It ignores a hold, which only delays alerts.
func decisionOn(a federation.Alert, g federation.Gate) (text string, isAdmitted bool) {
	if d := g.WithoutHold().Decide(cmp.Or(a.SharedSeverity, a.Severity), a.TLP, a.Sensor()); !d.Admitted {
		return "rejected: " + d.Reason, false
	}
	text = "admitted"
	for _, t := range g.Stripped(a.IOCs) {
		text += ", without " + string(t)
	}
	return text, true
}
