package notify

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/ask"
)

// ownProblems returns the problems of the file and of its targets.
func (n notify) ownProblems(ctx context.Context, _ ask.None) (all []problems.Problem, _ error) {
	if n.file.path == "" {
		return nil, nil
	}
	file, invalid, err := n.file.readWithProblem()
	switch {
	case err != nil:
		return []problems.Problem{problems.OfTargetsFile("Nobody is notified.")}, nil
	case invalid != "":
		all = append(all, problems.OfTargetsFile("Its last valid version stays in force until a restart."))
	case file.Ignored != nil:
		all = append(all, problems.OfTargetsFile("Only its first document is in force."))
	}
	states, err := n.store.NotificationTargets(ctx, slices.Collect(maps.Keys(file.Targets)))
	if err != nil {
		return nil, err
	}
	for _, s := range states {
		all = append(all, problems.OfTarget(s, time.Duration(file.Targets[s.Name].GroupFor), n.now())...)
	}
	return all, nil
}
