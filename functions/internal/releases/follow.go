package releases

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/ownfunction/release"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/internal/store/functiondb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// followInterval is the time after which missing files are requested again.
	followInterval = 10 * time.Second
	// fetchTurn limits the time for fetching files in one call, so that a withdrawal does not wait for them.
	fetchTurn = 4 * time.Second
	// settleTime is how long a call waits for the end of a publisher's log, and settlePause the pause between two checks.
	settleTime, settlePause = time.Second, 50 * time.Millisecond
)

// followAll applies the newest decisions about all functions, and then fetches their missing files.
func (r releases) followAll(ctx context.Context) error {
	all, err := r.store.OwnFunctions(ctx)
	all = slices.DeleteFunc(all, func(f functiondb.Function) bool { return f.From == "" })
	if err != nil || len(all) == 0 {
		return err
	}
	holds, err := r.store.Holds(ctx)
	if err != nil || slices.ContainsFunc(holds,
		func(h federation.Hold) bool { return h.Reason == federation.HoldUnchecked }) {
		return err // a change would replace the lost ones that JetStream still has
	}
	var failed error
	problems := make([]string, len(all))
	for i, f := range all {
		problems[i], err = r.follow(ctx, f.OwnFunction)
		failed = errors.Join(failed, err)
	}
	turn, cancel := context.WithTimeout(ctx, fetchTurn)
	defer cancel()
	for i, f := range all {
		p := functiondb.ReleaseProblem{Text: problems[i]}
		if missing, err := r.complete(ctx, turn, f.OwnFunction); err != nil {
			failed = errors.Join(failed, err)
		} else if missing != "" {
			p.Text = missing
		}
		if blocked := release.CheckStart(r.auth, holds); blocked != nil {
			p = functiondb.ReleaseProblem{Text: fault.Of(blocked).Message, Blocks: true}
		}
		if p != f.ReleaseProblem {
			failed = errors.Join(failed, unlessRemoved(r.store.SetReleaseProblem(ctx, f.Name, p)))
		}
	}
	return failed
}

// unlessRemoved returns nil for the errors that say that a function or its consent was removed meanwhile.
func unlessRemoved(err error) error {
	if fault.Is(err, fault.NotFound) || fault.Is(err, fault.Conflict) {
		return nil
	}
	return err
}

// follow applies the newest signed decision about a function. It returns a problem if a later one is not signed.
func (r releases) follow(ctx context.Context, f federation.OwnFunction) (problem string, _ error) {
	state, err := r.store.Follower(ctx, f)
	if err != nil {
		return "", err
	}
	for start := time.Now(); ; {
		signed, problem, isSettled, err := r.received(ctx, f)
		if err != nil {
			return "", err
		}
		newest := release.Line(federation.Releases(signed)).Current()
		if newest.Number <= state.Newest.Number {
			return problem, r.receive(ctx, f, state, state.Newest) // the function may take releases without approval now
		}
		if isSettled || !newest.HasFiles() { // otherwise the next page of the log may withdraw it
			return problem, r.receive(ctx, f, state, newest)
		}
		if time.Since(start) > settleTime { // the end of the log causes another call
			return problem, nil
		}
		if err := backoff.Sleep(ctx, settlePause); err != nil {
			return "", err
		}
	}
}

// received returns the entries about a function that its publisher has signed. A site signs its own entries only when
// it sends them.
func (r releases) received(ctx context.Context,
	f federation.OwnFunction) (signed []federation.Entry, problem string, isSettled bool, _ error) {
	line := federation.ReleaseLine{Publisher: f.From, Function: f.Name, Site: r.own}
	entries, isSettled, err := r.store.ReceivedReleases(ctx, line)
	if err != nil {
		return nil, "", false, err
	}
	keys, err := r.store.KeysOf(ctx, []federation.SiteID{f.From})
	for _, e := range entries {
		if e.Site == f.From && (e.Site == r.own || function.IsSignedBy(e, keys[e.Site])) {
			signed, problem = append(signed, e), ""
		} else if e.Site == f.From {
			problem = fmt.Sprintf("a release was rejected, because %s has not signed it in this form", f.From)
		}
	}
	return signed, problem, isSettled, err
}

// receive stores a decision and whether its files are stored, unless that changes nothing in the given state.
func (r releases) receive(ctx context.Context, f federation.OwnFunction, state release.Follower,
	newest federation.Release) error {
	missing, err := r.missingFiles(ctx, newest.Files)
	isComplete := len(missing) == 0
	if err != nil || newest.Number == 0 || reflect.DeepEqual(state.Receive(newest, isComplete, f.Auto), state) {
		return err
	}
	return unlessRemoved(r.store.ChangeFollower(ctx, r.own, f.Name, r.now(),
		func(present federation.OwnFunction, s release.Follower) (release.Follower, error) {
			if present.From != f.From {
				return s, nil
			}
			return s.Receive(newest, isComplete, present.Auto), nil
		}))
}

// complete fetches the missing files of the newest and the accepted release until turn ends. It returns a problem if a
// file cannot be fetched. After a restore, the files of the accepted release can be missing too.
func (r releases) complete(ctx, turn context.Context, f federation.OwnFunction) (problem string, _ error) {
	state, err := r.store.Follower(ctx, f)
	if err != nil {
		return "", err
	}
	missing, err := r.missingFiles(ctx, slices.Concat(state.Newest.Files, state.Accepted.Files))
	if err != nil || len(missing) == 0 {
		return "", err
	}
	if err := r.fetch(turn, missing); turn.Err() != nil {
		r.bus.WakeSoon(ask.Policy, ask.ReleaseTrigger)
		problem = "the files take long to arrive"
	} else if err != nil {
		problem = err.Error()
	}
	return problem, r.receive(ctx, f, state, state.Newest)
}

func (r releases) missingFiles(ctx context.Context,
	files []federation.PolicyFile) (missing []federation.PolicyFile, _ error) {
	for _, f := range files {
		size, err := r.store.FileSize(ctx, f.SHA256)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, err
		}
		if err != nil || size != f.Size {
			missing = append(missing, f)
		}
	}
	return missing, nil
}

// fetch lets the site store files. It continues after the last stored chunk.
func (r releases) fetch(ctx context.Context, files []federation.PolicyFile) error {
	for _, f := range files {
		file, err := filetransfer.Open(ctx, r.bus, f.SHA256)
		if err == nil && file.Size != f.Size {
			err = fault.New(fault.Conflict, "it has %d bytes, but the release says %d", file.Size, f.Size)
		}
		if err == nil {
			_, err = io.Copy(io.Discard, file)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", f.Path, err)
		}
	}
	return nil
}
