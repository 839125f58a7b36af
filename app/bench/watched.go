package bench

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	watchedValues = 100_000
	muteRules     = 200
	severityRules = 100
	watchClients  = 32
)

// watched measures what indicators, mute rules and the severity rules of a policy cost each new alert.
var watched = Workload{
	Name: "watched", Unit: requests, NoGoal: "(it should take at most a tenth longer than the baseline)",
	Does: "32 clients raise alerts at a site that watches for 100,000 indicators, a tenth of them networks, and has " +
		"200 mute and 100 severity rules",
	Baseline: "the same at a site without them",
	prepare: func(ctx context.Context, b *testbed) (sides, error) {
		p, err := b.startPair(ctx, pairOptions{policies: true})
		if err != nil {
			return sides{}, err
		}
		watching, err := function.NewBus(p.conn[primary], p.Sites[0].ID())
		if err != nil {
			return sides{}, err
		}
		b.Progress("watched: adding indicators and rules ...")
		if err := watch(ctx, watching, b.scaled(watchedValues)); err != nil {
			return sides{}, err
		}
		raiseAt := func(i int) func(context.Context) (Sample, error) {
			return func(ctx context.Context) (Sample, error) {
				if err := deleteAlerts(ctx, p.db[p.Sites[i].ID().ID]); err != nil {
					return Sample{}, err
				}
				return load(ctx, watchClients, b.scaled(20_000), func(ctx context.Context, _ int) error {
					_, err := raise(ctx, p.client, p.Sites[i].API, federation.Medium)
					return err
				})
			}
		}
		return sides{own: raiseAt(0), baseline: raiseAt(1)}, nil
	},
}

// watch adds n indicators that stay at the site, mute rules, and a policy with severity rules.
func watch(ctx context.Context, bus *function.Bus, n int) error {
	if _, err := addIndicators(ctx, bus, n, federation.TLPRed); err != nil {
		return err
	}
	for i := range muteRules {
		rule := federation.NewMuteRule{
			Asset: fmt.Sprintf("scanner-%d", i), Reason: "benchmark", Until: time.Now().Add(time.Hour),
		}
		if _, err := function.Ask(ctx, bus, bus.Site().ID, ask.AddMuteRule, rule); err != nil {
			return fmt.Errorf("adding a mute rule: %w", err)
		}
	}
	rules := "name: benchmark\nseverity:\n"
	for i := range severityRules {
		rules += fmt.Sprintf("- {source: wazuh, title: 'rule %d: *', set: low}\n", i)
	}
	file, err := filetransfer.Write(ctx, bus, strings.NewReader(rules))
	if err != nil {
		return fmt.Errorf("uploading a policy: %w", err)
	}
	policy := ask.PolicyFiles{
		Files: []federation.PolicyFile{{Path: federation.PolicyRulesFile, SHA256: file.SHA256, Size: file.Size}},
	}
	if _, err := function.Ask(ctx, bus, bus.Site().ID, ask.PublishPolicy, policy); err != nil {
		return fmt.Errorf("publishing a policy: %w", err)
	}
	return nil
}
