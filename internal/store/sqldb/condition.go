package sqldb

import (
	"context"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/schema"
)

// Condition is a part of a WHERE clause.
type Condition = schema.QueryWithArgs

// Unlimited is a limit that no query reaches. A subquery with a limit is planned on its own, so the query around it
// cannot make the database choose another index.
const Unlimited = 1 << 40

// Or returns the condition that at least one of the conditions holds. It nests them as a balanced tree, because SQLite
// limits the depth of an expression.
func Or(all ...Condition) Condition {
	switch len(all) {
	case 0:
		return bun.SafeQuery("(1 = 0)")
	case 1:
		return bun.SafeQuery("(?)", all[0])
	}
	return bun.SafeQuery("(? OR ?)", Or(all[:len(all)/2]...), Or(all[len(all)/2:]...))
}

// In returns the condition that a column has one of the values, which may be none.
func In[T any](column string, values []T) Condition {
	if len(values) == 0 {
		return Or()
	}
	return bun.SafeQuery("? IN ?", bun.Ident(column), bun.Tuple(values))
}

// AvoidSorting makes PostgreSQL read rows in the order of an index until the transaction ends. After a burst, its
// statistics still expect a few rows, and it would sort thousands to find the first.
func AvoidSorting(ctx context.Context, tx bun.IDB) (err error) {
	if dialectOf(tx.NewSelect()).Name == postgres.Name {
		// A query that must sort gets a huge estimated cost, for which PostgreSQL would start its slow JIT compiler.
		_, err = tx.ExecContext(ctx, "SELECT set_config('enable_sort', 'off', true), set_config('jit', 'off', true)")
	}
	return err
}

// PreferIndexes makes PostgreSQL read an index instead of its table until the transaction ends, in one process and
// without compiling. For a pass over most rows, it would otherwise read the table, which is several times as large.
func PreferIndexes(ctx context.Context, tx bun.IDB) (err error) {
	if dialectOf(tx.NewSelect()).Name == postgres.Name {
		_, err = tx.ExecContext(ctx, "SELECT set_config('enable_seqscan', 'off', true), set_config('jit', 'off', true), "+
			"set_config('max_parallel_workers_per_gather', '0', true)")
	}
	return err
}
