package sources

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/internal/source/logfile"
	"github.com/auroramesh/auroramesh/internal/source/poll"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// cursor says where a source continues. All records before it are stored.
type cursor struct {
	// Of identifies what the source reads. If that changes, the source begins again.
	Of string `json:"of"`
	// Mark is the position in a log.
	Mark logfile.Mark `json:"mark,omitzero"`
	// Folder has the positions in the files of a folder or a wildcard.
	Folder logfile.Progress `json:"folder,omitzero"`
	// Position is that of a poll. For a list, its field Covered is the time of the last import.
	poll.Position
	ETag string `json:"etag,omitempty"` // of the imported list
	Note string `json:"note,omitempty"` // see [listNote]
	// Succeeded is the time of the last successful poll or download.
	Succeeded time.Time `json:"succeeded,omitzero"`
	// NotBefore is the end of the pause that the server has asked for.
	NotBefore time.Time `json:"not_before,omitzero"`
	// PausedAt is the start of that pause.
	PausedAt time.Time `json:"paused_at,omitzero"`
}

// identity returns the value of cursor.Of for the source.
func (w *worker) identity() string {
	parts := fmt.Sprintf("%q", []any{w.File, w.Poll, w.URL, w.Tenant, w.Workspace, w.With})
	if w.Kind() == federation.SourceIndicators { // each setting can change the result of an import
		parts = fmt.Sprintf("%q %d %d %t", []any{w.Indicators, w.Format, w.Column, w.Markings, w.TLP}, w.Until, w.MaxAge,
			[]bool{w.AllAttributes, w.KeepAllowed, w.Private})
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(parts)))
}

// storedCursor returns the cursor in the database, or the start of the source.
func (w *worker) storedCursor(ctx context.Context) (cursor, error) {
	all, err := w.site.store.Sources(ctx)
	if err != nil {
		return cursor{}, err
	}
	for _, s := range all {
		if s.Name != w.Name || s.Cursor == "" {
			continue
		}
		var c cursor
		if err := json.Unmarshal([]byte(s.Cursor), &c); err != nil {
			return c, fmt.Errorf("the stored cursor is damaged; to start again, give the source another name: %w", err)
		}
		if c.Of == w.identity() {
			return c, nil
		}
	}
	return cursor{Of: w.identity()}, nil
}

// moveCursor sets the cursor that the next save stores.
func (w *worker) moveCursor(c cursor) error {
	data, err := json.Marshal(c)
	if err != nil {
		return fmt.Errorf("encoding the cursor: %w", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cursor = string(data)
	return nil
}

// storeStart stores the first cursor of a source at once, because a later start would miss the records in between.
func (w *worker) storeStart(ctx context.Context, c cursor) error {
	data, err := json.Marshal(c)
	if err != nil {
		return fmt.Errorf("encoding the cursor: %w", err)
	}
	return w.site.store.ReportSource(ctx, federation.SourceReport{Name: w.Name}, string(data), w.site.now())
}
