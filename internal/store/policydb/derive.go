package policydb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/sharing/policyfile"
	"github.com/auroramesh/auroramesh/internal/sitelog/logrules"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/mutedb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// outdated selects the policy in force if an older version has read its rules.
func outdated(db bun.IDB, row *[]PolicyRow) *bun.SelectQuery {
	return db.NewSelect().Model(row).Where("number > 0").
		Where("derived_by < ? OR derived_from <> entry_id", logrules.Current)
}

// IsOutdated reports whether an older version has read the rules of the policy in force.
func IsOutdated(ctx context.Context, db bun.IDB) (bool, error) {
	return outdated(db, new([]PolicyRow)).Exists(ctx)
}

// DeriveAgain reads the rules of an outdated policy from its file again. If this version rejects the file, the stored
// rules stay in force.
func DeriveAgain(ctx context.Context, p *sqldb.Pipe, at time.Time) error {
	p.LockNewRecords() // as in ApplyPolicy
	tx, err := p.Flush(ctx)
	if err != nil {
		return err
	}
	var rows []PolicyRow
	if err := sqldb.ForUpdate(outdated(tx, &rows)).Scan(ctx); err != nil || len(rows) == 0 {
		return err
	}
	row := rows[0]
	for _, f := range row.Files {
		if f.Path != federation.PolicyRulesFile {
			continue
		}
		data, err := logdb.ReadFile(ctx, tx, f.SHA256)
		if err != nil {
			return err
		}
		if rules, err := policyfile.ReadRules(data); err == nil {
			if err := replaceRules(ctx, tx, &row, rules, at); err != nil {
				return err
			}
		}
	}
	row.DerivedBy, row.DerivedFrom = logrules.Current, row.EntryID
	return sqldb.Update(ctx, tx, &row)
}

// replaceRules sets the rules in row, and stores its mute rules if they have changed.
func replaceRules(ctx context.Context, tx bun.IDB, row *PolicyRow, rules federation.Policy, at time.Time) error {
	before := row.Rules.V
	mute.SetNetworkRules(rules.Mute, mute.NetworkRules(before.Mute))
	if row.Rules.V = rules; !rules.Gate.Equal(before.Gate) {
		row.GateAt = sqldb.Stamp(at)
	}
	if slices.EqualFunc(rules.Mute, before.Mute, mute.Equal) {
		return nil
	}
	mutes := mutedb.PolicyRules{Number: row.Number, Person: row.Person, Verified: row.Verified, Rules: rules.Mute}
	return mutedb.ReplacePolicyRules(ctx, tx, mutes, at)
}
