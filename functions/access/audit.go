package access

import (
	"cmp"
	"context"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	sharedaccess "github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
)

// verifyTimeout limits the verification of the whole audit log.
const verifyTimeout = 2 * time.Minute

func (a access) appendAudit(ctx context.Context, e ask.AuditEntries) (sharedaccess.Head, error) {
	return a.store.AppendAudit(ctx, e.Entries)
}

func (a access) listAudit(ctx context.Context, f ask.AuditFilter) (ask.AuditPage, error) {
	f.Limit = cmp.Or(f.Limit, ask.DefaultLimit)
	head, err := a.store.AuditHead(ctx)
	if err != nil {
		return ask.AuditPage{}, err
	}
	records, next, err := a.store.FindAudit(ctx, accessdb.AuditQuery(f))
	return ask.AuditPage{Items: records, Head: head, Next: next}, err
}

func (a access) verifyAudit(ctx context.Context, c ask.AuditCheck) (sharedaccess.Verification, error) {
	return a.store.VerifyAudit(ctx, c.Noted)
}

// logAuditHead logs the sequence number and hash of the newest audit record. If another system stores the log lines of
// this site, the line can later prove that the audit records up to this one are unchanged.
func (a access) logAuditHead(ctx context.Context) error {
	head, err := a.store.AuditHead(ctx)
	if err == nil && head.Seq > 0 {
		a.log.InfoContext(ctx, "audit log head", "seq", head.Seq, "hash", head.Hash)
	}
	return err
}
