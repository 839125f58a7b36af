package releases

import (
	"context"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/ownfunction/release"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// answerRunner returns the accepted release of the function in the subject, or a chunk of one of its files. After an
// error, a runner keeps what it runs.
func (r releases) answerRunner(ctx context.Context, q ask.RunnerQuery) (ask.RunnerAnswer, error) {
	a, err := r.accepted(ctx, strings.TrimPrefix(function.SubjectOf(ctx), subject.Release(r.own, "")))
	if err != nil || q.SHA256 == "" {
		return a, err
	}
	if !slices.ContainsFunc(a.Release.Files, func(f federation.PolicyFile) bool { return f.SHA256 == q.SHA256 }) {
		return ask.RunnerAnswer{}, fault.New(fault.NotFound, "the accepted release has no file %q", q.SHA256)
	}
	chunk, err := r.store.FileChunk(ctx, q.SHA256, q.Chunk)
	return ask.RunnerAnswer{Data: chunk.Data}, err
}

func (r releases) accepted(ctx context.Context, name string) (ask.RunnerAnswer, error) {
	f, state, err := r.follower(ctx, name)
	if err != nil && unlessRemoved(err) == nil {
		return ask.RunnerAnswer{Reason: fault.Of(err).Message}, nil
	}
	if err != nil {
		return ask.RunnerAnswer{}, err
	}
	if !state.Accepted.HasFiles() {
		reason, _ := state.Status().Advice(f)
		return ask.RunnerAnswer{Reason: reason}, nil
	}
	holds, err := r.store.Holds(ctx)
	if err == nil {
		err = release.CheckStart(r.auth, holds)
	}
	if fault.Is(err, fault.Conflict) {
		return ask.RunnerAnswer{Reason: fault.Of(err).Message}, nil
	}
	return ask.RunnerAnswer{Release: state.Accepted}, err
}

// follower returns a function with the state of its releases. The error is Conflict if it takes none.
func (r releases) follower(ctx context.Context, name string) (federation.OwnFunction, release.Follower, error) {
	f, err := r.store.OwnFunction(ctx, name)
	if err != nil {
		return f.OwnFunction, release.Follower{}, err
	}
	if f.From == "" {
		return f.OwnFunction, release.Follower{}, release.NoConsent(name)
	}
	state, err := r.store.Follower(ctx, f.OwnFunction)
	return f.OwnFunction, state, err
}
