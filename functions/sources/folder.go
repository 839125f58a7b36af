package sources

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/source/logfile"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
)

// followFolder reads the files of a folder whenever they change, until ctx ends. A file that cannot be read does not
// stop the others.
func (w *worker) followFolder(ctx context.Context, folder logfile.Folder, o sensor.Options, c cursor) error {
	for {
		began := time.Now()
		all, err := folder.List()
		if err != nil {
			return err
		}
		unread := c.Folder.Unread(all)
		pause := max(followInterval, 20*time.Since(began)) // a large folder must not keep a processor busy
		var unreadable error
		for _, e := range unread {
			for f, err := range c.Folder.Open(ctx, e) {
				if err != nil {
					unreadable = errors.Join(unreadable, fmt.Errorf("%s: %w", e.Path, err))
				} else if err := w.readEntry(ctx, e, f, o, &c); err != nil {
					return err
				}
			}
		}
		w.setProblem(unreadable)
		if err := backoff.Sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// readEntry reads the new records of one file, and moves the cursor.
func (w *worker) readEntry(ctx context.Context, e logfile.Entry, f *logfile.File, o sensor.Options, c *cursor) error {
	var stored sensor.Position
	broken, err := collect(ctx, f, o, func(batch []record) error {
		if _, err := w.raise(ctx, batch); err != nil {
			return err
		}
		if stored = batch[len(batch)-1].Next; f.Size < 0 { // moving in a compressed file is slow
			return nil
		}
		c.Folder.Move(f, stored)
		return w.moveCursor(*c)
	})
	if err != nil {
		return err
	}
	if f.Size < 0 {
		c.Folder.Move(f, stored)
	}
	isRead, gap := f.IsRead(e)
	if !isRead || (broken != nil && !e.IsSettled()) { // the sensor is still writing a record
		return nil
	}
	if err := errors.Join(broken, gap); err != nil {
		w.noteGap(fmt.Errorf("the last records of %s are missing: %w", f.Name, err))
	}
	c.Folder.Finish(e)
	return w.moveCursor(*c)
}
