package store

import (
	"time"

	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/internal/store/audiencedb"
	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/internal/store/deliverydb"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/internal/store/indicatordb"
	"github.com/auroramesh/auroramesh/internal/store/intake"
	"github.com/auroramesh/auroramesh/internal/store/listdb"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sourcedb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/upkeep"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// This file names the parameters and results of the methods for the users of the store. For the fields of a type, pass
// the right side of its alias to go doc.

// MigrationState reports whether one migration of this program has been applied to the database.
type MigrationState = sqldb.MigrationState

// Limits limits how many connections one process opens to a PostgreSQL server, and how long a statement may take.
type Limits = sqldb.Limits

// Account is a person who signs in at this site.
type Account = access.Account

// AccountLink is the link with which a person sets a password.
type AccountLink = access.AccountLink

// AccountList lists the people of this site.
type AccountList = access.AccountList

// RoleChange gives a person another role, or removes them.
type RoleChange = accessdb.RoleChange

// Release says what a person has left behind at their removal, or when they got a lower role.
type Release = access.Release

// Colleagues lists the names to which work can be assigned.
type Colleagues = people.Colleagues

// Credentials are the secrets with which a person signs in.
type Credentials = people.Credentials

// NewAccount describes a person to add.
type NewAccount = access.NewAccount

// NewSession describes a session to open.
type NewSession = accessdb.NewSession

// Role determines what a person may do.
type Role = access.Role

// AuditQuery selects audit records.
type AuditQuery = accessdb.AuditQuery

// NewErasure is the order of a person to erase content.
type NewErasure = upkeep.NewErasure

// DueErasure is an erasure whose content is gone from the tables, and may still be in streams.
type DueErasure = upkeep.DueErasure

// Restriction is one change of something that limits what leaves a site, or who may use it.
type Restriction = restrictiondb.Restriction

// Outgoing is a message to publish.
type Outgoing = outboxdb.Outgoing

// Queued is a message in the outbox.
type Queued = outboxdb.Queued

// Confirmed is a message of the outbox that needs no further work: its stream has confirmed it, or it only withdrew an
// alert.
type Confirmed = outboxdb.Confirmed

// Place is the position in the stream at which a version of an alert was published.
type Place = outboxdb.Place

// Sharing says whether a local alert has been published for one peer.
type Sharing = outboxdb.Sharing

// Echoed is the result of [meshdb.Tables.RecordEchoes].
type Echoed = meshdb.Echoed

// Change is a status change of a link or a site.
type Change = meshdb.Change

// GossipResult is the result of storing one gossip message of a peer.
type GossipResult = meshdb.GossipResult

// Routes describes how alerts travel between this site and its peers.
type Routes = meshdb.Routes

// Roster is the signed roster of a site.
type Roster = meshdb.Roster

// RelayedPeer is a peer that gets this site's alerts from the primary.
type RelayedPeer = meshdb.RelayedPeer

// NewEntry is an entry that a person at this site writes about a stored alert or a case.
type NewEntry = logdb.NewEntry

// FilePart is a part of a file: one or more chunks of [federation.FileChunk] bytes.
type FilePart = logdb.FilePart

// FileChunk is one chunk of a file.
type FileChunk = logdb.FileChunk

// LogRead says from which position this site reads the log of a peer.
type LogRead = logdb.LogRead

// SharedGroup counts local alerts that every gate treats alike, because they have the same severity, label and source.
type SharedGroup = deliverydb.SharedGroup

// Acknowledged says which messages a peer has acknowledged for certain severities.
type Acknowledged = deliverydb.Acknowledged

// ReceivedCount counts the alerts that this site has received from a peer.
type ReceivedCount = deliverydb.ReceivedCount

// PeerRejectionAge is how long a rejection by a peer is stored.
const PeerRejectionAge = deliverydb.PeerRejectionAge

// PeerRejection reports that a peer could not store an alert of this site and therefore rejected it.
type PeerRejection = deliverydb.PeerRejection

// StreamPart selects messages of the stream of shared alerts.
type StreamPart = deliverydb.StreamPart

// ReceivedVersion is the newest version of an alert that this site stored or rejected.
type ReceivedVersion = deliverydb.ReceivedVersion

// PeerDirection is one direction of the alert exchange with a peer.
type PeerDirection = deliverydb.PeerDirection

// RuleDeadLetter is the Rule of a [RejectedAlert] that was not rejected by a gate.
const RuleDeadLetter = deliverydb.RuleDeadLetter

// RejectedAlert describes an alert of a peer that this site has rejected, with the reason.
type RejectedAlert = deliverydb.RejectedAlert

// NotificationLimits say when a message is complete.
type NotificationLimits = notifydb.NotificationLimits

// NotificationOutcome says what happens to a message after an attempt to send it.
type NotificationOutcome = notifydb.NotificationOutcome

// Source is the stored state of a source of records.
type Source = sourcedb.Source

// SourceClaim says that a worker runs a source until a certain time.
type SourceClaim = sourcedb.Claim

// CaseRequest is a request to write entries about a case.
type CaseRequest = casedb.CaseRequest

// Deciding has the settings with which a site decides about the closures of its peers.
type Deciding = casedb.Deciding

// CaseFilter selects a page of cases.
type CaseFilter = casedb.CaseFilter

// Matches are the newest alerts that match a question.
type Matches = listdb.Matches

// PageRequest selects a page of the matches of a query.
type PageRequest = querydb.PageRequest

// Selection is a query with all that is needed to answer it.
type Selection = querydb.Selection

// SensorNames contains the names of the sensors that a site knows.
type SensorNames = sensorname.Known

// SearchedIndicator is an indicator with the result of the search for it.
type SearchedIndicator = indicatordb.SearchedIndicator

// PeerGate is the stored gate of a peer for one direction.
type PeerGate = policydb.PeerGate

// Policy is the policy that this site applies.
type Policy = policydb.Policy

// NewRecord is a record from a sensor or client that is yet to be stored; see [federation.Record].
type NewRecord = intake.NewRecord

// ShareFunc returns the messages that send one version of an alert to the peers.
type ShareFunc = intake.ShareFunc

// StoredRecord is the result of storing a [NewRecord].
type StoredRecord = intake.StoredRecord

// StoredRecords is the result of [intake.Tables.RaiseAlerts].
type StoredRecords = intake.StoredRecords

// Arrival says what happened to an alert that arrived from a peer.
type Arrival = intake.Arrival

// The values of [Arrival].
const (
	Replayed = intake.Replayed // this version or a newer version was already stored
	Stored   = intake.Stored   // the alert is new
	Updated  = intake.Updated  // an older version was already stored and has been replaced
)

// ReceivedAlert is a new or updated alert from a peer, in the form in which it is stored.
type ReceivedAlert = intake.ReceivedAlert

// EntriesRequest asks for the next entries of a site log.
type EntriesRequest = logsync.EntriesRequest

// EntriesPage is one page of a site log.
type EntriesPage = logsync.EntriesPage

// EventMessage returns the message that publishes an event at its own site. The parameter about identifies the thing
// that changed, for example by an alert ID.
func EventMessage(own federation.SiteID, e federation.Event, about ...string) Outgoing {
	return outboxdb.EventMessage(own, e, about...)
}

// StoredMessages returns the messages with the events about new alerts. An event about a single alert contains the
// alert. An event about several alerts contains only their IDs.
func StoredMessages(own federation.SiteID, at time.Time, alerts []federation.Alert) []Outgoing {
	return outboxdb.StoredMessages(own, at, alerts)
}

// Function is an own function with the state of its schedule.
type Function = functiondb.Function

// Call is an event for one own function.
type Call = functiondb.Call

// Attempt is the outcome of one attempt to make a [Call].
type Attempt = functiondb.Attempt

// ReleaseProblem is [functiondb.ReleaseProblem].
type ReleaseProblem = functiondb.ReleaseProblem

// ReleaseDecision is [functiondb.ReleaseDecision].
type ReleaseDecision = functiondb.ReleaseDecision

// ChangingResult is a successful [Attempt] whose result has a note, a triage or alerts.
type ChangingResult = intake.ChangingResult

// RecoveryState is [recoverydb.State].
type RecoveryState = recoverydb.State

// Recovery is [recoverydb.Recovery].
type Recovery = recoverydb.Recovery

// StreamPosition is [recoverydb.Position].
type StreamPosition = recoverydb.Position

// ClockState is [recoverydb.Clock].
type ClockState = recoverydb.Clock

// ReceivedBatch is [intake.ReceivedBatch].
type ReceivedBatch = intake.ReceivedBatch

// SignedQuery is [audiencedb.SignedQuery].
type SignedQuery = audiencedb.SignedQuery

// StatusMessages returns the messages for events that report nothing but a new status of their alerts, other than new.
func StatusMessages(own federation.SiteID, events []federation.Event) []Outgoing {
	return outboxdb.StatusMessages(own, events)
}

// Types of the method UpdateAlerts.
type (
	// AlertChanges is one change of several alerts.
	AlertChanges = intake.AlertChanges
	// ChangedAlert is its result for one of them.
	ChangedAlert = intake.ChangedAlert
)

// IsErasedIn reports whether a message of a stream contains content that an erasure removes.
func IsErasedIn(message []byte, erasure federation.Entry) bool {
	return erasure.IsErasedIn(message) || indicatordb.IsErasedIn(message, erasure)
}

// HasErasedReason reports whether the copy of a restriction has a reason that an erasure removes.
func HasErasedReason(message []byte, erasure federation.Entry) bool {
	return upkeep.HasErasedReason(message, erasure)
}

// TimelineMessages returns the messages with the events about alerts that cause no notification and no call. The
// parameter batch is unique for the transaction.
func TimelineMessages(own federation.SiteID, at time.Time, alertIDs []string, batch string) []Outgoing {
	return outboxdb.TimelineMessages(own, at, alertIDs, batch)
}
