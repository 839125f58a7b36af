// Package subject defines the names of all subjects, streams and consumers of the mesh.
//
// These subjects are exchanged between sites:
//
//	aurora.federation.health.<site_id>        gossip of a site
//	aurora.federation.echo.<site_id>          echo requests to a site, for the latency
//	aurora.federation.refused.<site_id>       a server rejected the leafnode of this site
//	aurora.federation.reconcile.<origin>.<peer>.<step>
//	                                          requests of a reconciliation, and heartbeats for one peer
//	aurora.federation.ack.<stream>.<consumer>.<...>
//	                                          acknowledgements of a peer
//	aurora.alerts.federation.<severity>       shared alerts, captured by the origin's stream
//	aurora.alerts.federation.<severity>.to.<site_id>
//	                                          shared alerts for one peer
//	aurora.alerts.federation.<severity>.via.<site_id>
//	                                          shared alerts that the primary forwards to one peer
//	aurora.alerts.federation.<severity>.from.<origin>
//	                                          shared alerts that the primary forwards for an origin
//
// All other subjects belong to one site and contain its ID:
//
//	aurora.site.<site_id>.<function>.<endpoint>          requests to a function
//	aurora.site.<site_id>.schedule.<function>.<trigger>  message schedules of the server
//	aurora.site.<site_id>.tick.<function>.<trigger>      messages that a schedule sends
//	aurora.site.<site_id>.event.<kind>                   events of the site
//	aurora.site.<site_id>.nudge.<function>               wakes a function, without payload
//	aurora.site.<site_id>.nudge.<function>.<trigger>     wakes a function, with the work as payload
//	aurora.site.<site_id>.deadletter.<function>          messages that a function could not process
//	aurora.site.<site_id>.sharing.restriction            copies of the changes of gates, keys and labels
//	aurora.site.<site_id>.ack.<stream>.<consumer>.<...>  acknowledgements within the site
//
// Without the site ID, a peer could answer a request that is meant for a function of another site.
//
// The subjects aurora.server.> are local to a site. Its NATS server reports connections there.
package subject

import (
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// AllHealth matches the gossip of all sites.
	AllHealth = "aurora.federation.health.*"
	// AllAlerts matches all shared alerts.
	AllAlerts = "aurora.alerts.federation.>"
	// Connected is the subject of the server's reports of new connections.
	Connected = "aurora.server.connected"
	// Disconnected is the subject of the server's reports of closed connections.
	Disconnected = "aurora.server.disconnected"
	// Connections is the subject at which the server lists the connections of the account.
	Connections = "$SYS.REQ.ACCOUNT.PING.CONNZ"
	// Servers is a subject on which each server of a cluster answers.
	Servers = "$SYS.REQ.ACCOUNT.PING.STATZ"
	// MachineParts is the subject on which the machines of a site exchange the changes of their directories. They use
	// the system account, which neither a function nor another site can use.
	MachineParts = "aurora.machines.parts"
	// Refused matches the server's reports of rejected connections.
	Refused = "aurora.server.refused.*"
	// AllRefused matches the reports of rejected leafnodes that the primary and relays send to all sites.
	AllRefused = "aurora.federation.refused.*"
)

// Health returns the subject of a site's gossip.
func Health(site federation.SiteID) string { return "aurora.federation.health." + string(site) }

// RefusedSite returns the subject of the message that tells all sites that the given site's leafnode was rejected.
func RefusedSite(site federation.SiteID) string { return "aurora.federation.refused." + string(site) }

// HealthSite returns the site in a subject that [Health] returned.
func HealthSite(subj string) federation.SiteID {
	return federation.SiteID(strings.TrimPrefix(subj, "aurora.federation.health."))
}

// Signed reports whether messages with this subject carry the signature of their site. This is true for gossip and
// shared alerts. Requests between sites are signed separately. Echoes are not signed, because they contain only a time,
// or a request for further echoes.
func Signed(subj string) bool {
	return strings.HasPrefix(subj, "aurora.federation.health.") || strings.HasPrefix(subj, "aurora.alerts.federation.") ||
		strings.HasPrefix(subj, "aurora.federation.reconcile.") && strings.HasSuffix(subj, ".heartbeat")
}

// HealthFor returns the subject of a heartbeat for one peer. It has the form of [Reconcile], which all hubs permit.
func HealthFor(peer, sender federation.SiteID) string { return Reconcile(peer, sender, "heartbeat") }

// AlertFor returns the only peer that gets a shared alert with this subject, or an empty ID if all peers get it.
func AlertFor(subj string) federation.SiteID {
	_, peer, _ := strings.Cut(strings.TrimPrefix(subj, "aurora.alerts.federation."), ".to.")
	return federation.SiteID(peer)
}

// Echo returns the subject on which a site answers echo requests.
func Echo(site federation.SiteID) string { return "aurora.federation.echo." + string(site) }

// Reconcile returns the subject of one step of a reconciliation, which the peer requests from the origin. The subject
// contains the peer, so that permissions can limit a site to its own ID. "*" as the peer matches all peers. In the step
// "held" the roles are reversed: the first parameter is the site that answers, and the second is the origin that asks.
func Reconcile(origin, peer federation.SiteID, step string) string {
	return "aurora.federation.reconcile." + string(origin) + "." + string(peer) + "." + step
}

// ReconcilePeer returns the peer in a subject that [Reconcile] returned.
func ReconcilePeer(subj string) federation.SiteID {
	parts := strings.Split(subj, ".")
	return federation.SiteID(parts[max(len(parts)-2, 0)])
}

// Alert returns the subject of a site's shared alerts with one severity.
func Alert(s federation.Severity) string { return "aurora.alerts.federation." + string(s) }

// AlertTo returns the subject of shared alerts for one peer.
func AlertTo(s federation.Severity, peer federation.SiteID) string {
	return Alert(s) + ".to." + string(peer)
}

// AlertVia returns the subject of shared alerts that the primary forwards to one peer. "*" as the peer matches all
// peers.
func AlertVia(s federation.Severity, peer federation.SiteID) string {
	return Alert(s) + ".via." + string(peer)
}

// AlertFrom returns the subject with which the primary forwards the alerts of an origin to all peers. "*" as the origin
// matches all origins.
func AlertFrom(s federation.Severity, origin federation.SiteID) string {
	return Alert(s) + ".from." + string(origin)
}

// ValidForward reports whether the primary may forward an alert to another site with the subject subj. The parameter
// signed is the subject that the origin of the alert signed. The parameter to is the receiving site.
func ValidForward(subj, signed string, origin, to federation.SiteID) bool {
	for _, s := range federation.Severities() {
		switch signed {
		case Alert(s):
			return subj == AlertFrom(s, origin) || subj == AlertTo(s, to)
		case AlertVia(s, to):
			return subj == AlertTo(s, to)
		}
	}
	return false
}

// ForwardTarget returns the severity of an alert and the only peer to which the primary forwards it. The peer is empty
// if the alert is for all peers. ok is false if the primary must not forward the alert. The parameter signed is the
// subject that the origin of the alert signed.
func ForwardTarget(signed string) (s federation.Severity, peer federation.SiteID, ok bool) {
	for _, s := range federation.Severities() {
		if signed == Alert(s) {
			return s, "", true
		}
		if peer, via := strings.CutPrefix(signed, Alert(s)+".via."); via {
			return s, federation.SiteID(peer), true
		}
	}
	return "", "", false
}

// AlertRecipient returns the only peer that gets an alert with a subject, or "" if it is for all peers.
func AlertRecipient(subj string) federation.SiteID {
	for _, s := range federation.Severities() {
		for _, prefix := range []string{AlertTo(s, ""), AlertVia(s, "")} {
			if peer, ok := strings.CutPrefix(subj, prefix); ok {
				return federation.SiteID(peer)
			}
		}
	}
	return ""
}

// AnySite is the wildcard that stands for all sites in a subject.
const AnySite federation.SiteID = "*"

// AlertsOf returns the filters that match all shared alerts with one severity, including those for one peer.
func AlertsOf(s federation.Severity) []string { return []string{Alert(s), Alert(s) + ".>"} }

// Matches reports whether a subject matches a filter with the NATS wildcards "*" and ">".
func Matches(filter, subj string) bool {
	want, have := strings.Split(filter, "."), strings.Split(subj, ".")
	for i, w := range want {
		if w == ">" {
			return len(have) > i
		}
		if i >= len(have) || w != "*" && w != have[i] {
			return false
		}
	}
	return len(want) == len(have)
}

// Function returns the subject of an endpoint of a function.
func Function(site federation.SiteID, function, endpoint string) string {
	return local(site) + function + "." + endpoint
}

// Schedule returns the subject under which the schedule of a trigger is stored.
func Schedule(site federation.SiteID, function, trigger string) string {
	return local(site) + "schedule." + function + "." + trigger
}

// Tick returns the subject of the messages that the schedule of a trigger sends.
func Tick(site federation.SiteID, function, trigger string) string {
	return local(site) + "tick." + function + "." + trigger
}

// Ticks returns the filters for all schedules and ticks of a site.
func Ticks(site federation.SiteID) []string {
	return []string{local(site) + "schedule.>", local(site) + "tick.>"}
}

// Event returns the subject of a site's events of one kind.
func Event(site federation.SiteID, kind federation.EventKind) string {
	return local(site) + "event." + string(kind)
}

// Events returns the filter for all events of a site.
func Events(site federation.SiteID) string { return local(site) + "event.>" }

// Nudge returns the subject that wakes a function when there is work in the database. The message has no payload and
// may be lost, because the function also checks periodically.
func Nudge(site federation.SiteID, function string) string { return local(site) + "nudge." + function }

// HandOver returns the subject that wakes a trigger of a function. The payload of the message is the work, so the
// function does not have to read it from the database, which contains it too.
func HandOver(site federation.SiteID, function, trigger string) string {
	return Nudge(site, function) + "." + trigger
}

// DeadLetter returns the subject of a function's dead letters.
func DeadLetter(site federation.SiteID, function string) string {
	return local(site) + "deadletter." + function
}

// DeadLetters returns the filter for all dead letters of a site.
func DeadLetters(site federation.SiteID) string { return local(site) + "deadletter.>" }

func local(site federation.SiteID) string { return "aurora.site." + string(site) + "." }

// AlertStream returns the name of the stream with an origin's shared alerts. The name contains the site, because an
// acknowledgement contains the names of stream and consumer but not the JetStream domain. If the names were equal, two
// origins would accept each other's acknowledgements.
func AlertStream(origin federation.SiteID) string { return "ALERTS_" + string(origin) }

// AlertConsumer returns the name of a peer's durable consumer for all alerts except critical ones; see
// [AlertConsumers].
func AlertConsumer(peer federation.SiteID) string { return string(peer) }

// Lane is one of a peer's durable consumers at an origin's alert stream.
type Lane struct {
	Consumer   string
	Severities []federation.Severity
}

// AlertConsumers returns the lanes of a peer. Critical alerts have their own lane, so that they never wait for other
// alerts. The name of its consumer contains an underscore. It never equals the name of another peer's consumer, because
// site IDs contain no underscore.
func AlertConsumers(peer federation.SiteID) []Lane {
	urgent := func(s federation.Severity) bool { return s == federation.Critical }
	return []Lane{
		{AlertConsumer(peer) + "_critical", []federation.Severity{federation.Critical}},
		{AlertConsumer(peer), slices.DeleteFunc(federation.Severities(), urgent)},
	}
}

// AlertConsumerInfo returns the JetStream API subject for the state of a peer's consumer at an origin.
func AlertConsumerInfo(origin, peer federation.SiteID) string {
	return ConsumerInfo(origin, AlertStream(origin), AlertConsumer(peer))
}

// ConsumerInfo returns the JetStream API subject for the state of a consumer.
func ConsumerInfo(site federation.SiteID, stream, consumer string) string {
	return "$JS." + Domain(site) + ".API.CONSUMER.INFO." + stream + "." + consumer
}

// ConsumerNext returns the JetStream API subject for pull requests to a consumer.
func ConsumerNext(site federation.SiteID, stream, consumer string) string {
	return "$JS." + Domain(site) + ".API.CONSUMER.MSG.NEXT." + stream + "." + consumer
}

// ConsumerPeer returns the peer whose lane has the given consumer name.
func ConsumerPeer(consumer string) federation.SiteID {
	peer, _, _ := strings.Cut(consumer, "_")
	return federation.SiteID(peer)
}

// rawAck is the prefix of the server's own acknowledgement subjects. NATS permits them on every leafnode, regardless of
// its permissions. Therefore, deployed servers ignore acknowledgements with this prefix; see infra/nats.
const rawAck = "$JS.ACK."

// RawAcks matches all acknowledgements with the server's own subjects.
const RawAcks = rawAck + ">"

// ForgedAck matches acknowledgements that arrived with the server's own subjects and were redirected. Functions do not
// subscribe to it; it helps to detect forged acknowledgements.
const ForgedAck = "aurora.server.forged-ack.>"

// Access is a subject on which nothing is published. The server has a subject mapping for it, which identifies the
// version of the server's sites.conf.
const Access = "aurora.server.access"

// AckProbe returns a subject on which the server answers only if it expects acknowledgements with the subjects of
// [Ack].
func AckProbe(site federation.SiteID) string { return local(site) + "ack" }

// OwnAcks returns the source and the destination of a subject mapping. It maps the acknowledgements of a site's
// functions to the site's own consumers.
func OwnAcks(site federation.SiteID) (from, to string) {
	return local(site) + "ack.*.*.*.*.*.*.*", rawAck + "$1.$2.$3.$4.$5.$6.$7"
}

// PeerAcks returns the source and the destination of a subject mapping. It maps the acknowledgements of peers to an
// origin's alert stream.
func PeerAcks(origin federation.SiteID) (from, to string) {
	return peerAck + AlertStream(origin) + ".*.*.*.*.*.*", rawAck + AlertStream(origin) + ".$1.$2.$3.$4.$5.$6"
}

// PeerAcksOf returns the filter for a peer's acknowledgements to one consumer. "*" matches any stream.
func PeerAcksOf(stream, consumer string) string { return peerAck + stream + "." + consumer + ".>" }

const peerAck = "aurora.federation.ack."

// Ack returns the subject with which a function at one site acknowledges a message from a consumer at the origin. The
// parameter reply is the reply subject of the message. Some servers do not expect acknowledgements with the returned
// subject; see [AckProbe].
func Ack(site, origin federation.SiteID, reply string) string {
	rest, raw := strings.CutPrefix(reply, rawAck)
	switch {
	case !raw:
		return reply
	case site == origin:
		return local(site) + "ack." + rest
	}
	return peerAck + rest
}

// Elected returns the subject on which a cluster reports the new leader of a consumer, which has no pull requests yet.
func Elected(stream, consumer string) string {
	return "$JS.EVENT.ADVISORY.CONSUMER.LEADER_ELECTED." + stream + "." + consumer
}

// DeletedStreams is the filter for the server's advisories about deleted streams.
const DeletedStreams = "$JS.EVENT.ADVISORY.STREAM.DELETED.*"

// Refusals returns the filter for the server's advisories about shared alerts that a peer has terminated, which means
// that the peer did not store them.
func Refusals(origin federation.SiteID) string {
	return "$JS.EVENT.ADVISORY.CONSUMER.MSG_TERMINATED." + AlertStream(origin) + ".*"
}

// RefusalStream returns the name of the stream that stores the advisories of [Refusals] until they are in the origin's
// database.
func RefusalStream(origin federation.SiteID) string { return "REFUSALS_" + string(origin) }

// RefusalConsumer is the durable consumer of the [RefusalStream]. The replicas of the function "ledger" share it.
const RefusalConsumer = "ledger_refusals"

// EventStream returns the name of the stream with a site's events.
func EventStream(site federation.SiteID) string { return "EVENTS_" + string(site) }

// CapturedBy returns the name of the stream in which a site stores shared alerts or events with the given subject. The
// name is empty for other subjects.
func CapturedBy(site federation.SiteID, subj string) string {
	switch {
	case Matches(AllAlerts, subj):
		return AlertStream(site)
	case Matches(Events(site), subj):
		return EventStream(site)
	case subj == Receipt(site):
		return ReceiptStream(site)
	}
	return ""
}

// TickStream returns the name of the stream with a site's schedules and ticks.
func TickStream(site federation.SiteID) string { return "TICKS_" + string(site) }

// DeadLetterStream returns the name of the stream with a site's dead letters.
func DeadLetterStream(site federation.SiteID) string { return "DEADLETTERS_" + string(site) }

// Restriction returns the subject of the copies of a site's restrictions.
func Restriction(site federation.SiteID) string { return local(site) + "sharing.restriction" }

// LinkMetrics returns the subject on which every process of a site that measures links answers with these metrics.
func LinkMetrics(site federation.SiteID) string { return local(site) + "topologyquery.metrics" }

// RestrictionStream returns the name of the stream with the copies of a site's restrictions.
func RestrictionStream(site federation.SiteID) string { return "RESTRICTIONS_" + string(site) }

// Receipt returns the subject of the messages that name the completed notifications and calls of a site.
func Receipt(site federation.SiteID) string { return local(site) + "sharing.receipt" }

// ReceiptStream returns the name of the stream with the messages of [Receipt].
func ReceiptStream(site federation.SiteID) string { return "RECEIPTS_" + string(site) }

// TickConsumer returns the name of the durable consumer that the replicas of a function share for one trigger.
func TickConsumer(function, trigger string) string { return function + "_" + trigger }

// Inbox returns the inbox prefix of a site's connections. Permissions use it to decide which site may receive replies.
func Inbox(site federation.SiteID) string { return "_INBOX." + string(site) }

// PullInbox returns the subject on which a pull gets the messages of a site. inbox is a new inbox of the connection.
// The result is longer than any other inbox, so that a hub can allow it for that site alone. The hub then announces the
// subscription only to that site. Otherwise, its announcements would grow with the cube of the number of sites.
func PullInbox(inbox string, origin federation.SiteID) string {
	return inbox + ".pull.from.one.site." + string(origin)
}

// LocalInbox returns the inbox prefix of a connection that sends no requests to peers. It is too long for the
// permissions of the other sites, so a hub does not announce it to each of them.
func LocalInbox(site federation.SiteID) string { return Inbox(site) + ".for.use.in.this.site" }

// IsInbox reports whether a reply subject is an inbox of the site, or of any connection if site is empty.
func IsInbox(reply string, site federation.SiteID) bool {
	if tokens := strings.SplitN(reply, ".", 4); len(tokens) == 4 && tokens[0] == "_GR_" {
		reply = tokens[3] // a gateway between regions adds its cluster and server
	}
	if site == "" {
		return strings.HasPrefix(reply, Inbox(""))
	}
	return strings.HasPrefix(reply, Inbox(site)+".")
}

// Domain returns the JetStream domain of a site.
func Domain(site federation.SiteID) string { return string(site) }
