package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	slowLink     = 1_000_000 / 8 // bytes per second
	echoInterval = 100 * time.Millisecond
)

// evidence measures how much a file delays other messages on a slow link.
var evidence = Workload{
	Name: "evidence", Unit: milliseconds, Goals: []Goal{atMost(200)}, // a link counts as lossy if echoes take 800 ms
	Does:     "echoes over a link of 1 Mbit/s for a minute, while a site fetches a file of 64 MB over it",
	Baseline: "the same without the file",
	prepare: func(ctx context.Context, b *testbed) (sides, error) {
		p, err := b.startPair(ctx, pairOptions{proxied: true})
		if err != nil {
			return sides{}, err
		}
		buses := map[federation.SiteID]*function.Bus{}
		for _, s := range p.Sites {
			if buses[s.ID().ID], err = function.NewBus(p.conn[s.ID().ID], s.ID()); err != nil {
				return sides{}, err
			}
		}
		link := federation.LinkID(primary, secondary)
		echoes := func(ctx context.Context) (Sample, error) {
			if err := p.Lines.LimitRate(link, slowLink); err != nil {
				return Sample{}, err
			}
			s, err := measureEchoes(ctx, buses[secondary], max(int(b.Scale*float64(time.Minute/echoInterval)), 20))
			return s, errors.Join(err, p.Lines.LimitRate(link, 0))
		}
		return sides{
			baseline: echoes,
			own: func(ctx context.Context) (Sample, error) {
				sum, err := attachRandomFile(ctx, buses[primary], buses[secondary],
					min(b.scaled(federation.MaxFile), federation.MaxFile))
				if err != nil {
					return Sample{}, err
				}
				return duringDownload(ctx, buses[secondary], sum, echoes)
			},
			end: func() error { return p.Lines.LimitRate(link, 0) },
		}, nil
	},
}

// measureEchoes sends n echoes to the primary at fixed intervals.
func measureEchoes(ctx context.Context, from *function.Bus, n int) (Sample, error) {
	durations, next := make([]time.Duration, n), time.Now()
	for i := range durations {
		if err := backoff.Sleep(ctx, time.Until(next)); err != nil {
			return Sample{}, err
		}
		next = next.Add(echoInterval)
		started := time.Now()
		if _, err := function.Ask(ctx, from, primary, ask.Echo, ask.None{}); err != nil {
			return Sample{}, fmt.Errorf("sending an echo: %w", err)
		}
		durations[i] = time.Since(started)
	}
	return latencySample(durations), nil
}

// attachRandomFile attaches a new file to a new alert at one site, and waits until the other site has the entry.
func attachRandomFile(ctx context.Context, from, to *function.Bus, size int) (sum string, err error) {
	content := make([]byte, size)
	// always succeeds
	_, _ = rand.NewChaCha8([32]byte{byte(rand.Uint32()), byte(rand.Uint32()), byte(rand.Uint32())}).Read(content)
	stored, err := filetransfer.Write(ctx, from, bytes.NewReader(content))
	if err != nil {
		return "", fmt.Errorf("uploading a file: %w", err)
	}
	raised, err := function.Ask(ctx, from, from.Site().ID, ask.RaiseAlert, newAlert(federation.High))
	if err != nil {
		return "", fmt.Errorf("raising an alert: %w", err)
	}
	body := federation.EvidenceBody{Name: "memory.dmp", SHA256: stored.SHA256, Size: stored.Size}
	if _, err := function.Ask(ctx, from, from.Site().ID, ask.AppendTimeline, ask.NewTimelineEntry{
		AlertID: raised.Alert.ID, Input: ask.TimelineInput{Kind: federation.EntryEvidence, File: &body},
	}); err != nil {
		return "", fmt.Errorf("attaching a file: %w", err)
	}
	return stored.SHA256, waitFor(ctx, 50*time.Millisecond, func() error {
		_, err := filetransfer.Open(ctx, to, stored.SHA256)
		return err
	})
}

// duringDownload runs measure while a site downloads a file. Its result also has the rate of the download.
func duringDownload(ctx context.Context, to *function.Bus, sum string,
	measure func(context.Context) (Sample, error)) (Sample, error) {
	downloading, stop := context.WithCancel(ctx)
	defer stop()
	type result struct {
		bytes int64
		err   error
	}
	done, started := make(chan result, 1), time.Now()
	go func() {
		r, err := filetransfer.Open(downloading, to, sum)
		n := int64(0)
		if err == nil {
			n, err = io.Copy(io.Discard, r)
		}
		done <- result{n, err}
	}()
	s, err := measure(ctx)
	took := time.Since(started)
	stop()
	r := <-done
	if r.err != nil && downloading.Err() == nil && !fault.Is(r.err, fault.Timeout) {
		err = errors.Join(err, fmt.Errorf("downloading the file: %w", r.err))
	}
	s.More = map[string]float64{"file received (kB/s)": float64(r.bytes) / took.Seconds() / 1000}
	return s, err
}
