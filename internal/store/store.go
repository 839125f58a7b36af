// Package store is the database of a site. It works on PostgreSQL, for a site with several machines, and on SQLite, for
// a single machine and the demo.
//
// Callers pass and receive domain values; rows and SQL stay inside the store. The store has no clock: callers pass the
// current time. All times are stored in UTC with microseconds.
//
// A write and the messages about it are committed in one transaction: for example an alert and its copies for the
// peers, or a new status and its event. The function alertrelay then reads the messages with [outboxdb.Tables.Outbox],
// publishes them and confirms them with [outboxdb.Tables.Published]. A crash therefore loses no message. At worst a
// message is published twice, with the same message ID.
//
// Any number of replicas may use the same database. If several make the same change at the same time, the database
// decides which of them succeeds: only one creates the alert, and only one reports that a link went down.
//
// # Parts
//
// A [Store] has all methods of the parts below. Code that needs only some parts should hold only these. To read the
// documentation of a method or the fields of a type, name its internal package:
//
//	go doc meshdb.Tables.Sites
//	go doc outboxdb.Outgoing
//
// [Database] is [sqldb.Database], for migrations, readiness and closing: Close, Migrate, Migrations, Readable, Ready,
// ServerConnections, Stats, SupportsConcurrentWrites.
//
// [RecoveryTables] is [recoverydb.Tables], for the state of recoveries and of the clock: ChangeRecoveryState,
// OnNewServer, RecoveryState.
//
// [RestrictionTables] is [restrictiondb.Tables], for the copies of restrictions, holds and the tokens of peers:
// CheckToken, EndLostHold, ForgetCopies, HasRestriction, Holds, KeepToken, LastCopy, NewestRestriction, Restrictions,
// SetHold, TokenRestrictions, Uncopied.
//
// [AccessTables] is [accessdb.Tables], for people, API keys, sessions and the audit log: AccountOfLink, Accounts,
// AddPerson, AppendAudit, Audit, AuditHead, AuditStart, ChangeCredentials, CheckKeySuspension, CheckRecentSignIn,
// CloseSession, Colleagues, CountAttempt, CreateKey, Credentials, DeleteAudit, DeleteSessions, FindAudit,
// IssuerSession, Key, Keys, OpenIssuerSession, OpenPersonSession, OpenSession, PersonSession, RemovePerson,
// ResetPerson, RevokeKey, Session, SetRole, UseKey, UseLink, UseOwnerLink, VerifyAudit.
//
// [OutboxTables] is [outboxdb.Tables], for messages to publish, and where alerts were published: DeleteForwardRecords,
// OldestQueuedAlert, Outbox, OutboxDepth, OwnSharing, Places, Published, QueuedAlerts, Sharing, Sharings.
//
// [MeshTables] is [meshdb.Tables], for sites, links, pinned keys, routes and the roster: ChangeRosterState,
// DeleteHistory, DeleteUnconfirmed, DowngradeSilent, FindLink, FinishDirect, KeysOf, LastSentViews, LinkHistory,
// LinkMinutes, Links, LinksTo, OwnSite, Peers, PinFirstSeen, PinKey, Rebuilds, RecordEchoes, RecordGossips,
// RecordKeyRejection, RecordOwnHeartbeat, RecordPastProblem, RecordPaths, RecordProblems, RecordViolations,
// ReplaceRoster, RetiredSites, RevokedSites, RosterState, Routes, SaveSentViews, SetAgents, SetConnectionError,
// SetForwarding, SetHub, SignedRoster, Sites, SkipHeartbeats, StartRelaying, StopRelaying, Topology, TrustedKey,
// TrustedKeys, TrustedKeysOf, UnconfirmedKeys, UnpinKey, Violations.
//
// [AlertTables] is [alertdb.Tables], for single alerts with their records and assets: AddMarkKeys, AdvanceTotals,
// Alert, AlertAssets, AlertByOrigin, AlertsByOrigin, AlertsOf, AlertsOfFindings, CountAlertsOf, DeleteFindings,
// FindStored, IDsWithSource, LocalVersions, MarkExcluded, Occurrences, UnmarkExcluded.
//
// [FunctionTables] is [functiondb.Tables], for own functions, their calls, results and releases: AddCalls, AddResults,
// AddScheduledCall, ChangeFollower, ClaimFunction, DeleteCalls, DueCalls, ExpireCalls, Follower, FunctionCall,
// FunctionStatuses, IsCurrent, OwnFunction, OwnFunctions, PublishReleases, ReceivedReleases, ReleaseLines,
// RemoveFunction, RepeatCall, ResultsOf, SaveFunction, SetReleaseProblem.
//
// [ListTables] is [listdb.Tables], for lists, searches and counts of alerts: BriefAlerts, Campaigns, CountWork,
// ExportAlerts, FindAlerts, FindForPeer, FindMatches, KnownSensors, ListAlerts, ListsOf, OnlyInRestrictedAlerts,
// OpenAlerts, PageAlerts, PageWork.
//
// [LogTables] is [logdb.Tables], for timelines, evidence files and positions in the site log: AnnounceLog,
// AppendEntries, AppendEntry, ClaimLog, DeleteIncompleteFile, DeleteUnusedFiles, EndForwarding, EntriesAbout,
// FileBytes, FileChunk, FileSize, FinishFile, ForwardAfter, ForwardEntries, GatesSeen, HasNewErasures, HasUnforwarded,
// HasUnforwardedAfter, IsAnnouncedRead, LogPosition, LogReaders, OwnersOf, ReadLogsAgain,
// RecordLogPositions, RetryRejectedErasures, StoreFilePart, UnreadLogs, WithoutErasedAlerts.
//
// [DeliveryTables] is [deliverydb.Tables], for rejections, reconciliations, stalled deliveries and drills:
// BacklogDrops, ChangedCopies, ConfirmReconciliations, CopiesByHash, CountExcluded, CountPeerRejections, CountReceived,
// CountRejectedByPeers, CountShareable, CountSharedBetween, CountUnacknowledged, DeletePeerRejections,
// DeleteRejectedAlerts, DeliveryGaps, DeliveryWatches, Drills, EachOpenShared, EachReceived, EachShared,
// ExcludedCopies, ForgetResends, LastCatchUp,
// LastReconciliation, LocalStates, NewestShared, OldChanges, OpenCopies, PeerRejections, ReceivedVersions,
// Reconciliations, RecordCatchUp, RecordDeliveryRepair, RecordDrop, RecordExcluded, RecordPeerRejections,
// RecordReconciliation, RejectedAlerts, RejectingPeers, Resend, SaveDeliveryWatches, SaveDrill, SaveRejectedAlerts,
// SettleDeleted.
//
// [AudienceTables] is [audiencedb.Tables], for the work without the origin of an alert: Absent, AsReader,
// AudienceStatement, CompareGates, EachSigned, LimitSigned, Presence,
// ReceiveStatements, SignedMessages, StateAudiences, StatementSince, WidenedAt.
//
// [NotifyTables] is [notifydb.Tables], for notifications and their targets: AddNotifications, ChangeTarget,
// DeleteNotifications, FinishAttempt, FinishMessage, HasPendingNotifications, KnownProblems, LastRecordOf,
// LastRecordUpTo, NextNotifications, NotificationTargets, QueueNotifications, ReportProblem, ReportedLinks,
// ReportedProblems, SetKnownProblem, SetReportedLink.
//
// [SourceTables] is [sourcedb.Tables], for sources of records and their rejected records: ClaimSource,
// DeleteRejectedRecords, RejectedRecords, ReportSource, Sources.
//
// [CaseTables] is [casedb.Tables], for cases: AlertsOfCase, Case, CaseEntries, Cases,
// DecideClosures, DeleteClosedCases, FindCases, HasLostOffer, InRestrictedCases, RelatedCases, RequestClosing,
// VoidEntries, WriteCase.
//
// [RuleTables] is [ruledb.Tables], for the rules that raise alerts: FoldAlerts, GroupRows, NameRules,
// RecordStorms, Storms, TallyRules, WorkOn.
//
// [QueryTables] is [querydb.Tables], for queries and related alerts: AlertSources, CaseOfAlerts, GroupAlerts,
// IndexWords, MatchingIDs, People, QueryAlerts, RelatedAlerts, ResultColumns.
//
// [IndicatorTables] is [indicatordb.Tables], for indicators and sightings: ActiveIndicators, AddIndicators,
// CompareNewAlerts, DeleteEndedIndicators, DueIndicators, EndPeerIndicators, ImportIndicators, Indicators,
// IndicatorsInAlerts, ListedIndicators, MatchedIndicators, PreviewImport, PreviewRemoval, RemoveFromList,
// RenewArrivals, SearchIndicatorsAgain, StoreSightings, WithStoredLabels, WithdrawIndicators.
//
// [MuteTables] is [mutedb.Tables], for mute rules: AddMuteRule, ApplyMuteRules, DeleteMuteRule, MatchesCritical,
// MuteRules, PreviewMuteRule.
//
// [PolicyTables] is [policydb.Tables], for the policy in force and the gates of the peers: ApplyPolicy,
// CheckPolicyHold, DeleteGate, DeletePolicy, EndPolicy, FollowPolicy, Gates, HighestPolicy, Inbound, NewestPolicy,
// PeerGates, Policy, PublishPolicy, PublishPolicyBody, Publisher, ResumeSharing, SetGate, SetPolicyProblem, TryPolicy,
// TryPolicyFor, UpdateGate.
//
// [IntakeTables] is [intake.Tables], for raising, changing, receiving and recovering alerts: ApplyResult,
// HasPendingVersions, RaiseAlert, RaiseAlerts, ReceiveAlerts, ReceiveBatch, RecoverAlerts, SaveAttempts,
// ShareDueAlerts, UpdateAlert, UpdateAlerts.
//
// [LogSyncTables] is [logsync.Tables], for the exchange of the site log with peers: AlertReaders, CoveredBy,
// DeleteStrayEntries, DeriveAgain, EntriesFor, FileHolders, MayForwardFile, MayShareFile, Needs, OfferEntries,
// RestoreStatuses, StoreEntries, StorePage.
//
// [UpkeepTables] is [upkeep.Tables], for deleting sites and old alerts, lost restrictions and the shift report:
// AcceptRebuilt, AwaitRebuilt, ChangePerson, CountRows, DeleteAlertsClosedAtOrigin, DeleteClosedAlerts,
// DeleteMutedAlerts, Erase, EraseDue, Erasure, FinishErasure, ForgetSite, ImportReceipts, ImportRestriction,
// MigrateReporting, RetireSite, ShiftReport, StartRestrictions, TakeBackCopies.
package store

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/internal/store/alertdb"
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
	"github.com/auroramesh/auroramesh/internal/store/mutedb"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/internal/store/querydb"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/ruledb"
	"github.com/auroramesh/auroramesh/internal/store/sourcedb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/internal/store/upkeep"
)

// Store is the database of one site. It is safe for concurrent use, and so are its parts. The package comment says
// where its methods are documented.
type Store struct {
	Database
	RecoveryTables
	RestrictionTables
	AccessTables
	OutboxTables
	MeshTables
	AlertTables
	FunctionTables
	ListTables
	LogTables
	DeliveryTables
	AudienceTables
	NotifyTables
	SourceTables
	CaseTables
	QueryTables
	RuleTables
	IndicatorTables
	MuteTables
	PolicyTables
	IntakeTables
	LogSyncTables
	UpkeepTables
}

// Database is the part of a [Store] for the database as a whole. For its methods, run go doc sqldb.Database.
type Database = sqldb.Database

// RecoveryTables is the part of a [Store] for the state of recoveries and of the clock. For its methods, run go doc
// recoverydb.Tables.
type RecoveryTables = recoverydb.Tables

// RestrictionTables is the part of a [Store] for the copies of restrictions, holds and the tokens of peers. For its
// methods, run go doc restrictiondb.Tables.
type RestrictionTables = restrictiondb.Tables

// AccessTables is the part of a [Store] for API keys, sessions and the audit log. For its methods, run go doc
// accessdb.Tables.
type AccessTables = accessdb.Tables

// OutboxTables is the part of a [Store] for messages to publish, and where alerts were published. For its methods, run
// go doc outboxdb.Tables.
type OutboxTables = outboxdb.Tables

// MeshTables is the part of a [Store] for sites, links, pinned keys and routes. For its methods, run go doc
// meshdb.Tables.
type MeshTables = meshdb.Tables

// AlertTables is the part of a [Store] for single alerts with their records and assets. For its methods, run go doc
// alertdb.Tables.
type AlertTables = alertdb.Tables

// FunctionTables is the part of a [Store] for own functions, their calls and their results. For its methods, run go doc
// functiondb.Tables.
type FunctionTables = functiondb.Tables

// ListTables is the part of a [Store] for lists, searches and counts of alerts. For its methods, run go doc
// listdb.Tables.
type ListTables = listdb.Tables

// LogTables is the part of a [Store] for timelines, evidence files and positions in the site log. For its methods, run
// go doc logdb.Tables.
type LogTables = logdb.Tables

// DeliveryTables is the part of a [Store] for rejections, reconciliations, stalled deliveries and drills. For its
// methods, run go doc deliverydb.Tables.
type DeliveryTables = deliverydb.Tables

// AudienceTables is the part of a [Store] for the work without the origin of an alert. For its methods, run go doc
// audiencedb.Tables.
type AudienceTables = audiencedb.Tables

// NotifyTables is the part of a [Store] for notifications and their targets. For its methods, run go doc
// notifydb.Tables.
type NotifyTables = notifydb.Tables

// SourceTables is the part of a [Store] for sources of records and their rejected records. For its methods, run go doc
// sourcedb.Tables.
type SourceTables = sourcedb.Tables

// CaseTables is the part of a [Store] for cases. For its methods, run go doc casedb.Tables.
type CaseTables = casedb.Tables

// IndicatorTables is the part of a [Store] for indicators and sightings. For its methods, run go doc
// indicatordb.Tables.
type IndicatorTables = indicatordb.Tables

// QueryTables is the part of a [Store] for queries and related alerts. For its methods, run go doc querydb.Tables.
type QueryTables = querydb.Tables

// RuleTables is the part of a [Store] for the rules that raise alerts. For its methods, run go doc ruledb.Tables.
type RuleTables = ruledb.Tables

// MuteTables is the part of a [Store] for mute rules. For its methods, run go doc mutedb.Tables.
type MuteTables = mutedb.Tables

// PolicyTables is the part of a [Store] for the policy in force and the gates of the peers. For its methods, run go doc
// policydb.Tables.
type PolicyTables = policydb.Tables

// IntakeTables is the part of a [Store] for raising, changing, receiving and recovering alerts. For its methods, run go
// doc intake.Tables.
type IntakeTables = intake.Tables

// LogSyncTables is the part of a [Store] for the exchange of the site log with peers. For its methods, run go doc
// logsync.Tables.
type LogSyncTables = logsync.Tables

// UpkeepTables is the part of a [Store] for deleting sites and old alerts, and for the shift report. For its methods,
// run go doc upkeep.Tables.
type UpkeepTables = upkeep.Tables

// DefaultLimits are the limits that [Open] uses.
var DefaultLimits = Limits{
	MaxOpen: 10, MaxIdle: 5, MaxLifetime: 30 * time.Minute, MaxIdleTime: 5 * time.Minute,
	Statement: 30 * time.Second, Lock: 10 * time.Second,
}

// Open opens the database with the given DSN: "sqlite:PATH", "sqlite::memory:", "postgres://…" or "postgresql://…".
// It creates a missing SQLite file and its directory. It does not connect to a PostgreSQL server; see
// [sqldb.Database.Ready].
func Open(ctx context.Context, dsn string) (*Store, error) {
	return OpenWithin(ctx, dsn, DefaultLimits)
}

// OpenWithin is like [Open], but uses the given limits instead of [DefaultLimits].
func OpenWithin(ctx context.Context, dsn string, limits Limits) (*Store, error) {
	db, err := sqldb.Open(ctx, dsn, limits)
	if err != nil {
		return nil, err
	}
	inForce := new(policydb.InForce)
	return &Store{
		Database:          sqldb.NewDatabase(db),
		RecoveryTables:    recoverydb.New(db),
		RestrictionTables: restrictiondb.New(db),
		AccessTables:      accessdb.New(db),
		OutboxTables:      outboxdb.New(db),
		MeshTables:        meshdb.New(db),
		AlertTables:       alertdb.New(db),
		FunctionTables:    functiondb.New(db),
		ListTables:        listdb.New(db),
		LogTables:         logdb.New(db),
		DeliveryTables:    deliverydb.New(db),
		AudienceTables:    audiencedb.New(db),
		NotifyTables:      notifydb.New(db),
		SourceTables:      sourcedb.New(db),
		CaseTables:        casedb.New(db),
		QueryTables:       querydb.New(db),
		RuleTables:        ruledb.New(db),
		IndicatorTables:   indicatordb.New(db),
		MuteTables:        mutedb.New(db),
		PolicyTables:      policydb.New(db, inForce),
		IntakeTables:      intake.New(db, inForce),
		LogSyncTables:     logsync.New(db),
		UpkeepTables:      upkeep.New(db),
	}, nil
}

// CheckExists returns a NotFound error if the DSN names a SQLite file that does not exist. Use it before [Open] if the
// file must not be created. CheckExists does not check PostgreSQL; see [sqldb.Database.Ready].
func CheckExists(dsn string) error { return sqldb.CheckExists(dsn) }
