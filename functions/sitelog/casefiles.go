package sitelog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/casedb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// caseFilesTrigger is the name of the trigger that fetches the files of cases. Its work items are lists of case IDs.
	caseFilesTrigger = "casefiles"
	// caseFilesTurn is the time after which fetching starts again with the smallest file, so that a large file does not
	// delay those of a new offer for long.
	caseFilesTurn = 30 * time.Second
)

// needsFiles reports whether the site own fetches the files of a case before somebody opens them: while the case is
// offered to this site, and from the hand-over until it is closed.
func needsFiles(own federation.SiteID, c federation.Case) bool {
	isOffered := c.Offer != nil && c.Offer.To == own && c.Offer.State == federation.OfferOpen
	return isOffered || c.Owner == own && c.Term != "" && !c.Closed
}

// requestFiles lets one replica fetch the missing files of cases.
func (l siteLog) requestFiles(caseIDs []string) error {
	if len(caseIDs) == 0 {
		return nil
	}
	return l.bus.SendWork(ask.SiteLog, caseFilesTrigger, caseIDs)
}

// casesOf returns the IDs of the cases to which entries belong.
func casesOf(entries []federation.Entry) (ids []string) {
	for _, e := range entries {
		if id, isCase := e.Case(); isCase && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// requestAllFiles requests the files of all cases that need them. This continues after an outage or a restart.
func (l siteLog) requestAllFiles(ctx context.Context) error {
	own := l.bus.Site().ID
	var ids []string
	for _, f := range []casedb.CaseFilter{{OfferedTo: own}, {Owner: own, Closed: new(false)}} {
		for f.Limit = federation.MaxPageLimit; ; f.Skip += f.Limit {
			page, err := l.store.Cases(ctx, f)
			if err != nil {
				return err
			}
			for _, c := range page.Items {
				if needsFiles(own, c) {
					ids = append(ids, c.ID)
				}
			}
			if len(page.Items) < f.Limit {
				break
			}
		}
	}
	return l.requestFiles(ids)
}

// fetchCaseFiles fetches the missing files of cases, smallest first. It is no error if no site returns a file, because
// [siteLog.requestAllFiles] requests it again.
func (l siteLog) fetchCaseFiles(ctx context.Context, work []function.Received[[]string]) error {
	var ids []string
	for _, w := range work {
		ids = append(ids, w.Value...)
	}
	ids = slices.Compact(slices.Sorted(slices.Values(ids)))
	files, err := l.missingFiles(ctx, ids)
	if err != nil {
		return err
	}
	end := time.Now().Add(caseFilesTurn)
	for _, f := range files {
		switch err := l.fetchFile(ctx, f, end); {
		case errors.Is(err, errTurnEnded):
			return l.requestFiles(ids)
		case ctx.Err() != nil, fault.Is(err, fault.Internal):
			return err
		case err != nil:
			l.log.InfoContext(ctx, "file of a case not fetched", "sha256", f.SHA256, "error", err)
		}
	}
	return nil
}

// missingFiles returns the files that the given cases need and this site lacks, smallest first.
func (l siteLog) missingFiles(ctx context.Context, caseIDs []string) (files []federation.EvidenceBody, err error) {
	for _, id := range caseIDs {
		entries, err := l.store.EntriesAbout(ctx, federation.AboutCase(id))
		if err != nil {
			return nil, err
		}
		if c, ok := federation.MergeCase(entries); !ok || !needsFiles(l.bus.Site().ID, c) {
			continue
		}
		for _, e := range entries {
			var f federation.EvidenceBody
			if e.Kind != federation.EntryEvidence || len(e.Files()) == 0 || json.Unmarshal(e.Body, &f) != nil {
				continue
			}
			if _, err := l.store.FileSize(ctx, f.SHA256); fault.Is(err, fault.NotFound) {
				files = append(files, f)
			} else if err != nil {
				return nil, err
			}
		}
	}
	slices.SortStableFunc(files, func(a, b federation.EvidenceBody) int { return cmp.Compare(a.Size, b.Size) })
	return files, nil
}

var errTurnEnded = errors.New("the time for fetching files has ended")

// fetchFile fetches the missing chunks of a file, unless the file exceeds the limit for all files. It returns
// [errTurnEnded] if it has fetched a chunk after the time end, and further ones are missing.
func (l siteLog) fetchFile(ctx context.Context, f federation.EvidenceBody, end time.Time) error {
	last := int(max(f.Size-1, 0) / federation.FileChunk)
	for q := (ask.FileChunkQuery{SHA256: f.SHA256}); q.Number <= last; q.Number++ {
		chunk, err := l.chunk(ctx, q)
		isMissing := fault.Is(err, fault.NotFound)
		if isMissing && q.Number == 0 { // from the first chunk on, the whole file counts towards the limit
			if err := l.checkRoom(ctx, f.Size); err != nil {
				return err
			}
		}
		if isMissing || err == nil && q.Number == last { // the last chunk completes the file, even if it is stored
			chunk, err = l.fetch(ctx, q, "")
		}
		switch {
		case err != nil:
			return err
		case chunk.Size != f.Size:
			return fault.New(fault.Conflict, "the file has %d bytes, but its entry says %d", chunk.Size, f.Size)
		case isMissing && q.Number < last && time.Now().After(end):
			return errTurnEnded
		}
	}
	return nil
}
