package accessdb

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/rules/people"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// issuerPersonAge is the time after their last sign-in for which a person of the identity provider is listed. The
// provider does not report who has left.
const issuerPersonAge = 90 * 24 * time.Hour

type issuerPersonRow struct {
	bun.BaseModel `bun:"table:issuer_people,alias:ip"`
	Subject       string          `bun:"subject,pk"`
	Name          string          `bun:"name"`
	SignedInAt    sqldb.Timestamp `bun:"signed_in_at"`
}

// Colleagues returns the names of the people, of those whom the identity provider has signed in, and of the valid API
// keys with which somebody works on alerts.
func (s Tables) Colleagues(ctx context.Context, at time.Time) (c people.Colleagues, err error) {
	var keys []keyRow
	var ofIssuer, ofSessions []string // version 0.3.0 stored only sessions
	err = errors.Join(
		s.db.Reader.NewSelect().Model((*personRow)(nil)).Column("name").Scan(ctx, &c.Names),
		s.db.Reader.NewSelect().Model((*issuerPersonRow)(nil)).Column("name").Scan(ctx, &ofIssuer),
		s.db.Reader.NewSelect().Model((*issuerSessionRow)(nil)).Column("name").Scan(ctx, &ofSessions),
		s.db.Reader.NewSelect().Model(&keys).Scan(ctx),
	)
	c.HasAccounts, c.Names = len(c.Names) > 0, slices.Concat(c.Names, ofIssuer, ofSessions)
	for _, row := range keys {
		key, p := row.key(), row.key().Principal()
		isSpare := p.May(access.Admin) && key.LastUsedAt == nil // such as the first key of a site
		if key.Good(at) == nil && p.May(access.AlertsRead) && p.May(access.AlertsWrite) && !isSpare {
			c.Names = append(c.Names, key.Name)
		}
	}
	slices.SortStableFunc(c.Names, func(a, b string) int { return strings.Compare(people.Fold(a), people.Fold(b)) })
	c.Names = slices.CompactFunc(c.Names, strings.EqualFold)
	return c, sqldb.Failed("listing the colleagues", err)
}
