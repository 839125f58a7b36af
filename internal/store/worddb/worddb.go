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

	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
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

// shortRow has the short bits and the end bits of a block. It is deleted with its block.
type shortRow struct {
	bun.BaseModel `bun:"table:short_word_blocks,alias:sb"`
	Span
	Bits []byte `bun:"bits"`
}

type changeRow struct {
	bun.BaseModel `bun:"table:word_changes,alias:wc"`
	CreatedAt     sqldb.Timestamp `bun:"created_at"`
}

// maxBits is the number of bits that are checked per pattern and set. More would hardly exclude another block.
const maxBits = 24

// Candidates returns, oldest first, the spans with all alerts whose texts or values match one of the patterns. A
// pattern that does not end with a wildcard is compared only with values. The result is nil if no block can be skipped.
func Candidates(ctx context.Context, tx bun.IDB, patterns []query.Pattern) ([]Span, error) {
	change := tx.NewSelect().Model((*changeRow)(nil)).ColumnExpr("1").
		Where("created_at > wb.after_at AND created_at <= wb.until_at").Order("created_at").Limit(1)
	firstChange := tx.NewSelect().Model((*changeRow)(nil)).ColumnExpr("coalesce(min(created_at), ?)", always.Until)
	q := tx.NewSelect().Model((*blockRow)(nil)).Column("after_at", "until_at").
		Where("wb.until_at < (?) OR (?) IS NULL", firstChange, change) // most blocks are older than all changes
	for _, pattern := range patterns {
		long, short := bitsFor(pattern)
		if len(short) == 0 {
			return nil, nil
		}
		// A block of an older version has no such row. The result is then NULL, so only its long bits can exclude it.
		lacksShort := tx.NewSelect().Model((*shortRow)(nil)).ColumnExpr("?", lacksAny(tx, short)).
			Where("sb.until_at = wb.until_at")
		q = q.Where("? OR (?)", lacksAny(tx, long), lacksShort)
	}
	var skipped []Span
	if err := q.Order("until_at").Scan(ctx, &skipped); err != nil || len(skipped) == 0 {
		return nil, err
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
	addShort := func(bit uint32) { short = append(short, bit) }
	for _, part := range pattern {
		eachBit(folded(part), func(bit uint32) { long = append(long, bit) })
		eachShortBit(folded(part), addShort)
	}
	eachEndBit(folded(pattern[len(pattern)-1]), addShort)
	return highest(long), highest(short)
}

// highest returns the [maxBits] highest bits. They are from all parts of a pattern, and the highest short bits exclude
// the most blocks.
func highest(bits []uint32) []uint32 {
	slices.Sort(bits)
	slices.Reverse(bits)
	return bits[:min(len(bits), maxBits)]
}

// lacksAny returns the condition that one of the bits of a block is not set.
func lacksAny(tx bun.IDB, bits []uint32) sqldb.Condition {
	missing := make([]sqldb.Condition, len(bits))
	for i, bit := range bits {
		missing[i] = lacks(tx, bit)
	}
	return sqldb.Or(missing...)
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
