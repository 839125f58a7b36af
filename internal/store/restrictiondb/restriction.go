package restrictiondb

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/sharing/recorded"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// The keys of restrictions. Those that end with a slash are followed by what has changed.
const (
	KeyStart    = "start"  // the restrictions of an earlier version were recorded
	KeyResume   = "resume" // a person has accepted that earlier changes may be lost
	KeyPolicy   = "policy"
	KeyRoster   = "roster"
	KeyGate     = "gate/"     // PEER/DIRECTION
	KeyPin      = "pin/"      // SITE
	KeyAPIKey   = "key/"      // ID of a revoked API key
	KeyPerson   = "person/"   // ID of a person
	KeySession  = "session/"  // hash of a session that was closed
	KeyAlert    = "alert/"    // ID of a local alert
	KeyOffer    = "offer/"    // ID of a case
	KeyErasure  = "erasure/"  // ID of its entry
	KeyFunction = "function/" // name of an own function
	KeyMute     = "mute/"     // ID of a mute rule of this site

	KeyPublished = "published/" // About of an entry with which this site has released or withdrawn an own function
	KeyFollowed  = "followed/"  // name of an own function that takes releases

	KeyIndicators = "indicators/" // a random ID, because each of these decisions adds to the earlier ones

	KeyPeerErasure = KeyErasure + "peer/" // ID of an entry that a peer has written

	KeyAudience  = "audience_rules"      // the outbound gates from which the site has derived audiences
	KeyStatement = "audience_statement/" // SITE that has restricted its audiences
)

// Restriction is one change of something that limits what leaves a site, or who may use it.
type Restriction struct {
	// Number identifies and sorts the changes. It is the time in microseconds since 1970, or the previous number plus 1.
	Number int64           `json:"number"`
	Key    string          `json:"key"`  // what has changed
	Body   json.RawMessage `json:"body"` // its new state
	// Sequence is the position of its copy in JetStream, or 0.
	Sequence uint64 `json:"-"`
}

// At returns about when the change was made.
func (r Restriction) At() time.Time { return time.UnixMicro(r.Number).UTC() }

type row struct {
	bun.BaseModel `bun:"table:restrictions,alias:rs"`
	Number        int64  `bun:"number,pk"`
	Key           string `bun:"key"`
	Body          string `bun:"body"`
	Sequence      int64  `bun:"sequence"`
}

func (r row) restriction() Restriction {
	return Restriction{r.Number, r.Key, json.RawMessage(r.Body), uint64(r.Sequence)}
}

type headRow struct {
	bun.BaseModel `bun:"table:restriction_head,alias:rh"`
	One           int   `bun:"one,pk"`
	Number        int64 `bun:"number"`
}

// advance locks the head and returns a new number that is at least the given one.
func advance(ctx context.Context, tx bun.IDB, least int64) (int64, error) {
	head := headRow{One: 1}
	if err := sqldb.ForUpdate(tx.NewSelect().Model(&head).WherePK()).Scan(ctx); err != nil {
		return 0, err
	}
	head.Number = max(head.Number+1, least)
	return head.Number, sqldb.Update(ctx, tx, &head)
}

// Record adds a change. Its lock is the last one of a transaction.
func Record[State any](ctx context.Context, tx bun.IDB, key string, state State, at time.Time) error {
	body, err := json.Marshal(state)
	if err != nil {
		return fmt.Errorf("encoding the restriction %s: %w", key, err)
	}
	number, err := advance(ctx, tx, at.UnixMicro())
	if err != nil {
		return err
	}
	recorded.Add(ctx, number)
	_, err = tx.NewInsert().Model(&row{Number: number, Key: key, Body: string(body)}).Exec(ctx)
	return err
}

// Newest returns the state in the newest change with a key. ok is false if there is none.
func Newest[State any](ctx context.Context, tx bun.IDB, key string) (state State, ok bool, err error) {
	var rows []row
	err = tx.NewSelect().Model(&rows).Where("key = ?", key).Order("number DESC").Limit(1).Scan(ctx)
	if err != nil || len(rows) == 0 {
		return state, false, err
	}
	return state, true, json.Unmarshal([]byte(rows[0].Body), &state)
}

// NewestOf is [Newest] for the keys that consist of a prefix and one of the IDs. It returns the states by ID.
func NewestOf[State any](ctx context.Context, tx bun.IDB, prefix string, ids []string) (map[string]State, error) {
	keys := make([]string, len(ids))
	for i, id := range ids {
		keys[i] = prefix + id
	}
	var rows []row
	if err := tx.NewSelect().Model(&rows).Where("key IN ?", bun.Tuple(keys)).Order("key", "number").Scan(ctx); err != nil {
		return nil, err
	}
	states := map[string]State{}
	for _, r := range rows {
		var state State
		if err := json.Unmarshal([]byte(r.Body), &state); err != nil {
			return nil, fmt.Errorf("decoding the restriction %s: %w", r.Key, err)
		}
		states[r.Key[len(prefix):]] = state
	}
	return states, nil
}

// AllOf returns the states in all changes whose key has a prefix that ends with a slash, oldest first.
func AllOf[State any](ctx context.Context, tx bun.IDB, prefix string) ([]State, error) {
	var rows []row
	if err := tx.NewSelect().Model(&rows).Where("key LIKE ?", prefix+"%").Order("number").Scan(ctx); err != nil {
		return nil, err
	}
	states := make([]State, len(rows))
	for i, r := range rows {
		if err := json.Unmarshal([]byte(r.Body), &states[i]); err != nil {
			return nil, fmt.Errorf("decoding the restriction %s: %w", r.Key, err)
		}
	}
	return states, nil
}

// Since returns the changes after a number whose key has a prefix, oldest first, and the last number that it has read.
func Since(ctx context.Context, tx bun.IDB, prefix string, after int64) (all []Restriction, upto int64, err error) {
	err = tx.NewSelect().Model((*row)(nil)).ColumnExpr("COALESCE(MAX(number), 0)").Scan(ctx, &upto)
	if err != nil || upto == after {
		return nil, after, err
	}
	if upto < after { // the database has gone back
		after = 0
	}
	all, err = list(ctx, tx.NewSelect().Where("number > ? AND number <= ?", after, upto).Where("key LIKE ?", prefix+"%"))
	return all, upto, err
}

// Rewrite replaces the state in those changes with a key for which change returns true. They are then copied again.
func Rewrite[State any](ctx context.Context, tx bun.IDB, key string, change func(*State) bool) error {
	var rows []row
	if err := tx.NewSelect().Model(&rows).Where("key = ?", key).Scan(ctx); err != nil {
		return err
	}
	for _, r := range rows {
		var state State
		if err := json.Unmarshal([]byte(r.Body), &state); err != nil {
			return fmt.Errorf("decoding the restriction %s: %w", key, err)
		}
		if !change(&state) {
			continue
		}
		body, err := json.Marshal(state)
		if err != nil {
			return fmt.Errorf("encoding the restriction %s: %w", key, err)
		}
		r.Body, r.Sequence = string(body), 0
		if err := sqldb.Update(ctx, tx, &r); err != nil {
			return err
		}
	}
	return nil
}

// Import stores a change that was read from a copy. It calls apply if the database lacked the change, and has no
// later one with the same key.
func Import(ctx context.Context, tx bun.IDB, r Restriction, apply func() error) error {
	copied := row{Number: r.Number, Key: r.Key, Body: string(r.Body), Sequence: int64(r.Sequence)}
	isNew, err := sqldb.Changed(tx.NewInsert().Model(&copied).On("CONFLICT DO NOTHING").Exec(ctx))
	if err != nil {
		return err
	}
	if !isNew {
		_, err := tx.NewUpdate().Model(&copied).Column("sequence").WherePK().Where("sequence < ?", copied.Sequence).Exec(ctx)
		return err
	}
	isReplaced, err := tx.NewSelect().Model((*row)(nil)).Where("key = ?", r.Key).Where("number > ?", r.Number).Exists(ctx)
	if err == nil && !isReplaced {
		err = apply()
	}
	if err != nil {
		return err
	}
	_, err = advance(ctx, tx, r.Number)
	return err
}

// LastCopy returns the change whose copy has the highest sequence. Its sequence is 0 if no change has a copy.
func (s Tables) LastCopy(ctx context.Context) (Restriction, error) {
	var rows []row
	err := s.db.Reader.NewSelect().Model(&rows).Order("sequence DESC").Limit(1).Scan(ctx)
	if err != nil || len(rows) == 0 {
		return Restriction{}, sqldb.Failed("reading the restrictions", err)
	}
	return rows[0].restriction(), nil
}

// Uncopied returns up to limit changes that have no copy in JetStream, oldest first.
func (s Tables) Uncopied(ctx context.Context, limit int) ([]Restriction, error) {
	return list(ctx, s.db.Reader.NewSelect().Where("sequence = 0").Limit(int64(limit)))
}

// Restrictions returns all changes, oldest first.
func (s Tables) Restrictions(ctx context.Context) ([]Restriction, error) {
	return list(ctx, s.db.Reader.NewSelect())
}

func list(ctx context.Context, q *bun.SelectQuery) ([]Restriction, error) {
	var rows []row
	err := q.Model(&rows).Order("number").Scan(ctx)
	all := make([]Restriction, len(rows))
	for i, r := range rows {
		all[i] = r.restriction()
	}
	return all, sqldb.Failed("reading the restrictions", err)
}

// ForgetCopies stores that JetStream has lost copies, so that the site reads the remaining ones and writes the others.
func (s Tables) ForgetCopies(ctx context.Context) error {
	_, err := s.db.Writer.NewUpdate().Model((*row)(nil)).Set("sequence = 0").Where("sequence > 0").Exec(ctx)
	return sqldb.Failed("resetting the copies of the restrictions", err)
}

// NewestRestriction returns the number of the newest change, or 0.
func (s Tables) NewestRestriction(ctx context.Context) (number int64, err error) {
	err = s.db.Reader.NewSelect().Model((*row)(nil)).ColumnExpr("COALESCE(MAX(number), 0)").Scan(ctx, &number)
	return number, sqldb.Failed("reading the restrictions", err)
}

// HasRestriction reports whether the database contains a change.
func (s Tables) HasRestriction(ctx context.Context, number int64) (bool, error) {
	has, err := s.db.Reader.NewSelect().Model(&row{Number: number}).WherePK().Exists(ctx)
	return has, sqldb.Failed("reading the restrictions", err)
}

// TokenRestrictions returns the newest change that no peer can return, and the newest change of the policy. Each is the
// zero value if there is none.
func (s Tables) TokenRestrictions(ctx context.Context) (own, policy Restriction, err error) {
	newest := func(where string, args ...any) (Restriction, error) {
		var rows []row
		err := s.db.Reader.NewSelect().Model(&rows).Where(where, args...).Order("number DESC").Limit(1).Scan(ctx)
		if err != nil || len(rows) == 0 {
			return Restriction{}, sqldb.Failed("reading the restrictions", err)
		}
		return rows[0].restriction(), nil
	}
	own, err = newest("key NOT IN (?, ?, ?) AND key NOT LIKE ? AND key NOT LIKE ?", KeyPolicy, KeyRoster, KeyAudience,
		KeyPeerErasure+"%", KeyStatement+"%")
	if err == nil {
		policy, err = newest("key = ?", KeyPolicy)
	}
	return own, policy, err
}
