package sitelog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// maxFetches is the number of requests for missing chunks that run at the same time.
	maxFetches = 8
	// maxAsked is the highest number of sites that are asked for a file.
	maxAsked = 8
	// partTimeout limits the request for a part of a file. The asked site may have to fetch the chunk from another one.
	partTimeout = 5 * time.Second
	// fetchTimeout limits the time for fetching a chunk, over all asked sites.
	fetchTimeout = 35 * time.Second
	// reachTimeout limits the check whether a site that did not return a file is connected.
	reachTimeout = 2 * time.Second
	// wrongFor is the time for which a site is not asked again for a file after it has returned other content.
	wrongFor = 10 * time.Minute

	// A part of a file occupies the link to a peer for about maxTransfer, so that echoes and heartbeats never wait long.
	// On a link of 1 Mbit/s, that is the smallest part. A chunk is the largest.
	maxTransfer = 100 * time.Millisecond
	minPart     = 8 << 10
	// measureEvery is the interval at which the round-trip time without data is measured.
	measureEvery = 30 * time.Second
)

// peerLink adapts the size of the parts to the speed of the link to a peer. Only one part at a time is on its way.
type peerLink struct {
	busy       chan struct{} // contains a value while a chunk is fetched
	part       int           // size of the next part in bytes
	roundTrip  time.Duration // of a message without data
	measuredAt time.Time
}

// transfers contains what this replica has learned while it fetched files. Another replica works without it.
type transfers struct {
	mu    sync.Mutex
	links map[federation.SiteID]*peerLink
	wrong map[string]time.Time // when a site returned other content; the key is the SHA-256 and the site
}

func newTransfers() *transfers {
	return &transfers{links: map[federation.SiteID]*peerLink{}, wrong: map[string]time.Time{}}
}

func (t *transfers) link(peer federation.SiteID) *peerLink {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.links[peer] == nil {
		t.links[peer] = &peerLink{busy: make(chan struct{}, 1), part: minPart}
	}
	return t.links[peer]
}

func (t *transfers) markWrong(sum string, peer federation.SiteID, at time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for key, marked := range t.wrong {
		if at.Sub(marked) > wrongFor {
			delete(t.wrong, key)
		}
	}
	t.wrong[sum+string(peer)] = at
}

func (t *transfers) isWrong(sum string, peer federation.SiteID, at time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	marked, ok := t.wrong[sum+string(peer)]
	return ok && at.Sub(marked) <= wrongFor
}

// fetch gets a missing chunk from the first site that returns it, and stores it. With the last chunk, the file becomes
// complete if its SHA-256 is right.
//
// The parameter asker is the peer that asked for the file, or empty. In this case the other sites must not ask further
// ones, because they would ask in a circle.
func (l siteLog) fetch(ctx context.Context, q ask.FileChunkQuery, asker federation.SiteID) (ask.FileData, error) {
	sites, err := l.store.FileHolders(ctx, l.bus.Site().ID, q.SHA256)
	if err != nil {
		return ask.FileData{}, err
	}
	sites = slices.DeleteFunc(sites, func(s federation.SiteID) bool { return s == asker })
	if len(sites) == 0 {
		return ask.FileData{}, unknownFile(q.SHA256)
	}
	code := fault.NotFound // if a later request cannot succeed
	var asked, cut []string
	for _, site := range sites[:min(len(sites), maxAsked)] {
		reason := "returned other content"
		if !l.transfers.isWrong(q.SHA256, site, l.now()) {
			chunk, err := l.fetchFrom(ctx, site, ask.PeerFileQuery{FileChunkQuery: q, OnlyStored: asker != ""})
			isFetched := err == nil
			if isFetched {
				err = l.keep(ctx, site, q, chunk)
			}
			switch {
			case err == nil, isFetched && (q.Number > 0 || !fault.Is(err, fault.Conflict)):
				return chunk, err
			case isFetched: // a file of one chunk, which the next site may have
			case fault.Is(err, fault.NotFound):
				reason = "does not have it"
			case l.isCutOff(ctx, site, err):
				reason, cut = "not reachable", append(cut, string(site))
			default:
				l.log.InfoContext(ctx, "peer did not return a file", "peer", site, "sha256", q.SHA256, "error", err)
				reason = "did not return it"
			}
		}
		if reason != "does not have it" {
			code = fault.Unavailable
		}
		asked = append(asked, fmt.Sprintf("%s (%s)", site, reason))
	}
	cause := ""
	if len(cut) > 0 {
		cause = ", because the link to " + strings.Join(cut, " and to ") + " is down"
	}
	f := fault.New(code, "no reachable site has the file %s%s. Asked: %s", q.SHA256, cause, strings.Join(asked, ", "))
	f.Cause = ask.FileNotFetched
	return ask.FileData{}, f
}

// isCutOff reports whether a request to a peer failed with err because not even the NATS server of the peer answers.
func (l siteLog) isCutOff(ctx context.Context, peer federation.SiteID, err error) bool {
	if ctx.Err() != nil || !fault.Is(err, fault.Unavailable) && !fault.Is(err, fault.Timeout) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, reachTimeout)
	defer cancel()
	reached, err := l.bus.Reaches(ctx, peer)
	return err != nil || !reached // a link that drops all packets causes a timeout
}

// keep stores a fetched chunk. It returns a Conflict error if the file has other content than requested.
func (l siteLog) keep(ctx context.Context, from federation.SiteID, q ask.FileChunkQuery, c ask.FileData) error {
	part := logdb.FilePart{File: q.SHA256, First: q.Number, Data: c.Data, Size: c.Size}
	isWhole, err := l.store.StoreFilePart(ctx, part, l.now())
	if err == nil {
		err = l.dropIfErased(ctx, q.SHA256)
	}
	if err == nil && (isWhole || c.Size == 0) {
		err = l.store.FinishFile(ctx, q.SHA256, q.SHA256, c.Size, l.now())
	}
	if !fault.Is(err, fault.Conflict) {
		return err
	}
	if _, notStored := l.store.FileSize(ctx, q.SHA256); notStored == nil {
		// another request has completed the file meanwhile
		return nil
	}
	// If several sites returned chunks, this one may be innocent. It is asked again after a while.
	l.transfers.markWrong(q.SHA256, from, l.now())
	l.log.WarnContext(ctx, "peer returned wrong content for a file", "peer", from, "sha256", q.SHA256, "error", err)
	if err := l.store.DeleteIncompleteFile(ctx, q.SHA256); err != nil {
		return err
	}
	return fault.New(fault.Conflict, "%s returned wrong content for the file %s: try again to get it from another site",
		from, q.SHA256)
}

// dropIfErased deletes the fetched chunks of a file and returns a NotFound error if its entries were erased while a
// chunk was on its way. A later erasure deletes the chunks itself.
func (l siteLog) dropIfErased(ctx context.Context, sum string) error {
	sites, err := l.store.FileHolders(ctx, l.bus.Site().ID, sum)
	if err != nil || len(sites) > 0 {
		return err
	}
	if err := l.store.DeleteIncompleteFile(ctx, sum); err != nil {
		return err
	}
	return unknownFile(sum)
}

func unknownFile(sum string) error {
	return fault.New(fault.NotFound, "this site has no file %s, and no entry that names it", sum)
}

// fetchFrom gets a chunk from a peer, part by part.
func (l siteLog) fetchFrom(ctx context.Context, peer federation.SiteID,
	q ask.PeerFileQuery) (chunk ask.FileData, err error) {
	link := l.transfers.link(peer)
	select {
	case link.busy <- struct{}{}:
		defer func() { <-link.busy }()
	case <-ctx.Done():
		return ask.FileData{}, ctx.Err()
	}
	if c, err := l.store.FileChunk(ctx, q.SHA256, q.Number); err == nil { // fetched by another request meanwhile
		return ask.FileData{Data: c.Data, Size: c.Size}, nil
	}
	l.measure(ctx, peer, link)
	for {
		q.Skip, q.Length = len(chunk.Data), min(link.part, federation.FileChunk-len(chunk.Data))
		part, err := l.fetchPart(ctx, peer, link, q)
		if err != nil {
			return ask.FileData{}, err
		}
		chunk.Data, chunk.Size = append(chunk.Data, part.Data...), part.Size
		size := int(min(max(part.Size-int64(q.Number)*federation.FileChunk, 0), federation.FileChunk))
		switch got := len(chunk.Data); {
		case got > size, got < size && len(part.Data) == 0, part.Size > federation.MaxFile:
			return ask.FileData{}, fault.New(fault.Unavailable, "%s returned %d bytes for a chunk of %d", peer, got, size)
		case got == size:
			return chunk, nil
		}
	}
}

// measure measures the round-trip time to a peer from time to time.
func (l siteLog) measure(ctx context.Context, peer federation.SiteID, link *peerLink) {
	start := time.Now()
	if start.Sub(link.measuredAt) < measureEvery {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	link.roundTrip = 0
	if _, err := function.Ask(ctx, l.bus, peer, ask.Echo, ask.None{}); err == nil {
		link.roundTrip = time.Since(start)
	}
	link.measuredAt = start
}

// fetchPart gets a part of a chunk, and adapts the size of the next part to the time that this one took.
func (l siteLog) fetchPart(ctx context.Context, peer federation.SiteID, link *peerLink,
	q ask.PeerFileQuery) (ask.FileData, error) {
	ctx, cancel := context.WithTimeout(ctx, partTimeout)
	defer cancel()
	start := time.Now()
	part, err := function.Ask(ctx, l.bus, peer, ask.PeerFile(l.bus.Site().ID), q)
	switch transfer := time.Since(start) - link.roundTrip; {
	case err != nil || transfer > maxTransfer:
		link.part = max(link.part/2, minPart)
	case transfer < maxTransfer/2 && len(part.Data) == q.Length:
		link.part = min(2*link.part, federation.FileChunk)
	}
	return part, err
}
