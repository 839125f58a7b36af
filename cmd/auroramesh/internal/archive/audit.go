package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

const (
	// The migrations that have added the audit log, and its present columns.
	auditMigration    = "0017_audit"
	activityMigration = "0068_audit_activities"

	auditBatch     = 200     // records that are read or written at once
	maxKeptRecords = 500_000 // limits the memory of a restore
)

// replacedLog is the end of the audit log in the database that a restore replaces.
type replacedLog struct {
	head    access.Head
	records []access.Record // newest first, back to before the backup
}

// readReplacedLog reads the present database without migrating it. The result is empty if none exists.
func (p *Plan) readReplacedLog(ctx context.Context) (l replacedLog, err error) {
	last, err := lastMigration(ctx, p.settings)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return l, err
	}
	if last < auditMigration {
		return l, nil
	}
	st, err := store.Open(ctx, p.settings.DatabaseURL)
	if err != nil {
		return l, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	if l.head, err = st.AuditHead(ctx); err != nil || last < activityMigration {
		return l, err
	}
	since := p.backup.CreatedAt.Add(-time.Hour) // a record has the time at which its request began
	for before := int64(0); len(l.records) < maxKeptRecords; {
		page, err := st.Audit(ctx, before, auditBatch)
		if err != nil || len(page) == 0 {
			return l, err
		}
		l.records, before = append(l.records, page...), page[len(page)-1].Seq
		if page[0].At.Before(since) {
			break
		}
	}
	return l, nil
}

// after returns the entries of the valid records that continue a log. Appended to it, they get their former hashes.
func (l replacedLog) after(head access.Head) (entries []access.Entry) {
	for _, r := range slices.Backward(l.records) {
		if r.Follows(head) == "" {
			head, r.ID = r.Head(), r.EntryID()
			entries = append(entries, r.Entry)
		}
	}
	return entries
}

// record continues the restored audit log with the records since the backup, and with that of the restore. A failure is
// only a warning, so that the site still gets its keys and settings.
func (p *Plan) record(ctx context.Context, old replacedLog, done *Restored) {
	ctx = context.WithoutCancel(ctx)
	err := sitedb.With(ctx, p.settings, func(st *store.Store) error {
		head, err := st.AuditHead(ctx)
		if err != nil {
			return err
		}
		for entries := range slices.Chunk(old.after(head), auditBatch) {
			if head, err = st.AppendAudit(ctx, entries); err != nil {
				return err
			}
		}
		a := activity.RestoreSite.Of(string(p.backup.Site)).With("backup", activity.Time(&p.backup.CreatedAt)).
			With("keep_database", activity.Flag(p.Database == ""))
		if old.head.Seq > 0 && old.head != head {
			a = a.With("replaced_head", fmt.Sprintf("%d:%s", old.head.Seq, old.head.Hash))
			done.Warnings = append(done.Warnings, "the restored audit log may lack records of the replaced database")
		}
		return sitestore.Append(ctx, st, "restore", a)
	})
	if err != nil {
		done.Warnings = append(done.Warnings, "the audit log has no record of this restore: "+err.Error())
	}
}
