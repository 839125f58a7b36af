package topologyquery

import (
	"cmp"
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/mesh/vitals"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/metric"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// metrics returns a collector that reads the topology at each scrape.
func (q query) metrics() prometheus.Collector {
	return metric.Read(func(ctx context.Context, put metric.Put) error {
		top, err := q.topology(ctx, ask.None{})
		if err != nil {
			return err
		}
		roles := map[federation.SiteID]string{}
		for _, s := range top.Sites {
			if roles[s.ID] = string(s.Role); s.Role == federation.RolePrimary && !s.Local {
				put("aurora_link_to_primary", 1, federation.LinkID(top.SiteID, s.ID))
			}
			for _, status := range federation.SiteStatuses() {
				put("aurora_site_status", oneIf(s.Status == status), string(s.ID), string(status))
			}
		}
		for _, l := range top.Links {
			q.createTransitions(l.ID)
			peer := string(l.Peer(top.SiteID))
			for _, status := range federation.LinkStatuses() {
				put("aurora_link_status", oneIf(l.Status == status), peer, string(status))
			}
			put("aurora_link_follows", oneIf(l.Follows != ""), peer)
			if l.LastHeartbeatAt != nil {
				put("aurora_link_last_heartbeat_timestamp_seconds", float64(l.LastHeartbeatAt.UnixMicro())/1e6, peer)
			}
			if latency := l.Probe.Latency(); latency != nil {
				put("aurora_link_echo_loss_ratio", latency.Loss, peer)
			}
		}
		isPut := map[[2]string]bool{} // two lines of the standby can lose packets
		for _, f := range top.Findings {
			if key := [2]string{string(f.Subject), string(f.Kind)}; !isPut[key] {
				isPut[key] = true
				put("aurora_link_finding", 1, key[0], cmp.Or(roles[f.Subject], "relay"), key[1], string(f.Status))
			}
		}
		retired, err := q.store.RetiredSites(ctx)
		if err != nil {
			return err
		}
		for _, site := range retired {
			put("aurora_site_retired", 1, string(site))
		}
		violations, err := q.store.Violations(ctx, time.Time{})
		for _, v := range violations {
			put("aurora_site_violation_timestamp_seconds", float64(v.At.UnixMicro())/1e6, string(v.Site), string(v.Kind))
		}
		return err
	},
		metric.Figure{Name: "aurora_site_status", Labels: []string{"id", "status"},
			Help: "1 for the current status of a site as this site sees it, 0 for the others."},
		metric.Figure{Name: "aurora_site_retired", Labels: []string{"id"},
			Help: "1 for each site that the primary has retired."},
		metric.Figure{Name: "aurora_link_status", Labels: []string{"peer", "status"},
			Help: "1 for the current status of the link to a peer, 0 for the others."},
		metric.Figure{Name: "aurora_link_finding", Labels: []string{"subject", "role", "kind", "status"},
			Help: "1 for each cause for which links of this site are down or degraded. The subject is the site or relay that " +
				"has failed. With the kind no_hub, it is the hub of this site, but the own line may have failed instead."},
		metric.Figure{Name: "aurora_link_to_primary", Labels: []string{"link"},
			Help: "1 for the link of this site to the primary."},
		metric.Figure{Name: "aurora_link_follows", Labels: []string{"peer"},
			Help: "1 if the failure of another link explains the state of the link to a peer, otherwise 0."},
		metric.Figure{Name: "aurora_link_last_heartbeat_timestamp_seconds", Labels: []string{"peer"},
			Help: "When the last heartbeat of a peer arrived, in seconds since 1970."},
		metric.Figure{Name: "aurora_link_echo_loss_ratio", Labels: []string{"peer"},
			Help: "Share of the recent echoes to a peer that were lost, from 0 to 1. After an interruption of the link, " +
				"only later echoes count."},
		metric.Figure{Name: "aurora_site_violation_timestamp_seconds", Labels: []string{"id", "kind"},
			Help: "When an enrolled site last did something that only another site may do, in seconds since 1970. Kinds: " +
				"server_name (its NATS server uses the name of another site), permissions (it used a subject without " +
				"permission), primary (it claims to be the primary) and site_name (it uses the display name of another site)."},
	)
}

// storageMetrics returns a collector that reads the usage of JetStream at each scrape, also while the database is down.
func (q query) storageMetrics() prometheus.Collector {
	return metric.Read(func(ctx context.Context, put metric.Put) error {
		used, reserved, err := vitals.Storage(ctx, q.bus.JetStream())
		if err != nil {
			return err
		}
		put("aurora_jetstream_storage_bytes", float64(used))
		put("aurora_jetstream_storage_reserved_bytes", float64(reserved))
		letters, err := q.bus.JetStream().Stream(ctx, subject.DeadLetterStream(q.bus.Site().ID))
		if err == nil {
			put("aurora_dead_letters", float64(letters.CachedInfo().State.Msgs))
		}
		return err
	},
		metric.Figure{Name: "aurora_dead_letters", Help: "Dead letters that have been neither retried nor deleted."},
		metric.Figure{Name: "aurora_jetstream_storage_bytes",
			Help: "Size of the streams of the site on the disk of the NATS server."},
		metric.Figure{Name: "aurora_jetstream_storage_reserved_bytes",
			Help: "Maximum size of all streams of the site. The disk of the NATS server must have at least this size."},
	)
}

func oneIf(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// createTransitions creates the counters for the usual changes of a link with the value 0, because Prometheus misses
// the first increase of a counter that does not start at 0.
func (q query) createTransitions(link string) {
	q.transitions.WithLabelValues(link, string(federation.Healthy), "")
	q.transitions.WithLabelValues(link, string(federation.LinkDegraded), string(federation.EchoLost))
	q.transitions.WithLabelValues(link, string(federation.Down), string(federation.TransportDisconnected))
	q.transitions.WithLabelValues(link, string(federation.Down), string(federation.HeartbeatLate))
}

// countTransition counts a change of a link. Only one replica receives each event, so each change is counted once.
func (q query) countTransition(_ context.Context, e federation.Event) error {
	if e.Transition != nil {
		q.transitions.WithLabelValues(e.Transition.ID, e.Transition.To, string(e.Transition.Cause)).Inc()
	}
	return nil
}
