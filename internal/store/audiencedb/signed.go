package audiencedb

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/alertid"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/pgcopy"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// signedRow stores the newest signed message about an alert of a peer. Its key contains the time of the alert, so that
// one index serves both the lookups and the spans of a reconciliation.
type signedRow struct {
	bun.BaseModel `bun:"table:signed_alerts,alias:sa"`
	Origin        federation.SiteID                         `bun:"origin,pk"`
	RaisedAt      sqldb.Timestamp                           `bun:"raised_at,pk"`
	AlertID       string                                    `bun:"alert_id,pk"`
	Version       int                                       `bun:"version"`
	Rank          int                                       `bun:"rank"`
	Size          int                                       `bun:"size"`
	StoredAt      sqldb.Timestamp                           `bun:"stored_at"`
	Audience      sqldb.Document[*federation.AlertAudience] `bun:"audience"`
	Proof         sqldb.Document[federation.Proof]          `bun:"proof"`
	Payload       string                                    `bun:"payload"`
}

const (
	// retractionRank is the rank of a retraction, which is above that of all severities. An index has this condition.
	retractionRank = 100
	// rowBytes is about the size of a row without its payload.
	rowBytes = 800
)

func (r signedRow) held() federation.Held {
	return federation.Held{ID: r.AlertID, Version: r.Version, RaisedAt: r.RaisedAt.Time}
}

// SaveSigned stores messages, unless a newer version of their alert is stored. With areNew, it uses COPY, and returns
// an error that [sqldb.IsConflict] recognises if any version is stored.
func SaveSigned(ctx context.Context, p *sqldb.Pipe, all []audience.SignedAlert, areNew bool, at time.Time) error {
	rows := make([]signedRow, len(all))
	for i, s := range all {
		a, r := s.Alert, &rows[i]
		*r = signedRow{
			Origin: a.OriginSite, RaisedAt: sqldb.Stamp(a.RaisedAt), AlertID: a.OriginID, Version: max(a.AlertVersion, 1),
			Rank: a.Severity.Rank(), Size: len(s.Payload) + rowBytes, StoredAt: sqldb.Stamp(at), Payload: string(s.Payload),
		}
		if r.Audience.V, r.Proof.V = a.Audience, s.Proof; a.Retraction != nil {
			r.Rank = retractionRank
		}
	}
	// A statement must not write a row twice, and one order of the rows prevents deadlocks.
	byAlert := func(a, b signedRow) int {
		return cmp.Or(cmp.Compare(a.Origin, b.Origin), cmp.Compare(a.AlertID, b.AlertID))
	}
	slices.SortFunc(rows, func(a, b signedRow) int { return cmp.Or(byAlert(a, b), b.Version-a.Version) })
	rows = slices.CompactFunc(rows, func(a, b signedRow) bool { return byAlert(a, b) == 0 })
	if areNew || len(rows) == 0 {
		return pgcopy.All(ctx, p.Conn, rows)
	}
	return sqldb.AddInsert(p, rows, replaceOlder)
}

const replaceOlder = "ON CONFLICT (origin, raised_at, alert_id) DO UPDATE SET version = excluded.version, " +
	"rank = excluded.rank, size = excluded.size, stored_at = excluded.stored_at, audience = excluded.audience, " +
	"proof = excluded.proof, payload = excluded.payload WHERE excluded.version > sa.version"

// SignedQuery selects the messages of an origin that this site may give to a peer.
type SignedQuery struct {
	Own, Origin federation.SiteID
	// Peer is the receiver. If it is Own, the query selects all messages.
	Peer            federation.SiteID
	OnlyRetractions bool
}

func (q SignedQuery) from(tx bun.IDB) *bun.SelectQuery {
	all := tx.NewSelect().Model((*signedRow)(nil)).Where("origin = ?", q.Origin).Order("raised_at", "alert_id")
	if q.OnlyRetractions {
		return all.Where("rank = ?", retractionRank)
	}
	return all
}

func (q SignedQuery) admits(s audience.Statement, r signedRow) bool {
	return q.Peer == q.Own || s.ForwardsAlert(r.Audience.V, r.Rank == retractionRank, q.Own, q.Peer)
}

// signedPage is the number of rows that [Tables.EachSigned] reads at once.
const signedPage = 2000

// EachSigned calls f, in order, for each selected message in a span, until it returns false.
func (s Tables) EachSigned(ctx context.Context, q SignedQuery, span federation.Span,
	f func(federation.Held) bool) error {
	statement, err := s.AudienceStatement(ctx, q.Origin)
	for err == nil {
		var rows []signedRow
		err = q.from(s.db.Reader).Column("raised_at", "alert_id", "version", "rank", "audience").
			Where("(raised_at, alert_id) > (?, ?)", sqldb.Stamp(span.After.At), span.After.ID).
			Where("raised_at < ?", sqldb.Stamp(span.Until)).Limit(signedPage).Scan(ctx, &rows)
		for _, r := range rows {
			if span.After = r.held().Mark(); q.admits(statement, r) && !f(r.held()) {
				return nil
			}
		}
		if len(rows) < signedPage {
			break
		}
	}
	return sqldb.Failed("listing the signed alerts of "+string(q.Origin), err)
}

// among adds the condition that the rows are about the given alerts.
func among(q *bun.SelectQuery, alerts []federation.Held) *bun.SelectQuery {
	times, ids := make([]sqldb.Timestamp, len(alerts)), make([]string, len(alerts))
	for i, h := range alerts {
		times[i], ids[i] = sqldb.Stamp(h.RaisedAt), h.ID
	}
	// The concatenation keeps the database from looking up each combination of a time and an ID.
	return q.Where("raised_at IN ?", bun.Tuple(times)).Where("alert_id || '' IN ?", bun.Tuple(ids))
}

// SignedMessages returns the selected messages about the given alerts, up to about maxBytes, but at least one. The
// result handled is the number of alerts, from the first one, for which no further call is needed.
func (s Tables) SignedMessages(ctx context.Context, q SignedQuery, alerts []federation.Held,
	maxBytes int) (messages []audience.Message, handled int, err error) {
	if len(alerts) == 0 {
		return nil, 0, nil
	}
	err = s.db.Read(ctx, "reading the signed alerts of "+string(q.Origin), func(ctx context.Context, tx bun.Tx) error {
		var rows []signedRow
		if err := among(q.from(tx), alerts).Column("alert_id", "size").Scan(ctx, &rows); err != nil {
			return err
		}
		sizes := map[string]int{}
		for _, r := range rows {
			sizes[r.AlertID] = r.Size
		}
		for _, h := range alerts {
			if maxBytes -= sizes[h.ID]; maxBytes < 0 && handled > 0 {
				break
			}
			handled++
		}
		messages, err = readMessages(ctx, tx, q, alerts[:handled])
		return err
	})
	return messages, handled, err
}

func readMessages(ctx context.Context, tx bun.IDB, q SignedQuery,
	alerts []federation.Held) (messages []audience.Message, err error) {
	statement, err := Statement(ctx, tx, q.Origin)
	if err != nil {
		return nil, err
	}
	var rows []signedRow
	if err := among(q.from(tx), alerts).Scan(ctx, &rows); err != nil {
		return nil, err
	}
	var admitted []audience.SignedAlert
	for _, r := range rows {
		if !q.admits(statement, r) {
			continue
		}
		s := audience.SignedAlert{Message: audience.Message{Payload: []byte(r.Payload), Proof: r.Proof.V}}
		if err := json.Unmarshal(s.Payload, &s.Alert); err != nil {
			return nil, err
		}
		admitted = append(admitted, s)
	}
	admitted, err = WithoutErased(ctx, tx, admitted) // a message in transit stays until the erasure is repeated
	for _, s := range admitted {
		messages = append(messages, s.Message)
	}
	return messages, err
}

// WithoutErased removes the messages with content that this site has erased.
func WithoutErased(ctx context.Context, tx bun.IDB, all []audience.SignedAlert) ([]audience.SignedAlert, error) {
	if len(all) == 0 {
		return nil, nil
	}
	about := func(s audience.SignedAlert) string {
		return federation.AboutAlert(s.Alert.OriginSite, s.Alert.OriginID)
	}
	abouts := make([]string, len(all))
	for i, s := range all {
		abouts[i] = about(s)
	}
	erased, err := logdb.ErasedParts(ctx, tx, abouts)
	return slices.DeleteFunc(all, func(s audience.SignedAlert) bool {
		part := erased[about(s)]
		return part == federation.EraseAlert && s.Alert.Retraction == nil || part != "" && s.Alert.RawLog != ""
	}), err
}

// Retractions returns the versions with which an origin has retracted some of the given alerts, by their IDs there.
func Retractions(ctx context.Context, tx bun.IDB, origin federation.SiteID,
	alerts []federation.Held) (map[string]int, error) {
	var rows []signedRow
	err := among(SignedQuery{Origin: origin, OnlyRetractions: true}.from(tx), alerts).Column("alert_id", "version").
		Scan(ctx, &rows)
	versions := map[string]int{}
	for _, r := range rows {
		versions[r.AlertID] = r.Version
	}
	return versions, err
}

// FindSigned returns [federation.Entry.About] of the alerts with a stored message that have the given ID, at their
// origin or at its peers. It reads the whole index.
func FindSigned(ctx context.Context, tx bun.IDB, id string) (abouts []string, err error) {
	var rows []signedRow
	err = tx.NewSelect().Model(&rows).Distinct().Column("origin", "alert_id").
		Where("substr(alert_id, 1, 8) = substr(?, 1, 8)", id).Scan(ctx) // both IDs begin with the same time
	for _, r := range rows {
		if id == r.AlertID || id == alertid.AtPeer(r.Origin, r.AlertID) {
			abouts = append(abouts, federation.AboutAlert(r.Origin, r.AlertID))
		}
	}
	return abouts, err
}

// EraseSigned deletes the message about an alert if it has content that an erasure removes.
func EraseSigned(ctx context.Context, tx bun.IDB, erasure federation.Entry) error {
	origin, id, _ := erasure.Alert()
	var rows []signedRow
	err := SignedQuery{Origin: origin}.from(tx).Where("alert_id = ?", id).Scan(ctx, &rows)
	for _, r := range rows {
		if err == nil && erasure.IsErasedIn([]byte(r.Payload)) {
			_, err = tx.NewDelete().Model(&r).WherePK().Where("version = ?", r.Version).Exec(ctx)
		}
	}
	return err
}
