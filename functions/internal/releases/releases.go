// Package releases publishes the releases of own functions (publish.go), follows those of a publisher (follow.go), and
// gives the accepted release to the runners of a function (runner.go). Its triggers are part of the function policy,
// which also has the signing key. docs/connect/functions.md describes releases.
package releases

import (
	"log/slog"
	"time"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// Config contains the settings of the site that affect releases.
type Config struct {
	Auth access.Mode
	// HasPeers is set if federation is enabled.
	HasPeers bool
}

// Triggers returns the triggers for the site to which bus is connected.
func Triggers(c Config, st *store.Store, bus *function.Bus, log *slog.Logger, now func() time.Time) []function.Trigger {
	r := releases{
		auth: c.Auth, bus: bus, own: bus.Site().ID, log: log, now: now,
		store: tables{st.FunctionTables, st.LogTables, st.MeshTables, st.RestrictionTables},
	}
	triggers := []function.Trigger{
		function.Reply(ask.ReleaseFunction, r.release),
		function.Reply(ask.RollBackFunction, r.rollBack),
		function.Reply(ask.WithdrawFunction, r.withdraw),
		function.Reply(ask.ReleaseStatus, r.status),
		function.Reply(ask.ReviewRelease, r.review),
		function.Reply(ask.ApproveRelease, r.approve),
		function.Reply(ask.RunnerRequest, r.answerRunner),
		function.OnDue(followInterval, r.followAll, function.Named(ask.ReleaseTrigger), function.Timeout(time.Minute),
			function.Routine(), function.CancelOnStop()),
	}
	if c.HasPeers {
		triggers = append(triggers, function.Reply(ask.PeerRelease(ask.AnyPeer), r.answerPublisher))
	}
	return triggers
}

// tables are the parts of the store that the triggers use.
type tables struct {
	store.FunctionTables
	store.LogTables
	store.MeshTables
	store.RestrictionTables
}

type releases struct {
	auth  access.Mode
	store tables
	bus   *function.Bus
	own   federation.SiteID
	log   *slog.Logger
	now   func() time.Time
}
