package accessdb

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/access"
)

// issuerPersonAge is the time after their last sign-in for which a person of the identity provider is listed. The
// provider does not report who has left.
const issuerPersonAge = 90 * 24 * time.Hour

type issuerPersonRow struct {
	bun.BaseModel `bun:"table:issuer_people,alias:ip"`
	Subject       string          `bun:"subject,pk"`
	Name          string          `bun:"name"`
	SignedInAt    sqldb.Timestamp `bun:"signed_in_at"`
	IsViewer      bool            `bun:"is_viewer"`
}

// canWork reports whether scopes permit work on alerts and cases.
func canWork(scopes []access.Scope) bool {
	p := access.Principal{Scopes: scopes}
	return p.May(access.AlertsRead) && p.May(access.AlertsWrite)
}

// Colleagues returns the names of the people, of those whom the identity provider has signed in, and of the valid API
// keys with which somebody works on alerts.
func (s Tables) Colleagues(ctx context.Context, at time.Time) (c people.Colleagues, err error) {
	var keys []keyRow
	var accounts []personRow
	var ofIssuer []issuerPersonRow
	var sessions []issuerSessionRow // version 0.3.0 stored only these
	err = errors.Join(
		s.db.Reader.NewSelect().Model(&accounts).Column("name", "role").Scan(ctx),
		s.db.Reader.NewSelect().Model(&ofIssuer).Scan(ctx),
		s.db.Reader.NewSelect().Model(&sessions).Column("name", "scopes").Scan(ctx),
		s.db.Reader.NewSelect().Model(&keys).Scan(ctx),
	)
	c.HasAccounts = len(accounts) > 0
	add := func(name string, isViewer bool) {
		if isViewer {
			c.Viewers = append(c.Viewers, name)
		} else {
			c.Names = append(c.Names, name)
		}
	}
	for _, r := range accounts {
		add(r.Name, !canWork(r.Role.Scopes()))
	}
	for _, r := range ofIssuer {
		add(r.Name, r.IsViewer)
	}
	for _, r := range sessions {
		add(r.Name, !canWork(r.Scopes))
	}
	for _, row := range keys {
		key, p := row.key(), row.key().Principal()
		isSpare := p.May(access.Admin) && key.LastUsedAt == nil // such as the first key of a site
		if key.Good(at) == nil && canWork(key.Scopes) && !isSpare {
			c.Keys = append(c.Keys, key.Name)
		}
	}
	if len(c.Names) == 0 { // nobody can work without a key, so the keys are personal
		c.Names, c.Keys = c.Keys, nil
	}
	slices.SortStableFunc(c.Names, func(a, b string) int {
		return strings.Compare(access.FoldName(a), access.FoldName(b))
	})
	c.Names = slices.CompactFunc(c.Names, strings.EqualFold)
	return c, sqldb.Failed("listing the colleagues", err)
}

// IsKeyAmongPeople reports whether an API key has sent the request that ctx serves although the site has people, and
// whether it has the name of one of them.
func IsKeyAmongPeople(ctx context.Context, tx bun.IDB) (isKey, isNamesake bool, err error) {
	by := access.ChangeRecordOf(ctx).Entry()
	if by.Kind != access.KindKey && by.Kind != access.KindSession {
		return false, false, nil
	}
	if isKey, err = tx.NewSelect().Model((*keyRow)(nil)).Where("id = ?", by.Who).Exists(ctx); err != nil || !isKey {
		return false, false, err
	}
	var names []string
	err = tx.NewRaw("SELECT name FROM people UNION ALL SELECT name FROM issuer_people").Scan(ctx, &names)
	isNamesake = slices.ContainsFunc(names, func(n string) bool { return access.FoldName(n) == access.FoldName(by.Name) })
	return len(names) > 0, isNamesake, err
}
