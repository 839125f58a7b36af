package ledger

import (
	"cmp"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// metrics holds the gauges of the outbound deliveries, by peer, and of the last reconciliations, by peer and direction.
type metrics struct {
	pending, oldest, stored, rejected, unproved *prometheus.GaugeVec

	lost, duplicated, extra, compared, age *prometheus.GaugeVec

	peers *atomic.Pointer[[]federation.SiteID] // that may have gauges
}

func newMetrics(reg prometheus.Registerer) metrics {
	gauge := func(name, help string, labels ...string) *prometheus.GaugeVec {
		g := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "aurora_federation_" + name, Help: help}, labels)
		reg.MustRegister(g)
		return g
	}
	return metrics{
		peers: new(atomic.Pointer[[]federation.SiteID]),
		pending: gauge("deliveries_pending", "Messages that a peer has not acknowledged yet. Each change of an alert "+
			"is one message. In relay mode: alerts whose delivery is not proved yet.", "peer"),
		oldest: gauge("delivery_oldest_pending_seconds", "Age of the oldest alert that a peer has not acknowledged, or 0. "+
			"In relay mode: time for which this site has had no proof that the peer has all alerts.", "peer"),
		stored: gauge("deliveries_stored", "Messages that a peer has stored. In relay mode: only alerts that the last "+
			"reconciliation compared.", "peer"),
		rejected: gauge("deliveries_refused", "Messages that a peer has rejected, or stored as dead letters. In relay mode: "+
			"only alerts that the last reconciliation compared.", "peer"),
		unproved: gauge("delivery_unproved_seconds", "Time since the last proof that a peer has all alerts. Only in relay "+
			"mode.", "peer"),

		lost: gauge("reconciliation_lost", "Alerts that the last reconciliation found missing at the receiving site. Alerts "+
			"that were on their way or rejected do not count.", "peer", "direction"),
		duplicated: gauge("reconciliation_duplicated", "Alerts that the last reconciliation found twice at the receiving "+
			"site.", "peer", "direction"),
		extra: gauge("reconciliation_extra", "Alerts that the last reconciliation found only at the receiving site, because "+
			"the origin has lost them. Lost changes of an alert count too.", "peer", "direction"),
		compared: gauge("reconciliation_compared", "Alerts that the last reconciliation compared.", "peer", "direction"),
		age:      gauge("reconciliation_age_seconds", "Time since the last reconciliation.", "peer", "direction"),
	}
}

// keepOnly deletes the gauges of all peers but the given ones, which must be sorted.
func (m metrics) keepOnly(peers []federation.SiteID) {
	for _, peer := range *cmp.Or(m.peers.Swap(&peers), &peers) {
		if _, known := slices.BinarySearch(peers, peer); !known {
			deletePeer(peer, m.pending, m.oldest, m.stored, m.rejected, m.unproved, m.lost, m.duplicated, m.extra,
				m.compared, m.age)
		}
	}
}

func deletePeer(peer federation.SiteID, gauges ...*prometheus.GaugeVec) {
	for _, g := range gauges {
		g.DeletePartialMatch(prometheus.Labels{"peer": string(peer)})
	}
}

// setDelivery sets the gauges of an outbound delivery. A peer that is revoked or not admitted yet has none, because its
// figures are unknown.
func (m metrics) setDelivery(d federation.Delivery, now time.Time) {
	peer := string(d.Peer)
	if d.ProvedUntil != nil {
		m.unproved.WithLabelValues(peer).Set(max(now.Sub(*d.ProvedUntil), 0).Seconds())
	} else {
		m.unproved.DeleteLabelValues(peer)
	}
	if d.Pending == nil {
		deletePeer(d.Peer, m.pending, m.oldest, m.stored, m.rejected)
		return
	}
	m.pending.WithLabelValues(peer).Set(float64(*d.Pending))
	m.stored.WithLabelValues(peer).Set(float64(*d.Stored))
	m.rejected.WithLabelValues(peer).Set(float64(*d.Refused))
	age := 0.0
	if d.OldestPendingSeconds != nil {
		age = *d.OldestPendingSeconds
	}
	m.oldest.WithLabelValues(peer).Set(age)
}

// setReconciliations sets the gauges of the last reconciliations with the given peers, which must be sorted.
func (m metrics) setReconciliations(last map[deliverydb.PeerDirection]federation.Reconciliation,
	peers []federation.SiteID, now time.Time) {
	for of, r := range last {
		if _, known := slices.BinarySearch(peers, of.Peer); !known {
			continue
		}
		labels := []string{string(of.Peer), string(of.Direction)}
		m.lost.WithLabelValues(labels...).Set(float64(r.Lost))
		m.duplicated.WithLabelValues(labels...).Set(float64(r.Duplicated))
		m.extra.WithLabelValues(labels...).Set(float64(r.Extra))
		m.compared.WithLabelValues(labels...).Set(float64(r.Compared))
		m.age.WithLabelValues(labels...).Set(max(now.Sub(r.At), 0).Seconds())
	}
}
