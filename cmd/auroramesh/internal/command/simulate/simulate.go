// Package simulate implements "auroramesh simulate": raise the alerts of an attack.
package simulate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/inorder"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/demo/scenario"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the flags of "auroramesh simulate".
type Command struct {
	siteclient.Flags
	Scenario    string  `default:"c2-beacon" placeholder:"NAME" help:"Scenario to simulate; see --list (default ${default})."`
	Seed        *uint64 `placeholder:"N" help:"Seed for the same alerts again, which the site counts at the existing ones. Default: random."`
	Rate        float64 `default:"0" placeholder:"N" help:"Alerts per second; 0 is as fast as possible (default ${default})."`
	Count       int     `default:"0" placeholder:"N" help:"Number of alerts; 0 is the scenario once (default ${default})."`
	Concurrency int     `default:"1" placeholder:"N" help:"Number of concurrent requests, 1 to 64 (default ${default})."`
	List        bool    `help:"List the scenarios and stop."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `Raises the alerts of an attack, with IP addresses for documentation and random hashes.

Examples:
  auroramesh simulate --list
  auroramesh simulate --api-base http://localhost:8002 --scenario c2-beacon
  auroramesh simulate --scenario ransomware --seed 7
  auroramesh simulate --scenario storm --count 30000
  auroramesh simulate --scenario brute-force --count 10000 --rate 200 --concurrency 8`
}

func (c *Command) validate() error {
	var wrong fault.Fields
	if c.Rate < 0 || c.Rate > 1e6 || c.Rate != c.Rate {
		wrong.Add("rate", strconv.FormatFloat(c.Rate, 'g', -1, 64), "a number from 0 to 1000000")
	}
	if c.Count < 0 {
		wrong.Add("count", strconv.Itoa(c.Count), "a whole number from 0")
	}
	flagvalue.CheckConcurrency(&wrong, c.Concurrency)
	return wrong.Err("the flags are not valid")
}

// attempt is the result of raising one alert.
type attempt struct {
	alert   federation.Alert
	outcome federation.Outcome
	err     error
}

// Run raises the alerts.
func (c *Command) Run(ctx context.Context, env *program.Env) error {
	if c.List {
		return listScenarios(env.Out)
	}
	if err := c.validate(); err != nil {
		return err
	}
	seed := rand.Uint64()
	if c.Seed != nil {
		seed = *c.Seed
	}
	attack, err := scenario.New(c.Scenario, seed)
	if err != nil {
		return err
	}
	client, err := c.Client(env)
	if err != nil {
		return err
	}
	count := cmp.Or(c.Count, attack.Len())

	if attack.Len() > maxStory {
		return c.flood(ctx, env, client, attack, count)
	}
	widths := []int{8, 10, 36, 0}
	colour := output.WantsColour(env.Out)
	started := time.Now()
	var created, occurrences int
	err = inorder.Do(ctx, c.Concurrency, pace(ctx, count, c.Rate), func(ctx context.Context, i int) attempt {
		n := attack.Alert(i)
		now := time.Now()
		n.ObservedAt = &now
		result, err := client.RaiseRecord(ctx, n)
		return attempt{result.Alert, result.Outcome, err}
	}, func(r attempt) error {
		if r.err != nil {
			return r.err
		}
		if created+occurrences == 0 {
			fmt.Fprint(env.Out, output.FormatRow([]string{"SEVERITY", "RESULT", "ID", "TITLE"}, widths, colour))
		}
		if r.outcome == federation.Created {
			created++
		} else {
			occurrences++
		}
		_, err := fmt.Fprint(env.Out,
			output.FormatRow([]string{output.Plain(string(r.alert.Severity)), string(r.outcome), output.Plain(r.alert.ID),
				output.Plain(r.alert.Title)}, widths, colour))
		return err
	})
	if created+occurrences > 0 {
		writeSummary(env.Out, attack, client, created, occurrences, started)
	}
	return err
}

func writeSummary(w io.Writer, attack scenario.Run, client *apiclient.Client, created, further int, started time.Time) {
	fmt.Fprintf(w, "\n%s with seed %d at %s: %d new alerts, %d further records in %s\n",
		attack.Name, attack.Seed, client.Base(), created, further, time.Since(started).Round(time.Millisecond))
}

// listScenarios writes all scenarios as a table.
func listScenarios(w io.Writer) error {
	t := output.NewTable(w, "SCENARIO", "ALERTS", "STORY")
	for _, s := range scenario.All() {
		severities := textutil.Strings(s.Severities())
		if s.Len() > maxStory {
			severities = slices.Compact(severities)
		}
		t.Row(s.Name, strconv.Itoa(s.Len())+" ("+strings.Join(severities, ", ")+")", s.Summary)
	}
	return t.Print(w)
}

// pace yields the numbers from 0 to count-1 at the given rate per second, or without pauses if rate is 0.
func pace(ctx context.Context, count int, rate float64) iter.Seq[int] {
	return func(yield func(int) bool) {
		started := time.Now()
		for i := range count {
			if rate > 0 {
				due := started.Add(time.Duration(float64(i) / rate * float64(time.Second)))
				if backoff.Sleep(ctx, time.Until(due)) != nil {
					return
				}
			}
			if !yield(i) {
				return
			}
		}
	}
}
