package policydb

import (
	"context"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// reachedPolicy is the restriction that names the newest policy that this site has ever applied. With the number 0, the
// site has read the log of the publisher, and found no policy.
type reachedPolicy struct {
	Publisher federation.SiteID `json:"publisher"`
	Number    int64             `json:"number"`
}

// CheckPolicyHold begins or ends the hold [federation.HoldPolicy], and reports whether that was a change. A site holds
// its alerts until it has read the log of its publisher once, and after a restore until it has its policy again.
func (s Tables) CheckPolicyHold(ctx context.Context, own federation.SiteID, at time.Time) (bool, error) {
	waits, err := s.waitsForPolicy(ctx, own, at)
	if err != nil {
		return false, sqldb.Failed("checking whether the site has its policy", err)
	}
	return restrictiondb.New(s.db).SetHold(ctx, federation.HoldPolicy, waits, at)
}

func (s Tables) waitsForPolicy(ctx context.Context, own federation.SiteID, at time.Time) (bool, error) {
	publisher := s.inForce.publisher
	if publisher == "" {
		return false, nil
	}
	// The restriction comes first, so that a policy that is applied meanwhile does not count as lost.
	reached, _, err := restrictiondb.Newest[reachedPolicy](ctx, s.db.Reader, restrictiondb.KeyPolicy)
	if err != nil {
		return false, err
	}
	inForce, err := s.Policy(ctx)
	switch {
	case err != nil:
		return false, err
	case reached.Publisher == publisher:
		return reached.Number > 0 && (inForce.Publisher != publisher || inForce.Number < reached.Number), nil
	case publisher == own || inForce.Number > 0:
		return false, nil
	}
	newest, isComplete, err := s.NewestPolicy(ctx, own)
	if err != nil {
		return false, err
	}
	if hasNone := isComplete && newest == nil && inForce.Problem == ""; !hasNone {
		return true, nil
	}
	return false, s.db.Write(ctx, "storing that there is no policy", func(ctx context.Context, tx bun.Tx) error {
		return restrictiondb.Record(ctx, tx, restrictiondb.KeyPolicy, reachedPolicy{Publisher: publisher}, at)
	})
}

// ResumeSharing ends all holds, because a person has confirmed the present rules, people and API keys of the site. It
// closes the suspended sessions. The call that ends [federation.HoldRebuilt] does not end the wait for a policy.
func (s Tables) ResumeSharing(ctx context.Context, at time.Time) error {
	return s.db.Write(ctx, "resuming the sharing", func(ctx context.Context, tx bun.Tx) error {
		if err := accessdb.CloseSuspendedSessions(ctx, tx, at); err != nil {
			return err
		}
		holds, err := restrictiondb.Holds(ctx, tx)
		if err != nil {
			return err
		}
		if federation.HoldRebuilt.In(holds) {
			return restrictiondb.Resume(ctx, tx, federation.HoldPolicy, at)
		}
		row := PolicyRow{One: 1}
		if err := tx.NewSelect().Model(&row).Column("publisher", "number").WherePK().Scan(ctx); err != nil {
			return err
		}
		reached := reachedPolicy{Publisher: s.inForce.publisher}
		if row.Publisher == reached.Publisher {
			reached.Number = row.Number
		}
		if err := restrictiondb.Record(ctx, tx, restrictiondb.KeyPolicy, reached, at); err != nil {
			return err
		}
		return restrictiondb.Resume(ctx, tx, "", at)
	})
}
