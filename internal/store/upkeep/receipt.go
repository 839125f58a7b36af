package upkeep

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
)

// itemsPerStatement limits the notifications or calls in one statement.
const itemsPerStatement = 500

// ImportReceipts stores that the notifications and calls in messages of the stream of receipts are completed. It
// skips other messages, because a peer can direct an answer of the server to the stream.
func (s Tables) ImportReceipts(ctx context.Context, messages [][]byte, at time.Time) error {
	type owner struct{ target, function string }
	items := map[owner][]outboxdb.Completed{}
	for _, m := range messages {
		if r := (outboxdb.Receipt{}); json.Unmarshal(m, &r) == nil && r.Target+r.Function != "" {
			of := owner{r.Target, r.Function}
			items[of] = append(items[of], r.Items...)
		}
	}
	for of, all := range items {
		complete := functiondb.Complete
		if of.target != "" {
			complete = notifydb.Complete
		}
		for some := range slices.Chunk(all, itemsPerStatement) {
			if err := s.db.Write(ctx, "storing receipts", func(ctx context.Context, tx bun.Tx) error {
				return complete(ctx, tx, outboxdb.Receipt{Target: of.target, Function: of.function, Items: some}, at)
			}); err != nil {
				return err
			}
		}
	}
	return nil
}
