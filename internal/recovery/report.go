package recovery

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/metric"
)

// firstContactTime is how long a site waits for a heartbeat if its backup lists no peer. It is longer than the default
// interval of heartbeats. Without it, old content could replace the newer one at a peer that joined after the backup.
const firstContactTime = 20 * time.Second

// finish ends the open recovery and reports it, when all peers have returned their alerts or the time for that is over.
// Afterwards, it removes the silent peers that have returned theirs.
func (s Site) finish(ctx context.Context) error {
	last, err := s.Last(ctx)
	if err != nil || !last.AwaitsPeers() {
		return err
	}
	peers, err := s.store.Peers(ctx, s.bus.Site().ID)
	if err != nil {
		return err
	}
	silent, err := s.awaitedPeers(ctx, peers, last.NoticedAt)
	if err != nil {
		return err
	}
	if !last.IsOpen() {
		return s.keepSilent(ctx, last, silent)
	}
	age := s.now().Sub(last.NoticedAt).Abs()
	awaitsFirstPeer := len(peers) == 0 && age < firstContactTime
	awaitsSilentPeer := len(silent) > 0 && age < federation.ReturnTime
	if awaitsFirstPeer || awaitsSilentPeer {
		return nil
	}
	withoutEdit, err := s.store.AlertsAwaitingEdit(ctx)
	if err != nil {
		return err
	}
	err = s.store.ChangeRecoveryState(ctx, func(state *recoverydb.State) {
		if state.Last.IsOpen() && state.Last.NoticedAt.Equal(last.NoticedAt) {
			state.Last.FinishedAt, state.Last.Silent = s.now().UTC(), silent
			last = state.Last
		}
	})
	if err == nil && !last.IsOpen() {
		report := Report(last)
		if len(withoutEdit) > 0 {
			report = append(report, "Alerts that are not shared until you set their label: "+list(withoutEdit)+".")
		}
		s.log.WarnContext(ctx, "recovery finished", "report", strings.Join(report, " "))
	}
	return err
}

// keepSilent removes the silent peers of a finished recovery that are not awaited any more.
func (s Site) keepSilent(ctx context.Context, last recoverydb.Recovery, awaited []federation.SiteID) error {
	hasReturned := func(peer federation.SiteID) bool { return !slices.Contains(awaited, peer) }
	if !slices.ContainsFunc(last.Silent, hasReturned) {
		return nil
	}
	return s.store.ChangeRecoveryState(ctx, func(state *recoverydb.State) {
		if state.Last.NoticedAt.Equal(last.NoticedAt) {
			state.Last.Silent = slices.DeleteFunc(state.Last.Silent, hasReturned)
		}
	})
}

// awaitedPeers returns the peers without a reconciliation in both directions that finds no loss up to the given time.
func (s Site) awaitedPeers(ctx context.Context, peers []federation.SiteID,
	upTo time.Time) ([]federation.SiteID, error) {
	results, err := s.store.Reconciliations(ctx)
	return slices.DeleteFunc(slices.Clone(peers), func(peer federation.SiteID) bool {
		in := results[deliverydb.PeerDirection{Peer: peer, Direction: federation.Inbound}]
		out := results[deliverydb.PeerDirection{Peer: peer, Direction: federation.Outbound}]
		return in.Until.After(upTo) && in.Lost == 0 && hasReturnedAll(out, upTo)
	}), err
}

// hasReturnedAll reports whether an outbound reconciliation shows that the peer has no newer alerts from up to a time.
func hasReturnedAll(out federation.Reconciliation, upTo time.Time) bool {
	return out.Until.After(upTo) && out.Extra == 0
}

// AwaitsReturn reports whether the last recovery waits for a peer to return the alerts of this site.
func (s Site) AwaitsReturn(ctx context.Context, peer federation.SiteID) (bool, error) {
	last, err := s.Last(ctx)
	if err != nil || (!last.IsOpen() && !slices.Contains(last.Silent, peer)) {
		return false, err
	}
	out, err := s.store.LastReconciliation(ctx, peer, federation.Outbound)
	return !hasReturnedAll(out, last.NoticedAt), err
}

// Report describes a recovery in sentences.
func Report(r recoverydb.Recovery) []string {
	const layout = time.DateTime + "Z"
	period := "up to " + r.NoticedAt.UTC().Format(layout)
	if !r.From.IsZero() {
		period = "from " + r.From.UTC().Format(layout) + " to " + r.NoticedAt.UTC().Format(layout)
	}
	var counts []string
	for _, peer := range slices.Sorted(maps.Keys(r.Returned)) {
		counts = append(counts, fmt.Sprintf("%d from %s", r.Returned[peer], peer))
	}
	lines := []string{
		"The database went back, and has lost any changes " + period + ".",
		"Alerts that have returned: " + list(counts) + ".",
		"Sources that are read again: " + list(r.Sources) + ".",
		"Other alerts, notes and cases from this period return only if they were shared.",
	}
	if r.IsOpen() {
		lines = append(lines, "The site is still comparing its alerts with the peers.")
	} else if len(r.Silent) > 0 {
		lines = append(lines, "Peers that had not finished, and can return more: "+list(r.Silent)+".")
	}
	return lines
}

func list[Name ~string](names []Name) string {
	if len(names) == 0 {
		return "none"
	}
	return strings.Join(textutil.Strings(names), ", ")
}

// Metrics returns a collector that reads the age of the last backup and of the last recovery at each scrape.
func (s Site) Metrics() prometheus.Collector {
	const backup, recovery = "aurora_backup_age_seconds", "aurora_recovery_age_seconds"
	return metric.Read(func(ctx context.Context, put metric.Put) error {
		state, err := s.store.RecoveryState(ctx)
		for name, at := range map[string]time.Time{backup: state.BackupAt, recovery: state.Last.NoticedAt} {
			if !at.IsZero() {
				put(name, s.now().Sub(at).Abs().Seconds())
			}
		}
		return err
	},
		metric.Figure{Name: backup, Help: "Time since auroramesh backup last succeeded. Missing if it never has."},
		metric.Figure{Name: recovery, Help: "Time since the database last went back. Missing if it never has."},
	)
}
