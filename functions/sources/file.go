package sources

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/internal/source/logfile"
	"github.com/auroramesh/auroramesh/internal/source/raisebatch"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// followInterval is the time between two checks of a file for new records.
const followInterval = 250 * time.Millisecond

// follow reads a log from the cursor on, across its rotations, until ctx ends.
func (w *worker) follow(ctx context.Context, c cursor) error {
	o, err := w.options()
	if err != nil {
		return err
	}
	if folder, ok := logfile.FolderAt(w.File); ok {
		return w.followFolder(ctx, folder, o, c)
	}
	if err := w.CheckFiles(); err != nil {
		return err
	}
	log := logfile.Log{Path: w.File, Poll: followInterval, Gap: w.noteGap}
	errCompressed := fmt.Errorf("%s is compressed and cannot be followed: read it with auroramesh ingest", w.File)
	if c.Mark.Head == "" {
		if c.Mark, err = log.Start(); err != nil {
			return err
		}
		if c.Mark.Head == "" {
			return errCompressed
		}
		if err := w.storeStart(ctx, c); err != nil {
			return err
		}
	}
	for f, err := range log.Files(ctx, c.Mark) {
		if err != nil {
			return err
		}
		if f.Start != c.Mark.Position || f.Mark(f.Start).Head != c.Mark.Head { // a gap before it is reported only once
			if c.Mark = f.Mark(f.Start); c.Mark.Head == "" {
				return errCompressed
			}
			if err := w.moveCursor(c); err != nil {
				return err
			}
		}
		if err := w.readFile(ctx, f, o, &c); err != nil {
			return err
		}
	}
	return errCompressed // any other log has no end
}

// readFile reads one file of a log to its end, and moves the cursor.
func (w *worker) readFile(ctx context.Context, f *logfile.File, o sensor.Options, c *cursor) error {
	// An error in the file comes at once, and the problem must then stay. So only a record or a wait ends the problem.
	waiting := time.AfterFunc(2*followInterval, func() { w.setProblem(nil) })
	defer waiting.Stop()
	broken, err := collect(ctx, f, o, func(batch []record) error {
		waiting.Stop()
		if _, err := w.raise(ctx, batch); err != nil {
			return err
		}
		w.setProblem(nil)
		c.Mark = f.Mark(batch[len(batch)-1].Next)
		return w.moveCursor(*c)
	})
	switch {
	case err != nil || broken == nil:
		return err
	case f.Rotated(): // it must not stop the newer files
		w.noteGap(fmt.Errorf("the last records of %s are missing: %w", f.Name, broken))
		return nil
	}
	return fmt.Errorf("%s: %w", f.Name, broken)
}

// collect passes the records of a file to store in batches. broken is the reason why its rest cannot be read.
func collect(ctx context.Context, f *logfile.File, o sensor.Options, store func([]record) error) (broken, err error) {
	var errRead error // it is set before Collect returns without an error
	records := func(yield func(record) bool) {
		errRead = function.CatchPanic(func() error { // Collect runs this in a goroutine of its own
			for r, err := range f.Records(o) {
				where := filepath.Base(f.Name) + ", line " + strconv.Itoa(r.Line)
				if err != nil || !yield(record{Record: r, where: where}) {
					return err
				}
			}
			return nil
		})
	}
	if err := raisebatch.Collect(ctx, records, store); err != nil {
		return nil, err
	}
	return errRead, nil
}

// noteGap reports a part of a log that cannot be read.
func (w *worker) noteGap(reason error) {
	w.log.Warn("gap in the log of a source", "error", reason)
	w.note(func(r *federation.SourceReport, now time.Time) {
		r.Activity.Gaps, r.Activity.LastLossAt = r.Activity.Gaps+1, now
		r.Activity.SetError(reason.Error(), now)
	})
}
