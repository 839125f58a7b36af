package doctor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/auroramesh/auroramesh/internal/kit/redact"
	"github.com/auroramesh/auroramesh/internal/mesh/health"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// database opens the database that the other checks read.
func database(ctx context.Context, p *probe) []Finding {
	const solution = "Start the database, or set DATABASE_URL to its address. For SQLite, the directory must be writable."
	if err := store.CheckExists(p.Settings.DatabaseURL); err != nil {
		return found(fault.Of(err).Message, solution)
	}
	st, err := p.OpenStore(ctx)
	if err != nil {
		return found("cannot open the database: "+redact.Secrets(err.Error()), solution)
	}
	p.store = st
	_, err = st.Migrations(ctx)
	var rejected *pgconn.PgError
	switch {
	case errors.As(err, &rejected) && rejected.Code == tooManyConnections:
		return found("the database has no free connection: "+rejected.Message, health.MoreConnections)
	case err != nil:
		return found("the database does not answer: "+redact.Secrets(err.Error()), solution)
	}
	if st.Readable(ctx) == nil { // the check migrations reports the other errors
		return p.registered(ctx, "database")
	}
	return nil
}

// tooManyConnections is the error code with which PostgreSQL rejects a connection above its limit.
const tooManyConnections = "53300"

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

// peerClocks also notes a jump of the own clock.
func peerClocks(ctx context.Context, p *probe) []Finding {
	state, err := p.store.RecoveryState(ctx)
	if err != nil {
		return unreadable("the state of the clock", err)
	}
	if until := state.Clock.DoubtUntil; !until.IsZero() {
		p.notes = []string{"The clock has jumped, or the site was stopped. Retention and the renewal of certificates wait " +
			"until the peers confirm the time or, without peers, until " + until.Format(time.DateTime+"Z.")}
	}
	return p.registered(ctx, "peer-clocks")
}
