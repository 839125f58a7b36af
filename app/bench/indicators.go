package bench

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// indicators measures how long new indicators need to the other sites.
var indicators = Workload{
	Name: "indicators", Unit: seconds, Goals: []Goal{atMost(60)},
	Does:     "from the first request with 100,000 new indicators at one of 4 sites until the other three have them",
	Baseline: "the same until the site of the request has them",
	prepare: func(ctx context.Context, b *testbed) (sides, error) {
		d, err := b.deploy(ctx, 4, nil)
		if err != nil {
			return sides{end: d.close}, err
		}
		from, n := d.sites[0].bus, b.scaled(watchedValues)
		return sides{
			own: func(ctx context.Context) (Sample, error) {
				started, before := time.Now(), d.transferred()
				last, err := addIndicators(ctx, from, n, federation.TLPGreen)
				if err != nil {
					return Sample{}, err
				}
				for _, to := range d.sites[1:] {
					if err := waitForIndicator(ctx, to, last); err != nil {
						return Sample{}, err
					}
				}
				took, bytes := time.Since(started).Seconds(), float64(d.transferred()-before)
				return Sample{
					Value: took, More: map[string]float64{"an indicator for a peer (bytes)": bytes / float64(n*(len(d.sites)-1))},
				}, nil
			},
			baseline: func(ctx context.Context) (Sample, error) {
				started := time.Now()
				_, err := addIndicators(ctx, from, n, federation.TLPRed)
				return Sample{Value: time.Since(started).Seconds()}, err
			},
			end: d.close,
		}, nil
	},
}

// networkRanges counts the calls of addIndicators.
var networkRanges atomic.Int64

// addIndicators adds n new indicators with a label, and returns the value of the last one.
func addIndicators(ctx context.Context, bus *function.Bus, n int, label federation.TLP) (last string, err error) {
	request, name := ask.NewIndicators{Reason: "benchmark", TLP: label}, uuid.New().String()
	first := 11 + networkRanges.Add(1)%100
	for i := range n {
		last = fmt.Sprintf("host-%d.%s.example", i, name)
		if i%10 == 0 && i < n-1 { // a network from /24 to /30; each call has its own range
			last = fmt.Sprintf("%d.%d.%d.0/%d", first, i/2560%64, i/10%256, 24+i/10%7)
		}
		request.Items = append(request.Items, ask.IndicatorInput{Value: last})
		if len(request.Items) < ask.MaxIndicators && i < n-1 {
			continue
		}
		if _, err := function.Ask(ctx, bus, bus.Site().ID, ask.AddIndicators, request); err != nil {
			return "", fmt.Errorf("adding indicators: %w", err)
		}
		request.Items = nil
	}
	return last, nil
}

// waitForIndicator waits until a site has an indicator with the given value. Indicators arrive in the order in which
// they were added.
func waitForIndicator(ctx context.Context, site *deployedSite, value string) error {
	return waitFor(ctx, 50*time.Millisecond, func() error {
		found, err := function.Ask(ctx, site.bus, site.ID, ask.ListIndicators, federation.IndicatorQuery{Text: value})
		if err == nil && len(found.Items) == 0 {
			err = errors.New("the indicators have not arrived at " + string(site.ID))
		}
		return err
	})
}
