package release_test

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/internal/ownfunction/release"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func files(content int) []federation.PolicyFile {
	return []federation.PolicyFile{{Path: federation.ReleaseProgram, SHA256: fmt.Sprintf("%064x", content)}}
}

// The decisions of a publisher arrive in any order, repeatedly or not at all.
func TestFollowerAcceptsNoReplayedUnapprovedOrWithdrawnRelease(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var line release.Line
		var takenBack []int64 // the numbers of rollbacks and withdrawals
		for number := range int64(rapid.IntRange(1, 12).Draw(t, "decisions")) {
			next := line.Release(federation.Release{Number: number + 1, Files: files(rapid.IntRange(1, 3).Draw(t, "content"))}, 0)
			switch rapid.IntRange(0, 3).Draw(t, "kind") {
			case 0:
				next, takenBack = line.Rollback(number+1), append(takenBack, number+1)
			case 1:
				next, takenBack = line.Withdraw(number+1), append(takenBack, number+1)
			}
			line = slices.Insert(line, 0, next)
		}
		var s release.Follower
		var highest int64
		approved := map[string]bool{"": true}
		for range 20 {
			before, r := s.Accepted, rapid.SampledFrom(line).Draw(t, "arrives")
			s, highest = s.Receive(r, rapid.Bool().Draw(t, "complete"), false), max(highest, r.Number)
			if rapid.Bool().Draw(t, "approves") {
				if after, err := s.Approve(r.Version()); err == nil {
					s, approved[after.Newest.Digest()] = after, true
				}
			}
			got := s.Accepted
			isTakenBack := slices.ContainsFunc(takenBack, func(n int64) bool { return got.Number < n && n <= highest })
			switch {
			case !got.HasFiles():
			case !approved[got.Digest()]:
				t.Fatalf("release %d is not approved", got.Number)
			case got.Number != before.Number && got.Number != highest:
				t.Fatalf("release %d was accepted after decision %d", got.Number, highest)
			case isTakenBack:
				t.Fatalf("release %d stays after the decisions %v", got.Number, takenBack)
			}
		}
	})
}

func TestRollbacksWalkBackThroughDistinctAcceptedReleases(t *testing.T) {
	var line release.Line
	for i, content := range []int{1, 2, 2, 3, 4} {
		const unaccepted = 4 // the number of the release with the content 3
		line = slices.Insert(line, 0, line.Release(federation.Release{Number: int64(i + 1), Files: files(content)}, unaccepted))
	}
	for i, want := range [][]federation.PolicyFile{files(2), files(1), nil} {
		if line = slices.Insert(line, 0, line.Rollback(int64(10+i))); !slices.Equal(line.Current().Files, want) {
			t.Errorf("rollback %d returns to %v, want %v", i+1, line.Current().Files, want)
		}
	}
}
