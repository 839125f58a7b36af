// Package natsprivate names the private fields and the texts of nats-server on which the product relies. They are no
// part of its API, so each update can change them.
//
// Add a constant here before you use a further one. The tests of this package then require the code of nats-server that
// it stands for, and a row in docs/design/dependencies.md.
package natsprivate

// Private fields, which the package hubdial reaches by reflection.
const (
	// Dialer is the field of server.LeafNodeOpts with the function that dials a hub.
	Dialer = "dialer"
	// Resolver is the field of server.LeafNodeOpts that resolves the name of a hub.
	Resolver = "resolver"
	// Options is the field of server.Server with its present options.
	Options = "opts"
	// OptionsLock is the field of server.Server that guards [Options].
	OptionsLock = "optsMu"
)

// Parts of lines in the log.
const (
	// Leafnode is the kind of a connection between a site and its hub.
	Leafnode = "Leafnode"
	// ConnectionClosed stands between the kind of a connection and the reason for its end.
	ConnectionClosed = " connection closed: "
	// LeafnodeError precedes an error that the hub has sent. The error is in single quotes.
	LeafnodeError = "Leafnode Error "
	// AuthorizationViolation is the error that a hub sends to a site that it rejects.
	AuthorizationViolation = "Authorization Violation"
	// AuthenticationError appears in the log of a hub when it rejects a site.
	AuthenticationError = "authentication error"
	// RouteFailed reports a failed attempt to reach another machine of the cluster.
	RouteFailed = "trying to connect to route"
	// StoreClosed reports a consumer of a server that is stopping.
	StoreClosed = "store is closed"
	// NoQuorum reports a stream or a consumer that lacks the majority of its servers.
	NoQuorum = "NO quorum"
	// FallingBehind reports a slow member of a cluster. It omits the first letter, whose case differs between lines.
	FallingBehind = "alling behind"
	// TraceLeafnode stands between the address of a leafnode and its number in a trace.
	TraceLeafnode = " - lid"
	// TraceSent precedes a message that the server sends in a trace.
	TraceSent = "->> "
)

// Parts of errors, statuses and reports.
const (
	// DuplicateConnection is the reason for closing a leafnode whose server has connected a second time.
	DuplicateConnection = "Duplicate Remote LeafNode Connection"
	// ProtocolViolation is the reason for closing a leafnode that has used a subject without permission.
	ProtocolViolation = "Protocol Violation"
	// WriteError is in the health check of a stream, a consumer or a cluster that has failed to write.
	WriteError = "write error"
	// NoSuchClient is in the answer to a request to close a connection that has already ended.
	NoSuchClient = "no such client"
	// Unavailable is in the error of a JetStream that has no leader.
	Unavailable = "temporarily unavailable"
	// DeniedSubject is the format of the subject in the error about a missing permission.
	DeniedSubject = "%q"
	// BatchCompleted is the status after the last message of a pull request.
	BatchCompleted = "Batch Completed"
	// LeadershipChange is the status of a pull request whose consumer has moved to another server.
	LeadershipChange = "Leadership Change"
	// ExceedsMaxBytes is in the status of a pull request that has no room for the next message.
	ExceedsMaxBytes = "Exceeds MaxBytes"
)
