// Package meshmetrics exports the sites and links of the mesh, and the storage of JetStream, as metrics.
package meshmetrics

import (
	"cmp"
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/mesh/vitals"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/metric"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Metrics are the metrics of the function topologyquery.
type Metrics struct {
	topology    func(context.Context, ask.None) (federation.Topology, error)
	store       store.MeshTables
	bus         *function.Bus
	transitions *prometheus.CounterVec
}

// Register registers the metrics. Each scrape calls topology.
func Register(reg prometheus.Registerer, topology func(context.Context, ask.None) (federation.Topology, error),
	st store.MeshTables, bus *function.Bus) Metrics {
	transitions := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "aurora_link_transitions_total",
		Help: "Changes of the status of a link or of its cause, by new status and cause."}, []string{"link", "to", "cause"})
	m := Metrics{topology: topology, store: st, bus: bus, transitions: transitions}
	reg.MustRegister(transitions, m.ofTopology(), m.ofStorage())
	return m
}

// ofTopology returns a collector that reads the topology at each scrape.
func (m Metrics) ofTopology() prometheus.Collector {
	return metric.Read(func(ctx context.Context, put metric.Put) error {
		top, err := m.topology(ctx, ask.None{})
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
			m.createTransitions(l.ID)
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
		retired, err := m.store.RetiredSites(ctx)
		if err != nil {
			return err
		}
		for _, site := range retired {
			put("aurora_site_retired", 1, string(site))
		}
		violations, err := m.store.Violations(ctx, time.Time{})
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

// ofStorage returns a collector that reads the usage of JetStream at each scrape, also while the database is down.
func (m Metrics) ofStorage() prometheus.Collector {
	return metric.Read(func(ctx context.Context, put metric.Put) error {
		used, reserved, err := vitals.Storage(ctx, m.bus.JetStream())
		if err != nil {
			return err
		}
		put("aurora_jetstream_storage_bytes", float64(used))
		put("aurora_jetstream_storage_reserved_bytes", float64(reserved))
		letters, err := m.bus.JetStream().Stream(ctx, subject.DeadLetterStream(m.bus.Site().ID))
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
func (m Metrics) createTransitions(link string) {
	m.transitions.WithLabelValues(link, string(federation.Healthy), "")
	m.transitions.WithLabelValues(link, string(federation.LinkDegraded), string(federation.EchoLost))
	m.transitions.WithLabelValues(link, string(federation.Down), string(federation.TransportDisconnected))
	m.transitions.WithLabelValues(link, string(federation.Down), string(federation.HeartbeatLate))
}

// CountTransition counts a change of a link. Only one replica receives each event, so each change is counted once.
func (m Metrics) CountTransition(_ context.Context, e federation.Event) error {
	if e.Transition != nil {
		m.transitions.WithLabelValues(e.Transition.ID, e.Transition.To, string(e.Transition.Cause)).Inc()
	}
	return nil
}
