package indicatordb

import (
	"context"
	"fmt"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/indicator"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// appendIndicators writes entries of this site that add or withdraw indicators, and applies them.
func appendIndicators(ctx context.Context, tx bun.Tx, head *logdb.Head, own federation.SiteID,
	kind federation.EntryKind, all []federation.Indicator, at time.Time) error {
	w := entryWriter{tx: tx, head: head, own: own, person: access.PersonOf(ctx), at: at}
	if err := w.writeIndicators(ctx, kind, all); err != nil {
		return err
	}
	return Apply(ctx, tx, head, own, w.written, at)
}

// entryWriter appends entries about the indicators of this site, without applying them.
type entryWriter struct {
	tx      bun.Tx
	head    *logdb.Head
	own     federation.SiteID
	person  access.Person
	at      time.Time
	written []federation.Entry
}

// writeIndicators writes the indicators in as few entries as possible.
func (w *entryWriter) writeIndicators(ctx context.Context, kind federation.EntryKind,
	all []federation.Indicator) (err error) {
	bodies, labels := federation.PackIndicators(all)
	for i := 0; i < len(bodies) && err == nil; i++ {
		err = w.write(ctx, kind, labels[i], indicator.Recall{IndicatorBody: bodies[i]})
	}
	return err
}

func (w *entryWriter) write(ctx context.Context, kind federation.EntryKind, label federation.TLP,
	b indicator.Recall) error {
	body, err := federation.Marshal(b)
	if err != nil {
		return fmt.Errorf("encoding indicators: %w", err)
	}
	e := federation.Entry{Kind: kind, About: federation.AboutIndicators(w.own), TLP: label, Body: body}
	e, err = logdb.AppendAs(ctx, w.tx, w.head, w.own, w.person, e, w.at)
	w.written = append(w.written, e)
	return err
}
