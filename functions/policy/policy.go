// Package policy manages the rules of a site: its mute rules, and the policy that one site publishes for all sites.
//
// A policy is an entry of the site log that names its files. Each site applies only the newest policy of the publisher
// in its settings, after it has stored all files. The store then applies the rules to the gates and to new alerts. This
// function also applies changed mute rules to the alerts that are already open, and runs the triggers of package
// releases.
package policy

import (
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/internal/peermute"
	"github.com/auroramesh/auroramesh/functions/internal/releases"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Config contains the settings of the function.
type Config struct {
	Gate federation.Gate // outbound gate for peers without a gate of their own
	// ReportNotShared lets a trial of the publisher count the alerts that the gate for the publisher keeps back.
	ReportNotShared bool
	Releases        releases.Config
}

// New returns the policy function for the site to which bus is connected.
func New(c Config, st *store.Store, bus *function.Bus, reg prometheus.Registerer, log *slog.Logger,
	now func() time.Time) function.Function {
	p := policy{c.Gate, c.ReportNotShared, tablesOf(st), bus, log, now}
	reg.MustRegister(p.metrics())
	triggers := []function.Trigger{
		function.Reply(ask.MuteRules, p.list),
		function.Reply(ask.AddMuteRule, p.add),
		function.Reply(peermute.Add, p.add, function.Parallel(1)),
		function.Reply(ask.DeleteMuteRule, p.remove),
		function.Reply(ask.PreviewMuteRule, p.preview),
		function.Reply(ask.PolicyStatus, p.status),
		function.Reply(ask.PolicyFile, p.file),
		function.Reply(ask.TryPolicy, p.try),
		function.Reply(ask.PublishPolicy, p.publish),
		function.OnDue(followInterval, p.follow, function.Named("follow"), function.Timeout(followTimeout),
			function.CancelOnStop()),
		function.Every(applyInterval, p.apply, function.Named("apply")),
	}
	triggers = append(triggers, releases.Triggers(c.Releases, st, bus, log, now)...)
	if !c.Gate.Closed {
		triggers = append(triggers, function.Reply(ask.PeerTryPolicy(ask.AnyPeer), p.answerTry))
	}
	return function.Function{
		Name:        ask.Policy,
		Description: "Applies the policy of all sites, and manages the mute rules of this one.",
		Triggers:    triggers,
		Checks:      []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type policy struct {
	gate            federation.Gate
	reportNotShared bool
	store           tables
	bus             *function.Bus
	log             *slog.Logger
	now             func() time.Time
}
