// Package vitals checks whether the parts of a site do their work. A part that answers requests may still have stopped
// working, so the checks examine results: a stream accepts a write, the schedules tick, a heartbeat was stored.
//
// The path /health, the metric aurora_component_up and the command doctor use these checks.
package vitals

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Problem says why a part does not work and what to do.
type Problem struct{ Cause, Solution string }

func (p *Problem) String() string { return p.Cause + "; " + p.Solution }

// JetStream returns nil if JetStream answers and every stream of the site accepts writes.
func JetStream(ctx context.Context, js jetstream.JetStream, site federation.SiteID) *Problem {
	solution := "enable it in the configuration of the NATS server " +
		"(jetstream { … }, and jetstream: enabled in the account), and check whether its disk is full"
	_, err := js.AccountInfo(ctx)
	if err != nil {
		err = fmt.Errorf("JetStream does not answer: %w", err)
	} else if err = stream.CheckWrites(ctx, js, site); err != nil {
		solution = "free disk space, then restart the NATS server: after a failed write it accepts no more " +
			"until it restarts, which auroramesh serve does by itself"
	} else {
		return nil
	}
	if errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), natsprivate.Unavailable) {
		solution = "check the load of the NATS server. Several machines need a majority, so restart none that runs: " +
			"auroramesh machines shows which to start"
	}
	return &Problem{err.Error(), solution}
}

// ServerVersion returns nil if a NATS server of the given version can run a site.
func ServerVersion(version string) *Problem {
	var major, minor int
	if n, _ := fmt.Sscanf(version, "%d.%d", &major, &minor); n < 2 || major > 2 || major == 2 && minor >= 14 {
		return nil
	}
	return &Problem{"the NATS server has version " + version + ", which cannot repeat schedules",
		"install nats-server 2.14 or newer"}
}

// Storage returns the size of the site's streams on the disk of the NATS server, and the size up to which they may
// grow. Both are in bytes.
func Storage(ctx context.Context, js jetstream.JetStream) (used, reserved uint64, err error) {
	info, err := js.AccountInfo(ctx)
	if err != nil {
		return 0, 0, fmt.Errorf("reading the usage of JetStream: %w", err)
	}
	return info.Store, info.ReservedStore, nil
}

// maxTickAge is the maximum age of the last tick. If the last tick is older, the schedules count as stopped. Normally
// there is a tick every one or two seconds, because some functions have such a short interval.
const maxTickAge = 30 * time.Second

// Schedules returns nil if the NATS server has sent a tick recently, or if the site has no schedules yet.
func Schedules(ctx context.Context, js jetstream.JetStream, site federation.SiteID) *Problem {
	return schedules(ctx, js, site, maxTickAge)
}

func schedules(ctx context.Context, js jetstream.JetStream, site federation.SiteID, maxAge time.Duration) *Problem {
	ticks, err := js.Stream(ctx, subject.TickStream(site))
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return nil
	}
	if err != nil {
		return &Problem{"the schedules cannot be read: " + err.Error(), "check the log of the NATS server"}
	}
	info := ticks.CachedInfo()
	if info.State.Msgs == 0 {
		return nil
	}
	if age := info.TimeStamp.Sub(info.State.LastTime); age > maxAge {
		return &Problem{"no schedule has run for " + age.Round(time.Second).String(), "restart the NATS server"}
	} else if age < -maxAge {
		return &Problem{"the clock of the NATS server was set back by " + (-age).Round(time.Second).String(),
			"start the functions, which correct their schedules within seconds"}
	}
	return nil
}

// Heartbeat returns nil if the site has stored its own heartbeat recently, which it does in every interval. Without new
// heartbeats, the peers regard the site as offline.
func Heartbeat(own federation.Site, interval time.Duration, now time.Time) *Problem {
	const missed = 4 // one more than a restart of the function can take
	if own.LastHeartbeatAt == nil || interval == 0 {
		return nil
	}
	age := now.Sub(*own.LastHeartbeatAt)
	if age <= missed*interval {
		return nil
	}
	return &Problem{
		fmt.Sprintf("the last heartbeat was stored %s ago, and one is due every %s", age.Round(time.Second), interval),
		"check that the function heartbeat runs and that the database accepts writes",
	}
}
