package bench

import (
	"context"
	"errors"
	"fmt"
	"uuid"

	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// note measures how long a note needs to another site.
var note = Workload{
	Name: "note", Unit: milliseconds, fixed: true, Goals: []Goal{atMost(3000)},
	Does:     "from the request with a note about an alert until the other site shows the note",
	Baseline: "the same until the site of the request shows it",
	prepare: func(ctx context.Context, b *testbed) (sides, error) {
		d, err := b.deploy(ctx, 2, nil)
		if err != nil {
			return sides{end: d.close}, err
		}
		from, to := d.sites[1], d.sites[0]
		raised, err := function.Ask(ctx, from.bus, from.ID, ask.RaiseAlert, newAlert(federation.High))
		if err != nil {
			return sides{end: d.close}, fmt.Errorf("raising an alert: %w", err)
		}
		var copied federation.Alert
		if err := waitFor(ctx, 10*time.Millisecond, func() error {
			page, err := function.Ask(ctx, to.bus, to.ID, ask.ListAlerts, ask.AlertFilter{})
			if err == nil && len(page.Items) == 0 {
				return errors.New("the alert has not arrived")
			}
			if err == nil {
				copied = page.Items[0]
			}
			return err
		}); err != nil {
			return sides{end: d.close}, err
		}
		until := func(site *deployedSite, alertID string) func(context.Context) (Sample, error) {
			return func(ctx context.Context) (Sample, error) {
				return measureLatency(notesPerRound, func(int) error {
					return writeAndFind(ctx, from, raised.Alert.ID, site, alertID)
				})
			}
		}
		return sides{own: until(to, copied.ID), baseline: until(from, raised.Alert.ID), end: d.close}, nil
	},
}

const notesPerRound = 20

// writeAndFind writes a note at one site and waits until another site shows it.
func writeAndFind(ctx context.Context, from *deployedSite, alertID string, to *deployedSite, copyID string) error {
	id := uuid.New().String()
	n := ask.NewTimelineEntry{
		AlertID: alertID, Input: ask.TimelineInput{ID: id, Kind: federation.EntryNote, Text: "checked"},
	}
	if _, err := function.Ask(ctx, from.bus, from.ID, ask.AppendTimeline, n); err != nil {
		return fmt.Errorf("writing a note: %w", err)
	}
	return waitFor(ctx, 10*time.Millisecond, func() error {
		t, err := function.Ask(ctx, to.bus, to.ID, ask.Timeline, ask.AlertID{ID: copyID})
		if err == nil && (len(t.Items) == 0 || t.Items[len(t.Items)-1].ID != id) {
			err = errors.New("the note has not arrived")
		}
		return err
	})
}
