package releases

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/aymanbagabas/go-udiff"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/ownfunction/release"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	// maxCompared is the size of the largest file whose lines are compared.
	maxCompared = 1 << 20
	// maxDiffs limits all differences in a review, in bytes. In JSON, they can be six times as long.
	maxDiffs = 128 << 10
)

// approve approves the newest release of a function.
func (r releases) approve(ctx context.Context, a ask.ReleaseApproval) (status federation.FollowedRelease, err error) {
	err = r.store.ChangeFollower(ctx, r.own, a.Name, r.now(),
		func(_ federation.OwnFunction, s release.Follower) (release.Follower, error) {
			s, err := s.Approve(a.Digest)
			status = s.Status()
			access.ChangeRecordOf(ctx).AddDetail(activity.Function, "version", s.Newest.Version())
			return s, err
		})
	return status, err
}

// review compares the newest release of a function with the accepted one.
func (r releases) review(ctx context.Context, n ask.FunctionName) (ask.ReleaseReview, error) {
	f, state, err := r.follower(ctx, n.Name)
	if err != nil {
		return ask.ReleaseReview{}, err
	}
	review := ask.ReleaseReview{Function: f, Release: state.Status(), Files: []ask.ReleaseFile{}}
	signed, _, _, err := r.received(ctx, f)
	if err != nil {
		return review, err
	}
	for _, e := range signed {
		if body, _ := e.Release(); body.Number == state.Newest.Number {
			review.Person, review.PublishedAt = e.Person, e.At
		}
	}
	old := map[string]federation.PolicyFile{}
	for _, file := range state.Accepted.Files {
		old[file.Path] = file
	}
	for _, file := range state.Newest.Files {
		change := ask.FileChanged
		if before, existed := old[file.Path]; !existed {
			change = ask.FileAdded
		} else if before == file {
			change = ask.FileUnchanged
		}
		review.Files = append(review.Files, ask.ReleaseFile{PolicyFile: file, Change: change})
	}
	for path, file := range old {
		if !slices.ContainsFunc(state.Newest.Files, func(f federation.PolicyFile) bool { return f.Path == path }) {
			review.Files = append(review.Files, ask.ReleaseFile{PolicyFile: file, Change: ask.FileRemoved})
		}
	}
	slices.SortFunc(review.Files, programFirst)
	return review, r.addDiffs(ctx, review.Files, old)
}

// programFirst sorts files so that large tables cannot use up the room for the differences of the program.
func programFirst(a, b ask.ReleaseFile) int {
	key := func(f ask.ReleaseFile) string {
		if f.Path == federation.ReleaseProgram {
			return ""
		}
		return f.Path
	}
	return strings.Compare(key(a), key(b))
}

func (r releases) addDiffs(ctx context.Context, files []ask.ReleaseFile, old map[string]federation.PolicyFile) error {
	room := maxDiffs
	for i, f := range files {
		if f.Change != ask.FileAdded && f.Change != ask.FileChanged {
			continue
		}
		before, wasText, err := r.text(ctx, old[f.Path])
		if err != nil {
			return err
		}
		after, isText, err := r.text(ctx, f.PolicyFile)
		if err != nil {
			return err
		}
		if !wasText || !isText {
			continue
		}
		if diff := udiff.Unified("accepted/"+f.Path, "new/"+f.Path, before, after); len(diff) <= room {
			files[i].Diff, room = diff, room-len(diff)
		}
	}
	return nil
}

// text returns the content of a file. ok is false unless it is a small stored text. The zero value is an empty text.
func (r releases) text(ctx context.Context, f federation.PolicyFile) (_ string, ok bool, _ error) {
	if f.Size == 0 || f.Size > maxCompared {
		return "", f.Size == 0, nil
	}
	if missing, err := r.missingFiles(ctx, []federation.PolicyFile{f}); err != nil || len(missing) > 0 {
		return "", false, err
	}
	data, err := filetransfer.ReadAll(ctx, r.bus, f.SHA256, maxCompared)
	return string(data), utf8.Valid(data) && !bytes.Contains(data, []byte{0}), err
}
