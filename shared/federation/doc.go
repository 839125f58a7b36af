// Package federation is the domain model: the types of sites, links, alerts and gossip, with their validation and the
// changes that keep them consistent. It does no I/O, and reads no clock (callers pass the current time). Rules that
// only a site applies, such as matching mute rules or adding a record to an alert, are with their concepts in internal.
//
// The whole project uses these terms:
//
//   - Site: a security operations centre with its own NATS server, database and functions. One site of a mesh is the
//     primary, the others are secondaries.
//   - Peer: another site of the same mesh.
//   - Link: the connection between two sites, with a status that each of them measures.
//   - Origin: the site where an alert was raised. Only the origin edits, retracts and shares it.
//   - Gate: the rule that decides which alerts pass between a site and one peer in one direction.
//   - Relay mode: the primary forwards alerts between secondaries. In direct mode each peer pulls them from the origin.
//   - Backlog: the shared alerts that the origin's stream holds for its peers.
//   - Dead letter: a message that a function could not process. It is stored until a person retries or deletes it.
//   - Reconciliation: a peer compares its alerts with those that the origin shared. The origin resends missing ones.
//
// An alert takes these steps: a client raises a [NewAlert]. [NewAlert.Validate] checks it and [NewAlert.Alert] creates
// the [Alert] of the local queue, with canonical IOCs and a dedup hash. A [Gate] decides whether it may leave, [Share]
// creates the [SharedAlert] that is sent, and [SharedAlert.Received] creates the alert of the peer's queue.
package federation
