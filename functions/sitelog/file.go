package sitelog

import (
	"context"
	"errors"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func (l siteLog) storePart(ctx context.Context, p ask.FilePart) (ask.None, error) {
	if err := l.checkRoom(ctx, int64(p.First)*federation.FileChunk+int64(len(p.Data))); err != nil {
		return ask.None{}, errors.Join(err, l.store.DeleteIncompleteFile(ctx, p.Upload))
	}
	_, err := l.store.StoreFilePart(ctx, logdb.FilePart{File: p.Upload, First: p.First, Data: p.Data}, l.now())
	return ask.None{}, err
}

// checkRoom returns an error if a new file of the given size would exceed the limit for all files.
func (l siteLog) checkRoom(ctx context.Context, size int64) error {
	if l.maxFileBytes == 0 {
		return nil
	}
	used, err := l.store.FileBytes(ctx)
	if err == nil && used+size > l.maxFileBytes {
		err = fault.New(fault.TooLarge, "the files of this site take %d MiB, this one needs at least %.1f more, and "+
			"FILES_MAX_MB allows %d: raise the setting, or erase files",
			used>>20, max(float64(size)/(1<<20), 0.1), l.maxFileBytes>>20)
	}
	return err
}

func (l siteLog) finishFile(ctx context.Context, u ask.FinishedUpload) (ask.File, error) {
	return u.File, l.store.FinishFile(ctx, u.Upload, u.SHA256, u.Size, l.now())
}

func (l siteLog) chunk(ctx context.Context, q ask.FileChunkQuery) (ask.FileData, error) {
	c, err := l.store.FileChunk(ctx, q.SHA256, q.Number)
	return ask.FileData{Data: c.Data, Size: c.Size}, err
}

// fetchChunk returns a chunk of a file. If the chunk is missing here, it is fetched from another site and stored.
func (l siteLog) fetchChunk(ctx context.Context, q ask.FileChunkQuery) (ask.FileData, error) {
	c, err := l.chunk(ctx, q)
	if fault.Is(err, fault.NotFound) {
		return l.fetch(ctx, q, "")
	}
	return c, err
}

// answerFile returns a part of a file to a peer that may have an entry that names the file. If the file is missing
// here, it is fetched from another site, because peers get the evidence of other sites from the origin of its alert.
func (l siteLog) answerFile(ctx context.Context, q ask.PeerFileQuery) (ask.FileData, error) {
	own, peer := l.bus.Site().ID, subject.ReconcilePeer(function.SubjectOf(ctx))
	gates, err := l.store.Gates(ctx, own, federation.Outbound, l.gate)
	if err != nil {
		return ask.FileData{}, err
	}
	if gates.For(peer).IsForOlderPeer() {
		return ask.FileData{}, ask.OlderPeerError(own, peer)
	}
	_, may := gates.Peers[peer]
	if may {
		if may, err = l.store.MayShareFile(ctx, own, peer, gates.For(peer), q.SHA256); err != nil {
			return ask.FileData{}, err
		}
	}
	if !may {
		if may, err = l.forwardsFile(ctx, peer, q.SHA256); err != nil {
			return ask.FileData{}, err
		}
		q.OnlyStored = true // the peer asks the other sites of the audience itself
	}
	if !may {
		return ask.FileData{}, fault.New(fault.NotFound, "%s has no file %s for %s", own, q.SHA256, peer)
	}
	part, err := l.chunk(ctx, q.FileChunkQuery)
	if fault.Is(err, fault.NotFound) && !q.OnlyStored {
		part, err = l.fetch(ctx, q.FileChunkQuery, peer)
	}
	part.Data = part.Data[min(q.Skip, len(part.Data)):]
	part.Data = part.Data[:min(q.Length, len(part.Data))]
	return part, err
}
