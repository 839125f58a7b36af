// Package peerclose decides whether peers may close the alerts of a site together with their cases.
//
// Version 0.4.0 permits this by default, and older versions never do. An upgrade must change neither, so the default
// depends on the history of the database. A backup contains this history.
package peerclose

import (
	"context"
	"time"

	"github.com/auroramesh/auroramesh/shared/store"
)

// The migrations that show which versions have migrated a database.
const (
	first         = "0001_sites_and_links"
	firstOf040    = "0051_log_rules"
	firstAfter040 = "0059_watch_only"
)

// Rule is the rule of one site.
type Rule struct {
	Setting    bool // the value of FEDERATION_PEERS_MAY_CLOSE
	IsDefault  bool // the operator has not set this value
	Migrations func(context.Context) ([]store.MigrationState, error)
}

// Permits reports whether peers may close alerts. By default, they may not if the site has skipped version 0.4.0.
func (r Rule) Permits(ctx context.Context) (bool, error) {
	if !r.Setting || !r.IsDefault {
		return r.Setting, nil
	}
	states, err := r.Migrations(ctx)
	if err != nil {
		return false, err
	}
	at := map[string]time.Time{} // all migrations of one upgrade have the same time
	for _, m := range states {
		if m.AppliedAt != nil {
			at[m.Name] = *m.AppliedAt
		}
	}
	isNew, hasRun040 := at[firstOf040].Equal(at[first]), !at[firstOf040].Equal(at[firstAfter040])
	return isNew || hasRun040, nil
}
