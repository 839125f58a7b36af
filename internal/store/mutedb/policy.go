package mutedb

import (
	"cmp"
	"context"
	"slices"
	"time"
	"uuid"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// PolicyRules are the mute rules of a policy, with its number and its author. The zero value stands for no policy.
type PolicyRules struct {
	Number      int64
	Person      string
	Verified    bool
	PublishedAt time.Time // counts as the time at which the missing rules were deleted, also after a restore
	Rules       []federation.NewMuteRule
}

// ReplacePolicyRules replaces the mute rules of the policy before. A rule whose pattern both policies have stays with
// the new reason and end, so that its alerts remain hidden. [Tables.ApplyMuteRules] does the rest.
func ReplacePolicyRules(ctx context.Context, tx bun.IDB, policy PolicyRules, at time.Time) error {
	var before []muteRow
	if err := tx.NewSelect().Model(&before).Where("policy > 0").Where("deleted_at IS NULL").Order("id").
		Scan(ctx); err != nil {
		return err
	}
	rules := slices.Clone(policy.Rules)
	for _, r := range before {
		if i := IndexOfPattern(rules, r.rule()); i >= 0 {
			if n := rules[i]; n.Reason != r.Reason || !n.Until.Equal(r.Until.Time) {
				r.renew(n, at)
				r.Person, r.Verified = policy.Person, policy.Verified
			}
			rules, r.Policy = slices.Delete(rules, i, i+1), policy.Number
		} else {
			r.Next, r.DeletedAt = nil, sqldb.Stamp(cmp.Or(policy.PublishedAt, at))
		}
		if err := sqldb.Update(ctx, tx, &r); err != nil {
			return err
		}
	}
	for _, n := range rules {
		id := uuid.NewV7()
		row := newMuteRow(id.String(), n, at)
		row.Policy, row.Person, row.Verified = policy.Number, policy.Person, policy.Verified
		if _, err := tx.NewInsert().Model(&row).Exec(ctx); err != nil {
			return err
		}
	}
	return nil
}

// IndexOfPattern returns the index of the first rule that matches the same alerts as r, or -1.
func IndexOfPattern(rules []federation.NewMuteRule, r federation.MuteRule) int {
	return slices.IndexFunc(rules, func(n federation.NewMuteRule) bool {
		hasSameFields := n.Source == r.Source && n.Title == r.Title && n.Asset == r.Asset && n.IOC == r.IOC
		return hasSameFields && n.Networks == r.Networks && cmp.Or(n.MaxSeverity, federation.AllSeverities) == r.MaxSeverity
	})
}
