package sitestore

import (
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// recordTimeout limits the time for which a database that does not answer delays a command.
const recordTimeout = 5 * time.Second

// Record adds a finished change outside the database to the audit log of the site on this machine, if there is one. It
// only warns of a failure, because a revocation, for example, must also work without the database.
func Record(ctx context.Context, env *program.Env, command string, a access.Activity) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	err := With(ctx, func(st *store.Store) error { return Append(ctx, st, command, a) })
	if err != nil && !fault.Is(err, fault.NotFound) {
		fmt.Fprintf(env.Err, "warning: the audit log has no record of this command: %v\n", err)
	}
}

// Append adds the record of a command to the audit log.
func Append(ctx context.Context, st *store.Store, command string, a access.Activity) error {
	entry, err := sitedb.AuditEntry(command, a.ObjectIDs, a, time.Now())
	if err == nil {
		_, err = st.AppendAudit(ctx, []access.Entry{entry})
	}
	return err
}
