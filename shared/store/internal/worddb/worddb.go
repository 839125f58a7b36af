// Package worddb lets a search for a word skip most alerts. It divides the alerts into blocks by the time of their
// arrival, and stores a Bloom filter of the texts and values in each. A search reads all alerts that no current block
// excludes, so its result does not depend on the progress of the index.
// docs/adr/0032-one-engine-selects-alerts.md has the reasons.
package worddb

import (
	"context"
	"slices"
	"time"

	"github.com/uptrace/bun"
	"github.com/uptrace/bun/dialect"

	"github.com/auroramesh/auroramesh/internal/rules/query"
	"github.com/auroramesh/auroramesh/shared/store/internal/sqldb"
)

// TextColumns returns the columns that a word searches. The IDs of rules are in the description or the external ID.
func TextColumns() []string {
	return []string{"a.title", "a.description", "a.external_id", "a.source", "a.origin_source"}
}

// Span is the time after After, up to and including Until.
type Span struct {
	After sqldb.Timestamp `bun:"after_at"`
	Until sqldb.Timestamp `bun:"until_at"`
}

// always contains every alert.
var always = Span{sqldb.Stamp(time.Date(1000, 1, 1, 0, 0, 0, 0, time.UTC)),
	sqldb.Stamp(time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC))}

// contains returns the condition that the column created_at is in the span.
func (s Span) contains() sqldb.Condition {
	return bun.SafeQuery("created_at > ? AND created_at <= ?", s.After, s.Until)
}

type blockRow struct {
	bun.BaseModel `bun:"table:word_blocks,alias:wb"`
	Span
	Alerts   int    `bun:"alerts"`
	Bits     []byte `bun:"bits"`
	HasShort bool   `bun:"has_short"`
}

// shortRow has the bits of a block for words of two and three bytes. It is deleted with its block.
type shortRow struct {
	bun.BaseModel `bun:"table:short_word_blocks,alias:wb"`
	Span
	Bits []byte `bun:"bits"`
}

type changeRow struct {
	bun.BaseModel `bun:"table:word_changes,alias:wc"`
	CreatedAt     sqldb.Timestamp `bun:"created_at"`
}

// maxBits is the number of bits that are checked per pattern. More would hardly exclude another block.
const maxBits = 24

// Candidates returns, oldest first, the spans with all alerts whose texts or values match one of the patterns. It
// returns nil if no block can be skipped.
func Candidates(ctx context.Context, tx bun.IDB, patterns []query.Pattern) ([]Span, error) {
	var long, short [][]uint32
	for _, pattern := range patterns {
		switch longBits, shortBits := bitsFor(pattern); {
		case len(longBits) > 0:
			long = append(long, longBits)
		case len(shortBits) > 0:
			short = append(short, shortBits)
		default:
			return nil, nil
		}
	}
	skipped, err := without(ctx, tx, (*blockRow)(nil), long)
	if err != nil {
		return nil, err
	}
	byShort, err := without(ctx, tx, (*shortRow)(nil), short)
	if err != nil {
		return nil, err
	}
	if len(long) == 0 {
		skipped = byShort
	} else if len(short) > 0 {
		skipped = slices.DeleteFunc(skipped, func(s Span) bool {
			_, isInBoth := slices.BinarySearchFunc(byShort, s, func(a, b Span) int { return a.Until.Compare(b.Until.Time) })
			return !isInBoth
		})
	}
	if len(skipped) == 0 {
		return nil, nil
	}
	var spans []Span
	after := always.After
	for _, s := range skipped {
		if s.After.After(after.Time) {
			spans = append(spans, Span{after, s.After})
		}
		after = s.Until
	}
	return append(spans, Span{after, always.Until}), nil
}

// bitsFor returns bits that each block with a match has.
func bitsFor(pattern query.Pattern) (long, short []uint32) {
	for _, part := range pattern {
		text := folded(part)
		if eachBit(text, func(bit uint32) { long = append(long, bit) }); len(text) > 1 && len(text) < gramBytes {
			short = append(short, shortBit(text))
		}
	}
	slices.Sort(long) // so that the first ones are from all parts of the pattern
	return long[:min(len(long), maxBits)], short[:min(len(short), maxBits)]
}

// without returns, oldest first, the current blocks in the table of a model that lack a bit of each pattern. Without
// patterns, it returns nil.
func without[Row blockRow | shortRow](ctx context.Context, tx bun.IDB, model *Row,
	patterns [][]uint32) (blocks []Span, err error) {
	if len(patterns) == 0 {
		return nil, nil
	}
	q := tx.NewSelect().Model(model).Column("after_at", "until_at").Order("until_at")
	for _, bits := range patterns {
		var missing []sqldb.Condition
		for _, bit := range bits {
			missing = append(missing, lacks(tx, bit))
		}
		q = q.Where("?", sqldb.Or(missing...))
	}
	change := tx.NewSelect().Model((*changeRow)(nil)).ColumnExpr("1").
		Where("created_at > wb.after_at AND created_at <= wb.until_at").Order("created_at").Limit(1)
	err = q.Where("(?) IS NULL", change).Scan(ctx, &blocks)
	return blocks, err
}

// lacks returns the condition that a bit of a block is not set.
func lacks(tx bun.IDB, bit uint32) sqldb.Condition {
	if tx.Dialect().Name() == dialect.PG {
		return bun.SafeQuery("get_bit(bits, ?) = 0", bit)
	}
	var without []byte // SQLite cannot read a byte as a number
	for b := range 256 {
		if b>>(bit%8)&1 == 0 {
			without = append(without, byte(b))
		}
	}
	return bun.SafeQuery("instr(?, substr(bits, ?, 1)) > 0", without, bit/8+1)
}
