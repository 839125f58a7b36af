package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/settings"
	"github.com/auroramesh/auroramesh/shared/store"
)

// database opens the database that the other checks read.
func database(ctx context.Context, p *probe) []Finding {
	const solution = "Start the database, or set DATABASE_URL to its address. For SQLite, the directory must be writable."
	if err := store.CheckExists(p.Settings.DatabaseURL); err != nil {
		return found(fault.Of(err).Message, solution)
	}
	st, err := p.OpenStore(ctx)
	if err != nil {
		return found("cannot open the database: "+settings.Redact(err.Error()), solution)
	}
	p.store = st
	_, err = st.Migrations(ctx)
	var rejected *pgconn.PgError
	switch {
	case errors.As(err, &rejected) && rejected.Code == tooManyConnections:
		return found("the database has no free connection: "+rejected.Message, moreConnections)
	case err != nil:
		return found("the database does not answer: "+settings.Redact(err.Error()), solution)
	}
	if err := st.Ready(ctx); err != nil && st.Readable(ctx) == nil { // the check migrations reports the other errors
		return asFindings([]problems.Problem{problems.OfDatabase(err)})
	}
	return nil
}

const (
	// tooManyConnections is the error code with which PostgreSQL rejects a connection above its limit.
	tooManyConnections = "53300"
	// spareConnections is the number of free connections that commands and restarting functions need.
	spareConnections = 5
	moreConnections  = "Increase max_connections of PostgreSQL and restart it. Or run fewer replicas, or lower " +
		"DATABASE_MAX_OPEN_CONNS if you have set it."
)

// connections checks that the PostgreSQL server accepts further connections.
func connections(ctx context.Context, p *probe) []Finding {
	open, limit, err := p.store.ServerConnections(ctx)
	switch {
	case err != nil:
		return unreadable("the number of connections", err)
	case limit > 0 && limit-open < spareConnections:
		return found(fmt.Sprintf("%d of the %d connections that PostgreSQL accepts are in use", open, limit),
			moreConnections)
	}
	return nil
}

func migrations(ctx context.Context, p *probe) []Finding {
	if err := p.store.Readable(ctx); err != nil {
		return found(fault.Of(err).Message, "Run auroramesh migrate with the settings of this site.")
	}
	return nil
}

// keys looks for messages that were not signed with the pinned key of their sender.
func keys(ctx context.Context, p *probe) []Finding {
	all, err := p.store.TrustedKeys(ctx, p.Settings.Identity(p.Version).ID)
	if err != nil {
		return unreadable("the pinned keys", err)
	}
	var findings []Finding
	for _, k := range all {
		if k.Refused == nil {
			continue
		}
		signature := "without a signature"
		if k.Refused.Key != "" {
			signature = "with the key " + k.Refused.Key
		}
		solution := fmt.Sprintf("Either %s has a new key, or somebody impersonates it. Run auroramesh identity there, "+
			"and pin the key that it prints: auroramesh peer-key pin %s KEY.", k.Site, k.Site)
		if k.Local {
			solution = fmt.Sprintf("Restore the file identity.nk of this site. If the new key is intended, pin it here and at "+
				"every peer: auroramesh peer-key pin %s KEY.", k.Site)
		}
		findings = append(findings, Finding{fmt.Sprintf("rejected a message in the name of %s %s (%s) at %s",
			k.Site, signature, k.Refused.Reason, k.Refused.At.UTC().Format(time.DateTime+"Z")), solution})
	}
	return findings
}

// newestRecords is the number of audit records to check, so that the check is fast for a log of any length.
const newestRecords = 10_000

// audit checks that the newest records of the audit log form an unbroken chain up to its head.
func audit(ctx context.Context, p *probe) []Finding {
	const solution = "Somebody changed the database without this program. Run auroramesh audit verify to find " +
		"the first wrong record of the whole log, and compare it with a backup and with the heads in the log of the " +
		"function access."
	head, err := p.store.AuditHead(ctx)
	if err != nil {
		return unreadable("the head of the audit log", err)
	}
	broken := func(r *access.Record, previous access.Head) []Finding {
		return found(fmt.Sprintf("the audit log is broken at record %d: %s", r.Seq, r.Follows(previous)), solution)
	}
	var next *access.Record // the oldest record so far
	for before, left := int64(0), newestRecords; left > 0; {
		page, err := p.store.Audit(ctx, before, min(left, 1000))
		if err != nil {
			return unreadable("the audit log", err)
		}
		for _, r := range page {
			switch {
			case next == nil && r.Seq > head.Seq: // written after the head was read
				continue
			case next == nil && r.Head() != head:
				return found(fmt.Sprintf("the audit log ends at record %d, but its head is record %d", r.Seq, head.Seq), solution)
			case next != nil && next.Follows(r.Head()) != "":
				return broken(next, r.Head())
			}
			next = &r
		}
		if len(page) == 0 && next == nil && head.Seq > 0 {
			return found(fmt.Sprintf("the audit log is empty, but its head is record %d", head.Seq), solution)
		}
		if len(page) == 0 { // the beginning of the log
			start, err := p.store.AuditStart(ctx)
			if err != nil {
				return unreadable("the audit log", err)
			}
			if next != nil && next.Seq > start.Seq && next.Follows(start) != "" {
				return broken(next, start)
			}
			return nil
		}
		before, left = page[len(page)-1].Seq, left-len(page)
	}
	return nil
}

// peerClocks checks the difference between the clocks of the peers and that of this site, as measured by echoes.
func peerClocks(ctx context.Context, p *probe) []Finding {
	state, err := p.store.RecoveryState(ctx)
	if err != nil {
		return unreadable("the state of the clock", err)
	}
	if until := state.Clock.DoubtUntil; !until.IsZero() {
		p.notes = []string{"The clock has jumped, or the site was stopped. Retention and the renewal of certificates wait " +
			"until the peers confirm the time or, without peers, until " + until.Format(time.DateTime+"Z.")}
	}
	links, err := p.store.Links(ctx)
	if err != nil {
		return unreadable("the links", err)
	}
	var findings []Finding
	for _, l := range links {
		latency := l.Probe.Latency()
		if latency == nil || latency.ClockOffsetMs == nil {
			continue
		}
		offset := time.Duration(*latency.ClockOffsetMs * float64(time.Millisecond))
		if offset.Abs() > maxSkew {
			findings = append(findings, Finding{fmt.Sprintf("the clock of %s is %s that of this site",
				l.Peer(p.Settings.Identity(p.Version).ID), formatSkew(offset)), "Set the clocks of both sites by NTP."})
		}
	}
	return findings
}
