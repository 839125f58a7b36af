package federation

import (
	"math"
	"slices"
	"time"
)

// Cause is the reason why a link is not healthy.
type Cause string

// The causes. If several apply, a link reports the cause that explains the others. For example, without a transport
// connection, echoes and heartbeats are lost too.
const (
	// PeerLeaving means that the peer announced its shutdown.
	PeerLeaving Cause = "peer_leaving"
	// AuthRefused has three possible reasons: a server rejected the leafnode of an unreachable peer; the local server
	// does not permit echoes to the peer; or the peer's heartbeat is late while messages in the peer's name arrive with
	// a wrong signature.
	AuthRefused Cause = "auth_refused"
	// TransportDisconnected means that the leafnode connection to the peer is down.
	TransportDisconnected Cause = "transport_disconnected"
	// EchoLost means that echoes time out.
	EchoLost Cause = "echo_lost"
	// HeartbeatLate means that the newest heartbeat is too old.
	HeartbeatLate Cause = "heartbeat_late"
	// DeliveryStalled means that the connection works, but the peer acknowledges no alerts.
	DeliveryStalled Cause = "delivery_stalled"
	// ClockSkew means that the clocks of the two sites differ by more than [MaxClockSkew].
	ClockSkew Cause = "clock_skew"
)

// Causes returns every cause, the most specific first.
func Causes() []Cause {
	return []Cause{PeerLeaving, AuthRefused, TransportDisconnected, EchoLost, HeartbeatLate, DeliveryStalled, ClockSkew}
}

// Valid reports whether c is one of the causes.
func (c Cause) Valid() bool { return slices.Contains(Causes(), c) }

const (
	// EchoWindow is the number of echoes that a site stores per link if it sends one per second. They cover two
	// minutes. With a longer interval, it stores as many as fit in two minutes, but at least minEchoWindow.
	EchoWindow, minEchoWindow = 120, 8
	// lostAfter is the number of consecutive lost echoes after which a link counts as lossy. answeredAfter is the
	// number of consecutive answers after which the link counts as working again. It is higher than lostAfter, so that
	// a link that loses every other echo still counts as lossy.
	lostAfter, answeredAfter = 2, 3
	// FreshEcho is how long the last echo stays valid after the next echo was due.
	FreshEcho = 15 * time.Second
	// EchoEvery is the interval between echoes on a link that carries alerts.
	EchoEvery = time.Second
	// maxReordering is the largest difference between the send times of echoes that finish out of order. If an echo
	// seems to be older than that, the local clock was set back before the echo was sent.
	maxReordering = 5 * time.Second
	// rejectionValidity is how long a rejected leafnode connection counts as the reason for an unreachable peer. A
	// rejected leafnode tries to connect again within seconds.
	rejectionValidity = 15 * time.Second
	// MaxClockSkew is the largest accepted difference between the clocks of two sites.
	MaxClockSkew = 30 * time.Second
)

// EchoOutcome is the result of one echo.
type EchoOutcome string

// The outcomes of an echo.
const (
	Answered     EchoOutcome = "answered"
	Lost         EchoOutcome = "lost"         // timeout
	Disconnected EchoOutcome = "disconnected" // the peer is unreachable
	Refused      EchoOutcome = "refused"      // the peer is unreachable after a server rejected its leafnode
	Forbidden    EchoOutcome = "forbidden"    // the local server does not permit echoes to the peer
)

// Unreachable reports whether the peer has no connection.
func (o EchoOutcome) Unreachable() bool { return o == Disconnected || o == Refused }

// Echo is the result of one echo request to a peer.
type Echo struct {
	At      time.Time // time of sending, by the local clock
	Outcome EchoOutcome
	Trip    time.Duration // round-trip time; 0 unless answered
	PeerAt  time.Time     // when the peer answered, by its clock; zero unless answered
	// Every is the interval between echoes on the link. 0: the interval has not changed.
	Every time.Duration
	// Previous is an earlier echo that is not stored yet, or nil. The store ignores it if it has a newer one.
	Previous *Echo
	// ServerAnswers is set if the echo is lost only because the function of the peer does not run.
	ServerAnswers bool
	// IsExplained is set if the echo has failed together with those to the hub, and so says nothing about the peer.
	IsExplained bool
}

// EchoReply is a peer's answer to an echo.
type EchoReply struct {
	At time.Time `json:"at"` // when the peer answered, by its clock
	// Server is the name of the NATS server or cluster of the peer. Version 0.2.0 and older do not send it.
	Server string `json:"server,omitempty"`
}

// Probe holds the results of the echoes that a site sends to a peer. The zero value describes a link without
// measurements.
type Probe struct {
	At    time.Time   `json:"at"`    // when the last echo was sent
	State EchoOutcome `json:"state"` // changes after lostAfter lost or answeredAfter answered echoes
	// Trips are the round-trip times of the last echoes in microseconds, newest last. -1 stands for a lost echo. See
	// [EchoWindow] for their number.
	Trips []int64 `json:"trips"`
	// Anew is the number of echoes in Trips that were sent since the peer became reachable again. Older echoes are
	// ignored. 0: no echo is ignored.
	Anew int `json:"anew,omitempty"`
	// Timeouts contains the indexes in Trips at which a timeout follows an answer. A restart or a closed connection
	// causes none.
	Timeouts []int `json:"timeouts,omitempty"`
	// EverySeconds is the interval between echoes. 0: one second.
	EverySeconds int `json:"every_s,omitempty"`
	// OffsetMicros says how far the peer's clock was ahead of the local clock at the last answered echo. The error is
	// up to half the round-trip time.
	OffsetMicros int64 `json:"offset_us"`
	// RefusedAt is the time of the last echo with the outcome [Refused].
	RefusedAt time.Time `json:"refused_at,omitzero"`
	// StalledAt is the time since which the delivery to the peer has been stalled, or nil.
	StalledAt *time.Time `json:"stalled_at,omitempty"`
	// KeyRefusedAt is the time of the last message that was sent in the peer's name but not signed with the peer's key.
	KeyRefusedAt time.Time `json:"key_refused_at,omitzero"`
	// ConnectionError is the last error of a connection that the link needs, or nil.
	ConnectionError *ConnectionError `json:"connection_error,omitempty"`
	// ServerAnswers is that of the last [Echo].
	ServerAnswers bool `json:"server_answers,omitempty"`
	// Path is the present fault of a link to a hub through which this link passes.
	Path PathFault `json:"path,omitzero"`
	// Reach is that of the last heartbeat of the peer. It is nil for version 0.5.0 and older.
	Reach *Reach `json:"reach,omitempty"`
	// AbsentFrom is the time from which the last interruption counts as an absence. ReturnedAt is when one last ended.
	AbsentFrom time.Time `json:"absent_from,omitzero"`
	ReturnedAt time.Time `json:"returned_at,omitzero"`
}

// IsOfOlderPeer reports whether the last heartbeat of the peer came from version 0.5.0 or older.
func (p Probe) IsOfOlderPeer() bool { return p.Reach == nil }

// Works reports whether recent echoes were answered. If so, alerts can be delivered too.
func (p Probe) Works(now time.Time) bool { return p.Outcome() == Answered && p.fresh(now) }

// fresh reports whether the last echo is recent enough to describe the link. If its time is in the future, the local
// clock was set back after the echo was sent.
func (p Probe) fresh(now time.Time) bool { return within(now, p.At, FreshFor(p.every())) }

// FreshFor returns how long an echo describes a link, given the interval between echoes.
func FreshFor(every time.Duration) time.Duration {
	if every <= EchoEvery {
		return FreshEcho
	}
	return FreshEcho + every
}

// every returns the interval between echoes.
func (p Probe) every() time.Duration {
	return max(time.Duration(p.EverySeconds)*time.Second, EchoEvery)
}

// window returns the number of echoes that are stored for the link.
func (p Probe) window() int { return max(int(EchoWindow*EchoEvery/p.every()), minEchoWindow) }

// Due reports whether to send an echo now. Callers ask once per second. The parameter every is the interval between
// echoes. The parameter shift distributes the echoes of many links over that interval; see [Shift]. If the last echo
// contradicts the known state, the next one is due immediately. A lost peer is therefore detected after two echoes
// instead of two intervals.
func (p Probe) Due(now time.Time, every, shift time.Duration) bool {
	if every <= EchoEvery || p.State == "" {
		return true
	}
	return p.Doubted() || Turn(now, every, shift) != Turn(p.At, every, shift)
}

// Doubted reports whether the last echo contradicts the known state of the link.
func (p Probe) Doubted() bool {
	lost, _ := p.streak()
	return (lost > 0) == (p.State == Answered)
}

// within reports whether a and b differ by at most d.
func within(a, b time.Time, d time.Duration) bool { return a.Sub(b).Abs() <= d }

// Next returns the probe after one more echo.
//
// Concurrent echoes can finish out of order, so an echo that was sent shortly before the last one is ignored. An echo
// with a much older time counts. It shows that the local clock was set back, and ignoring it would hide an outage until
// the clock catches up.
func (p Probe) Next(e Echo) Probe {
	if e.At.Before(p.At) && within(e.At, p.At, maxReordering) {
		return p
	}
	switch {
	case e.Every > EchoEvery:
		p.EverySeconds = int(e.Every / time.Second)
	case e.Every > 0:
		p.EverySeconds = 0
	}
	if p.ServerAnswers = e.ServerAnswers; e.IsExplained {
		p.At = e.At
		return p
	}
	trip := int64(-1)
	if e.Outcome == Answered {
		if p.Path.Applies() && (e.At.After(p.Path.At) || !within(e.At, p.Path.At, FreshEcho)) {
			p.Path.IsOverridden = true
		}
		trip = e.Trip.Microseconds()
		p.OffsetMicros = e.PeerAt.Sub(e.At.Add(e.Trip / 2)).Microseconds()
	}
	timeouts := slices.Clip(p.Timeouts)
	if n := len(p.Trips); e.Outcome == Lost && n > 0 && p.Trips[n-1] >= 0 {
		timeouts = append(timeouts, n)
	}
	p.Trips = append(slices.Clone(p.Trips), trip)
	dropped := max(len(p.Trips)-p.window(), 0)
	p.Trips, p.Timeouts = p.Trips[dropped:], nil
	for _, i := range timeouts {
		if i >= dropped {
			p.Timeouts = append(p.Timeouts, i-dropped)
		}
	}
	if p.Anew > 0 {
		p.Anew++
	}
	lost, answered := p.streak()
	switch {
	case e.Outcome == Forbidden:
		p.State = Forbidden
	case e.Outcome == Refused:
		p.State, p.RefusedAt = Refused, e.At
	case e.Outcome == Disconnected && p.State == Refused && e.At.Sub(p.RefusedAt).Abs() < rejectionValidity:
	case e.Outcome == Disconnected:
		p.State = Disconnected
	case lost >= lostAfter && !p.State.Unreachable():
		p.State = Lost
	case p.State == "" && answered > 0, answered >= answeredAfter:
		if p.State.Unreachable() {
			p.Anew = answered
		}
		p.State = Answered
	}
	if p.Anew >= len(p.Trips) {
		p.Anew = 0
	}
	p.At = e.At
	return p
}

// streak returns how many of the newest echoes in a row were lost, or how many were answered. The other result is 0.
func (p Probe) streak() (lost, answered int) {
	for _, t := range slices.Backward(p.Trips) {
		switch {
		case t < 0 && answered == 0:
			lost++
		case t >= 0 && lost == 0:
			answered++
		default:
			return lost, answered
		}
	}
	return lost, answered
}

// Latency contains statistics of the echoes in one direction of a link. It covers the last [EchoWindow] echoes, or
// fewer if the peer became reachable again only recently.
type Latency struct {
	LastMs   *float64 `json:"last_ms"`   // round trip of the newest echo; null if it was lost
	MedianMs *float64 `json:"median_ms"` // null if every echo was lost, like the next two fields
	P99Ms    *float64 `json:"p99_ms"`
	JitterMs *float64 `json:"jitter_ms"` // mean difference between consecutive round trips
	// ClockOffsetMs says how far the peer's clock is ahead. The error is up to half the round-trip time.
	ClockOffsetMs *float64  `json:"clock_offset_ms"`
	Loss          float64   `json:"loss"` // share of lost echoes, 0 to 1
	Echoes        int       `json:"echoes"`
	EverySeconds  int       `json:"every_seconds,omitempty"` // interval between echoes; absent: one second
	MeasuredAt    time.Time `json:"measured_at"`             // by the clock of the site that sent the echoes
}

// Latency returns the statistics of the echoes, or nil without echoes.
func (p Probe) Latency() *Latency {
	if len(p.Trips) == 0 {
		return nil
	}
	trips := p.Trips
	if p.Anew > 0 {
		trips = trips[len(trips)-p.Anew:]
	}
	var answered []int64
	var differences int64
	for _, t := range trips {
		if t < 0 {
			continue
		}
		if n := len(answered); n > 0 {
			differences += max(t-answered[n-1], answered[n-1]-t)
		}
		answered = append(answered, t)
	}
	l := &Latency{
		EverySeconds: p.EverySeconds, Echoes: len(trips),
		Loss: float64(len(trips)-len(answered)) / float64(len(trips)), MeasuredAt: p.At,
	}
	if len(answered) == 0 {
		return l
	}
	if last := trips[len(trips)-1]; last >= 0 {
		l.LastMs = ms(float64(last))
	}
	l.JitterMs = ms(float64(differences) / float64(max(len(answered)-1, 1)))
	l.ClockOffsetMs = ms(float64(p.OffsetMicros))
	slices.Sort(answered)
	l.MedianMs, l.P99Ms = ms(float64(quantile(answered, 0.5))), ms(float64(quantile(answered, 0.99)))
	return l
}

// quantile returns the q-quantile of sorted values, such as the median for a q of 0.5.
func quantile(sorted []int64, q float64) int64 {
	return sorted[max(int(math.Ceil(q*float64(len(sorted))))-1, 0)]
}

func ms(micros float64) *float64 {
	v := math.Round(micros) / 1000
	return &v
}

// LinkView is a site's view of its link to a peer. Sites send their views in gossip, so each end of a link knows the
// view of the other end.
type LinkView struct {
	Peer    SiteID     `json:"peer"`
	Status  LinkStatus `json:"status"`
	Cause   Cause      `json:"cause,omitempty"`
	Latency *Latency   `json:"latency,omitempty"`
	At      time.Time  `json:"at"` // by the clock of the viewing site
	// Relayed reports that the primary forwards the viewing site's alerts to the peer. The peer must then not pull them
	// from the viewing site.
	Relayed bool `json:"relayed,omitempty"`
}

// View returns the local site's view of the link.
func (l Link) View(local SiteID, at time.Time) LinkView {
	return LinkView{Peer: l.Peer(local), Status: l.Status, Cause: l.Cause, Latency: l.Latency, At: at}
}

// Judge returns the status of a link, and the cause if the link is not healthy. The parameter age is the age of the
// newest heartbeat. Echoes count only while they are fresh; see [FreshFor].
func (t Thresholds) Judge(age time.Duration, p Probe, now time.Time) (LinkStatus, Cause) {
	status, cause := t.Link(age), HeartbeatLate
	if status == Healthy {
		cause = ""
	}
	if cause == HeartbeatLate && !p.KeyRefusedAt.IsZero() && now.Sub(p.KeyRefusedAt).Abs() < age {
		cause = AuthRefused // messages since the newest heartbeat had a wrong signature
	}
	if p.State = p.Outcome(); p.State == "" || !p.fresh(now) {
		return status, cause
	}
	switch skew := time.Duration(p.OffsetMicros) * time.Microsecond; {
	case p.State == Refused:
		return Down, AuthRefused
	case p.State == Forbidden:
		return status.Worse(LinkDegraded), AuthRefused
	case p.State == Disconnected:
		return Down, TransportDisconnected
	case p.State == Lost:
		return status.Worse(LinkDegraded), EchoLost
	case status == Healthy && p.StalledAt != nil:
		return LinkDegraded, DeliveryStalled
	case status == Healthy && (skew > MaxClockSkew || skew < -MaxClockSkew):
		return LinkDegraded, ClockSkew
	}
	return status, cause
}
