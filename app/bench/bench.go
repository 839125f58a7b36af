// Package bench measures how fast the mesh is. Each workload has a baseline, such as the same rows copied into the same
// tables by a plain database client. Workload and baseline take turns in the same run, so that a slow or busy machine
// slows both, and the report contains the ratio of their results. The package starts its own sites and PostgreSQL and
// deletes them at the end. The command `auroramesh bench` runs it.
package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
)

// smallScale is the scale below which the benchmark skips waits that take minutes.
const smallScale = 0.1

// Run measures the selected workloads one after the other. Before it returns, it stops its processes and deletes its
// data. If ctx ends early, the report contains the complete rounds and says where the run was interrupted.
func Run(ctx context.Context, o Options) (report Report, err error) {
	if err := o.Validate(); err != nil {
		return Report{}, err
	}
	report = Report{
		Conditions: conditions(o.Version), Rounds: o.Rounds, Scale: o.Scale, SyncAlways: o.SyncAlways, SQLite: o.SQLite,
		Results: []Result{},
	}
	b := &testbed{Options: o}
	defer func() { err = errors.Join(err, b.close(context.WithoutCancel(ctx))) }()
	for _, w := range o.selected() {
		r, err := b.measure(ctx, w)
		rounds := len(r.Own.Samples)
		if err == nil || ctx.Err() != nil && rounds > 0 {
			report.Results = append(report.Results, r)
		}
		switch {
		case err == nil:
		case ctx.Err() != nil:
			report.Interrupted = fmt.Sprintf("in %s after %d of %s", w.Name, rounds, Counted(o.Rounds, "round"))
			return report, ctx.Err()
		default:
			return report, fmt.Errorf("measuring %s: %w", w.Name, err)
		}
	}
	return report, nil
}

// measure runs all rounds of a workload. In every second round the baseline runs first, so that neither side always
// starts in the state that the other has left. After an error, the result contains the complete rounds.
func (b *testbed) measure(ctx context.Context, w Workload) (result Result, err error) {
	b.Progress(fmt.Sprintf("%s: preparing ...", w.Name))
	s, err := w.prepare(ctx, b)
	if s.end != nil {
		defer func() { err = errors.Join(err, s.end()) }()
	}
	if err != nil {
		return Result{}, err
	}
	result = Result{
		Name: w.Name, Does: w.Does, BaselineDoes: w.Baseline, Unit: w.Unit, Goal: w.Goal(), Goals: slices.Clone(w.Goals),
		NotRun: string(s.missing),
	}
	run := func(series *Series, round func() (Sample, error)) error {
		if err := b.settle(ctx); err != nil {
			return err
		}
		sample, err := round()
		series.Samples = append(series.Samples, sample)
		return cmp.Or(err, ctx.Err())
	}
	own := func() error {
		return run(&result.Own, func() (Sample, error) {
			return b.profile(w.Name, func() (Sample, error) { return b.addUsage(ctx, s.own) })
		})
	}
	baseline := func() error {
		return run(&result.Baseline, func() (Sample, error) { return b.addUsage(ctx, s.baseline) })
	}
	for round := range b.Rounds {
		turns := []func() error{own}
		if s.missing == "" {
			turns = append(turns, baseline)
		}
		if round%2 == 1 {
			slices.Reverse(turns)
		}
		for _, turn := range turns {
			if err := turn(); err != nil {
				result.truncate(round)
				return result, err
			}
		}
		values := Format(result.Own.Samples[round].Value, w.Unit)
		if s.missing == "" {
			values += ", baseline " + Format(result.Baseline.Samples[round].Value, w.Unit)
		}
		b.Progress(fmt.Sprintf("%s: round %d of %d: %s", w.Name, round+1, b.Rounds, values))
	}
	result.summarise()
	return result, nil
}

// addUsage runs one round and adds its processor time and memory to the sample, unless the round measured them itself.
func (b *testbed) addUsage(ctx context.Context, round func(context.Context) (Sample, error)) (Sample, error) {
	resetPeakMemory("self")
	before := b.cpuTime()
	s, err := round(ctx)
	if s.CPU == 0 && s.items > 0 {
		s.CPU = microsecondsPerItem(b.cpuTime()-before, s.items)
	}
	if s.Memory == 0 {
		s.Memory = peakMemory("self")
	}
	return s, err
}

// scaled returns n multiplied by the scale of the benchmark, but at least 1.
func (b *testbed) scaled(n int) int { return max(int(float64(n)*b.Scale), 1) }
