package sitelog

import (
	"context"
	"time"
)

const (
	// deriveInterval is the time between two checks for data that an older version has derived from the site log. The
	// check never ends, because functions of that version may keep writing, and a restore can bring such data back.
	deriveInterval = 10 * time.Second
	// deriveTime limits the duration of one correction run. The rest of the interval is left to other work.
	deriveTime = 8 * time.Second
)

// derive corrects the data that an older version has derived from the site log.
func (l siteLog) derive(ctx context.Context) error {
	began, total := time.Now(), 0
	for time.Since(began) < deriveTime {
		n, err := l.store.DeriveAgain(ctx, l.bus.Site().ID, l.now())
		if err != nil {
			return err
		}
		if total += n; n == 0 {
			break
		}
	}
	if total > 0 {
		l.log.InfoContext(ctx, "data of older entries derived again", "entries", total)
	}
	return nil
}
