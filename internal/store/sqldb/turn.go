package sqldb

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"
)

// The rules of waiting notifications or calls take turns. Each new row gets the next turn of its rule, and the lowest
// turn goes first. So the first row of a rule passes the thousands of a storm, and an index has the order, however many
// rows wait.

const (
	// FirstTurn is the turn of a row whose rule has been quiet.
	FirstTurn = 1
	// quietAfter is the time without a waiting row after which a rule is quiet.
	quietAfter = 10 * time.Minute
)

// AssignTurns returns a turn for each new row of a table, given their rules. The table has the columns rule, turn, at
// and done_at, and an index on (rule, at, turn).
func AssignTurns(ctx context.Context, tx bun.IDB, table bun.Safe, rules []string, at time.Time) ([]int, error) {
	last := map[string]int{}
	for some := range slices.Chunk(Distinct(rules), 400) {
		names := make([]any, len(some))
		for i, rule := range some {
			names[i] = rule
		}
		var found []struct {
			Rule string `bun:"rule"`
			Turn int    `bun:"turn"`
		}
		if err := tx.NewRaw(`SELECT r.column1 AS rule, (
				SELECT CASE WHEN done_at IS NULL THEN turn WHEN done_at > ? THEN ? END FROM ? AS w
				WHERE w.rule = r.column1 AND w.at <= ? ORDER BY w.at DESC, w.turn DESC LIMIT 1
			) AS turn FROM (VALUES ?) AS r`, Stamp(at.Add(-quietAfter)), FirstTurn, table, Horizon(at, 0),
			bun.SafeQuery("(?)"+strings.Repeat(", (?)", len(some)-1), names...)).Scan(ctx, &found); err != nil {
			return nil, err
		}
		for _, f := range found {
			last[f.Rule] = f.Turn
		}
	}
	turns := make([]int, len(rules))
	for i, rule := range rules {
		last[rule]++
		turns[i] = last[rule]
	}
	return turns, nil
}
