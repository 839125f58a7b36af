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
// A [Store] has the methods of all parts. Each part is the type Tables of a package below this one, which also has the
// types of their parameters. Code that needs only some parts holds only these. To list the methods of a part, run for
// example:
//
//	go doc meshdb.Tables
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

// Store is the database of one site. It is safe for concurrent use, and so are its parts.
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

// The parts of a [Store] need names of their own, so that a struct can embed several.
type (
	// Database is for the database as a whole.
	Database = sqldb.Database
	// RecoveryTables is for the state of recoveries and of the clock.
	RecoveryTables = recoverydb.Tables
	// RestrictionTables is for the copies of restrictions, holds and the tokens of peers.
	RestrictionTables = restrictiondb.Tables
	// AccessTables is for API keys, sessions and the audit log.
	AccessTables = accessdb.Tables
	// OutboxTables is for messages to publish, and where alerts were published.
	OutboxTables = outboxdb.Tables
	// MeshTables is for sites, links, pinned keys and routes.
	MeshTables = meshdb.Tables
	// AlertTables is for single alerts with their records and assets.
	AlertTables = alertdb.Tables
	// FunctionTables is for own functions, their calls and their results.
	FunctionTables = functiondb.Tables
	// ListTables is for lists, searches and counts of alerts.
	ListTables = listdb.Tables
	// LogTables is for timelines, evidence files and positions in the site log.
	LogTables = logdb.Tables
	// DeliveryTables is for rejections, reconciliations, stalled deliveries and drills.
	DeliveryTables = deliverydb.Tables
	// AudienceTables is for the work without the origin of an alert.
	AudienceTables = audiencedb.Tables
	// NotifyTables is for notifications and their targets.
	NotifyTables = notifydb.Tables
	// SourceTables is for sources of records and their rejected records.
	SourceTables = sourcedb.Tables
	// CaseTables is for cases.
	CaseTables = casedb.Tables
	// IndicatorTables is for indicators and sightings.
	IndicatorTables = indicatordb.Tables
	// QueryTables is for queries and related alerts.
	QueryTables = querydb.Tables
	// RuleTables is for the rules that raise alerts.
	RuleTables = ruledb.Tables
	// MuteTables is for mute rules.
	MuteTables = mutedb.Tables
	// PolicyTables is for the policy in force and the gates of the peers.
	PolicyTables = policydb.Tables
	// IntakeTables is for raising, changing, receiving and recovering alerts.
	IntakeTables = intake.Tables
	// LogSyncTables is for the exchange of the site log with peers.
	LogSyncTables = logsync.Tables
	// UpkeepTables is for deleting sites and old alerts, and for the shift report.
	UpkeepTables = upkeep.Tables
)

// DefaultLimits are the limits that [Open] uses.
var DefaultLimits = sqldb.Limits{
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
func OpenWithin(ctx context.Context, dsn string, limits sqldb.Limits) (*Store, error) {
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
