package bench

import "context"

// withoutPrimary is a key of [Sample.More].
const withoutPrimary = "without the primary, slowest alert (s)"

const failoverTurns = 12

var failover = Workload{
	Name: "failover", Unit: seconds, Baseline: "nothing", fixed: true, Goals: []Goal{atMost(10)},
	Does: "the primary of 4 whole sites with a standby is killed; the longest time until a later alert is at another " +
		"site; then the primary starts again; fails if an alert or note is lost or duplicated",
	prepare: func(_ context.Context, b *testbed) (sides, error) {
		return sides{missing: "there is nothing to compare with", own: b.measureFailover}, nil
	},
}

func (b *testbed) measureFailover(ctx context.Context) (Sample, error) {
	databases, err := b.createMeshDatabases(ctx, minMeshSites)
	if err != nil {
		return Sample{}, err
	}
	s, err := b.runMesh(ctx, servedMesh{isDefault: true, hasStandby: true, databases: databases}, minMeshSites,
		failoverTurns, (*meshRun).waitForStandby, (*meshRun).raiseEverywhere, (*meshRun).restartPrimary)
	s.Value = s.More[withoutPrimary]
	return s, err
}
