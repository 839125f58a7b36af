package audiencedb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/meshdb"
	"github.com/auroramesh/auroramesh/internal/store/restrictiondb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// StatementRow stores the newest [audience.Statement] of a site.
type StatementRow struct {
	bun.BaseModel `bun:"table:audience_statements,alias:st"`
	Site          federation.SiteID                `bun:"site,pk"`
	Number        int64                            `bun:"number"`
	Rules         int64                            `bun:"rules"` // for this site, it can be ahead of the statement
	Signed        sqldb.Document[federation.Entry] `bun:"signed"`
	Forgotten     bool                             `bun:"forgotten"`
}

// SignedStatement returns the statement of a site, or an empty entry.
func SignedStatement(ctx context.Context, tx bun.IDB, site federation.SiteID) (federation.Entry, error) {
	var rows []StatementRow
	if err := tx.NewSelect().Model(&rows).Where("site = ?", site).Scan(ctx); err != nil || len(rows) == 0 {
		return federation.Entry{}, err
	}
	return rows[0].Signed.V, nil
}

// Statement returns the statement of an origin without the revoked sites, or the zero value.
func Statement(ctx context.Context, tx bun.IDB, origin federation.SiteID) (audience.Statement, error) {
	signed, err := SignedStatement(ctx, tx, origin)
	if err != nil {
		return audience.Statement{}, err
	}
	return WithoutRevoked(ctx, tx, signed)
}

// WithoutRevoked returns the content of a signed statement without the revoked sites.
func WithoutRevoked(ctx context.Context, tx bun.IDB, signed federation.Entry) (audience.Statement, error) {
	s := audience.Read(signed)
	revoked, err := meshdb.ReadRevoked(ctx, tx)
	for _, site := range revoked {
		delete(s.Peers, site)
	}
	return s, err
}

// AudienceStatement returns the statement of an origin without the revoked sites, or the zero value.
func (s Tables) AudienceStatement(ctx context.Context, origin federation.SiteID) (audience.Statement, error) {
	statement, err := Statement(ctx, s.db.Reader, origin)
	return statement, sqldb.Failed("reading the audiences of "+string(origin), err)
}

// SaveStatement stores a signed statement, unless a newer one is stored.
func SaveStatement(ctx context.Context, tx bun.IDB, signed federation.Entry) error {
	s := audience.Read(signed)
	row := StatementRow{Site: signed.Site, Number: s.Number, Rules: s.Rules}
	row.Signed.V = signed
	_, err := tx.NewInsert().Model(&row).On("CONFLICT (site) DO UPDATE").Set("number = EXCLUDED.number").
		Set("rules = CASE WHEN st.rules > EXCLUDED.rules THEN st.rules ELSE EXCLUDED.rules END").
		Set("signed = EXCLUDED.signed").Where("st.number < EXCLUDED.number").Exec(ctx)
	return err
}

// Receive stores a verified statement from a peer if it is new. A stricter one becomes a restriction, and the peers
// are asked to read it.
func Receive(ctx context.Context, tx bun.IDB, head *logdb.Head, own federation.SiteID, signed federation.Entry,
	at time.Time) error {
	stored, err := SignedStatement(ctx, tx, signed.Site)
	was, now := audience.Read(stored), audience.Read(signed)
	if err != nil || now.Number <= was.Number {
		return err
	}
	if err := SaveStatement(ctx, tx, signed); err != nil {
		return err
	}
	p, err := ReadPresence(ctx, tx, own)
	if err == nil && slices.Contains(p.Away, signed.Site) { // it may admit further sites
		err = logdb.ResetForwarded(ctx, tx, "about_site = ?", signed.Site)
	}
	if err != nil || !now.Restricts(was) {
		return err
	}
	head.Advance(at)
	return restrictiondb.Record(ctx, tx, restrictiondb.KeyStatement+string(signed.Site), signed, at)
}

// ReceiveStatements is [Receive] for the statements in heartbeats.
func (s Tables) ReceiveStatements(ctx context.Context, own federation.SiteID, all []federation.Entry,
	at time.Time) error {
	return s.db.Write(ctx, "storing the audiences of peers", func(ctx context.Context, tx bun.Tx) error {
		return logdb.WithHead(ctx, tx, func(head *logdb.Head) error {
			for _, signed := range all {
				if err := Receive(ctx, tx, head, own, signed, at); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// maxStatementBytes limits the statements in one page of the site log. The others follow with later pages.
const maxStatementBytes = 60 << 10

// StatementsFor returns the signed statements that a reader lacks, that of this site first. The result unpinned lists
// the origins that are away and whose keys the reader lacks.
func StatementsFor(ctx context.Context, tx bun.IDB, own federation.SiteID,
	r audience.Reader) (newer []federation.Entry, unpinned []federation.SiteID, err error) {
	var rows []StatementRow
	if err := tx.NewSelect().Model(&rows).Column("site", "number", "forgotten").OrderExpr("site <> ?, number", own).
		Scan(ctx); err != nil {
		return nil, nil, err
	}
	size := 0
	for _, row := range rows {
		switch {
		case !r.Knows(row.Site):
			if !row.Forgotten {
				unpinned = append(unpinned, row.Site)
			}
		case row.Number > r.Sites[row.Site].Statement && size < maxStatementBytes:
			signed, err := SignedStatement(ctx, tx, row.Site)
			if err != nil {
				return nil, nil, err
			}
			newer, size = append(newer, signed), size+len(signed.Body)
		}
	}
	if len(unpinned) == 0 {
		return newer, nil, nil
	}
	p, err := ReadPresence(ctx, tx, own)
	return newer, slices.DeleteFunc(unpinned, func(s federation.SiteID) bool { return !slices.Contains(p.Away, s) }), err
}

// Forget stores that a person has deleted a peer. Its statement stays, because its alerts do.
func Forget(ctx context.Context, tx bun.IDB, peer federation.SiteID) error {
	_, err := tx.NewUpdate().Model(&StatementRow{Site: peer, Forgotten: true}).Column("forgotten").WherePK().Exec(ctx)
	return err
}

// DeleteOrigin deletes the statement and the signed alerts of a peer whose key no site accepts any more.
func DeleteOrigin(ctx context.Context, tx bun.IDB, peer federation.SiteID) error {
	_, err := sqldb.DeleteInOrder(ctx,
		tx.NewDelete().Model((*StatementRow)(nil)).Where("site = ?", peer),
		tx.NewDelete().Model((*signedRow)(nil)).Where("origin = ?", peer),
	)
	return err
}
