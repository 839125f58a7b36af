package simulate

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/inorder"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/demo/scenario"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// maxStory is the length up to which a scenario has one request and one line of output per alert.
	maxStory = 100
	// floodBatch is the number of alerts per request of a longer one.
	floodBatch = 250
)

// flood raises the alerts of a long scenario in batches, and prints one line per title.
func (c *Command) flood(ctx context.Context, env *program.Env, client *apiclient.Client, attack scenario.Run,
	count int) error {
	size := floodBatch
	if c.Rate > 0 {
		size = min(size, max(int(c.Rate/4), 1))
	}
	type batch struct {
		alerts  []federation.NewAlert
		results []ask.IngestResult
		err     error
	}
	var first []federation.NewAlert // of each title
	sent, done, created, started := map[string]int{}, 0, 0, time.Now()
	bar := output.NewProgress(env.Err, "raising")
	bar.BeginCount(int64(count))
	turns := pace(ctx, (count+size-1)/size, c.Rate/float64(size))
	err := inorder.Do(ctx, c.Concurrency, turns, func(ctx context.Context, turn int) (b batch) {
		for i := turn * size; i < min((turn+1)*size, count); i++ {
			n := attack.Alert(i)
			n.ObservedAt = new(time.Now())
			b.alerts = append(b.alerts, n)
		}
		b.results, b.err = client.RaiseRecords(ctx, b.alerts)
		return b
	}, func(b batch) error {
		if b.err != nil {
			return b.err
		}
		for i, n := range b.alerts {
			if r := b.results[i]; r.AlertID == "" && r.Reason != "" {
				return fault.New(fault.Conflict, "the site has not stored an alert: %s", r.Reason)
			}
			if sent[n.Title]++; sent[n.Title] == 1 {
				first = append(first, n)
			}
			if done++; b.results[i].Outcome == federation.Created {
				created++
			}
		}
		bar.Set(int64(done))
		return nil
	})
	if bar.End(); done == 0 {
		return err
	}
	t := output.NewTable(env.Out, "SEVERITY", "RECORDS", "TITLE")
	for _, n := range first {
		t.Row(string(n.Severity), strconv.Itoa(sent[n.Title]), n.Title)
	}
	err = cmp.Or(err, t.Print(env.Out))
	writeSummary(env.Out, attack, client, created, done-created, started)
	return err
}
