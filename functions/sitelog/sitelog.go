package sitelog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/mesh/lostsite"
	"github.com/auroramesh/auroramesh/internal/mesh/pace"
	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// logsPerSecond is the highest number of peers whose logs this site reads per second, over all replicas.
	logsPerSecond = 10
	// maxPages is the highest number of pages that are read from one peer before the next peer has its turn.
	maxPages = 10
	// firstPage is the size of a page in bytes until the speed of the line is known.
	firstPage     = pace.MaxPage / 8
	announcePause = time.Second
	// pageTimeout limits the request for one page.
	pageTimeout = 5 * time.Second
)

// Config contains the settings of the function.
type Config struct {
	Gate federation.Gate // for peers without a gate of their own
	// MaxFileBytes is the size of all files above which the site rejects uploads, and fetches a file only when
	// somebody opens it; 0: no limit.
	MaxFileBytes int64
	// Closers says which peers can close the alerts of this site.
	Closers assignment.Closers
	// CoveredBy lists the peers whose people can close the alerts of this site, separated by commas.
	CoveredBy string
	// Period is the age up to which a peer can get an alert that does not change. A new peer and a wider gate get no
	// timelines of older alerts; 0: no limit.
	Period time.Duration
}

// New returns the sitelog function for the site to which bus is connected.
func New(c Config, st *store.Store, bus *function.Bus, reg prometheus.Registerer, log *slog.Logger,
	now func() time.Time) function.Function {
	l := siteLog{gate: c.Gate, maxFileBytes: c.MaxFileBytes, store: tablesOf(st), bus: bus, log: log, now: now,
		period: c.Period, cover: assignment.Cover(c.CoveredBy),
		transfers: newTransfers(), catchUp: &catchUp{startedAt: time.Now()}, unpinned: new(sync.Map),
		turns: new(turns), windows: new(sync.Map), announcedAt: new(atomic.Pointer[time.Time]),
		closers: c.Closers,
		rejected: prometheus.NewCounter(prometheus.CounterOpts{Name: "aurora_log_entries_rejected_total",
			Help: "Entries of the site log that a peer sent without permission."}),
		received: prometheus.NewCounter(prometheus.CounterOpts{Name: "aurora_log_entries_received_total",
			Help: "Entries of the site log that were received from peers."}),
	}
	l.store.LogSyncTables = st.CoveredBy(l.cover)
	reg.MustRegister(l.rejected, l.received)
	return function.Function{
		Name:        ask.SiteLog,
		Description: "Exchanges notes, owners and status changes of alerts with the peers, and stores files.",
		Triggers: []function.Trigger{
			function.Reply(ask.LogEntries(ask.AnyPeer), l.answer, function.Parallel(4)),
			function.Reply(ask.StoreFilePart, l.storePart),
			function.Reply(ask.FinishFile, l.finishFile),
			function.Reply(ask.FileChunk, l.chunk),
			function.Reply(ask.FetchFileChunk, l.fetchChunk, function.Parallel(maxFetches), function.Timeout(fetchTimeout)),
			function.Reply(ask.PeerFile(ask.AnyPeer), l.answerFile, function.Parallel(maxFetches)),
			function.Reply(ask.LogReaders, l.readers),
			function.Reply(lostsite.CatchUp, l.awaitCatchUp),
			function.OnDue(pace.Idle, bus.UntilDone(ask.SiteLog, "exchange", l.tick), function.Named("exchange"),
				function.CancelOnStop(), function.AsFallback(),
				function.Woken(bus.UntilDone(ask.SiteLog, "exchange", l.exchange), function.CancelOnStop())),
			function.OnBatch(subject.HandOver(bus.Site().ID, ask.SiteLog, caseFilesTrigger), l.fetchCaseFiles,
				function.Named(caseFilesTrigger), function.Batch(math.MaxInt, 0), function.Timeout(time.Hour),
				function.CancelOnStop()),
			function.Every(time.Minute, l.sweep, function.Named("gates"), function.CancelOnStop()),
			function.Every(deriveInterval, l.derive, function.Named("derive"), function.Routine(), function.Timeout(time.Minute),
				function.CancelOnStop()),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
}

type siteLog struct {
	closers            assignment.Closers
	cover              assignment.Cover
	gate               federation.Gate
	maxFileBytes       int64
	period             time.Duration
	store              tables
	bus                *function.Bus
	rejected, received prometheus.Counter
	transfers          *transfers
	catchUp            *catchUp
	announcedAt        *atomic.Pointer[time.Time]
	turns              *turns
	windows            *sync.Map // by peer, the pace.Window for the pages of its log
	unpinned           *sync.Map // by peer, the sites without a pinned key that were last logged
	log                *slog.Logger
	now                func() time.Time
}

// answer returns a page of the log of this site to a peer.
func (l siteLog) answer(ctx context.Context, q ask.EntriesRequest) (ask.EntriesReply, error) {
	own, peer := l.bus.Site().ID, subject.ReconcilePeer(function.SubjectOf(ctx))
	gates, err := l.store.Gates(ctx, own, federation.Outbound, l.gate)
	if err != nil {
		return ask.EntriesReply{}, err
	}
	if _, isKnown := gates.Peers[peer]; !isKnown {
		return ask.EntriesReply{}, fault.New(fault.NotFound, "%s does not know the site %q", own, peer)
	}
	if l.catchUp.isDone() { // unless a link has been interrupted since
		if err := l.observeLinks(ctx); err != nil {
			return ask.EntriesReply{}, err
		}
	}
	var unsigned error
	sign := func(e *federation.Entry) { unsigned = errors.Join(unsigned, l.bus.SignEntry(e)) }
	request := logsync.EntriesRequest{
		After: q.After, Recovery: q.Recovery, Reader: q.Reader, IsCaughtUp: l.catchUp.isDone(),
		Loss: q.Loss, Period: l.period,
	}
	if q.After == 0 && l.period > 0 {
		request.Period = max(l.period, l.backlogAge(ctx))
	}
	limit := min(cmp.Or(q.MaxBytes, pace.MaxPage), pace.MaxPage)
	page, err := l.store.EntriesFor(ctx, own, peer, request, gates.For(peer), l.now(), limit, sign)
	for i, e := range page.Entries {
		if l.hasOldKey(e) { // the peer may never have known that key, and could not forward the entry
			sign(&page.Entries[i])
		}
	}
	if gates.For(peer).Hold != "" || page.More { // a page can move the end of the log
		l.bus.WakeSoon(ask.SiteLog, "exchange")
	}
	if page.HasDeferred { // another replica may have offered the entries
		l.bus.WakeSoon(ask.SiteLog, "exchange")
		_, err = l.isCaughtUp(ctx)
	}
	return ask.EntriesReply{
		Entries: page.Entries, Upto: page.Upto, More: page.More, Statements: page.Statements, Unpinned: page.Unpinned,
	}, errors.Join(err, unsigned)
}

// backlogAge returns the age of the oldest alert in the backlog. After a downtime, a new peer can get alerts that have
// expired. The result is 0 if JetStream does not answer, and so delivers none.
func (l siteLog) backlogAge(ctx context.Context) time.Duration {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout/2)
	defer cancel()
	alerts, err := l.bus.JetStream().Stream(ctx, subject.AlertStream(l.bus.Site().ID))
	if err != nil || alerts.CachedInfo().State.Msgs == 0 {
		return 0
	}
	return l.now().Sub(alerts.CachedInfo().State.FirstTime)
}

func (l siteLog) readers(ctx context.Context, q ask.LogReadersQuery) (ask.List[federation.LogReader], error) {
	readers, err := l.readersOf(ctx, q)
	return ask.List[federation.LogReader]{Items: readers, Total: len(readers)}, err
}

func (l siteLog) readersOf(ctx context.Context, q ask.LogReadersQuery) ([]federation.LogReader, error) {
	own := l.bus.Site().ID
	if q.AlertID == "" {
		return l.store.LogReaders(ctx, own, q.CaseID)
	}
	gates, err := l.store.Gates(ctx, own, federation.Outbound, l.gate)
	if err != nil {
		return nil, err
	}
	return l.store.AlertReaders(ctx, own, q.AlertID, gates)
}

// tick is [siteLog.exchange], and also watches for the end of a hold, which a command writes only to the database.
func (l siteLog) tick(ctx context.Context) (isPending bool, err error) {
	seen, errHold := l.store.GatesSeen(ctx)
	isHeld := slices.ContainsFunc(slices.Collect(maps.Values(seen)), func(g federation.Gate) bool { return g.Hold != "" })
	if isHeld {
		errHold = l.offerChanged(ctx)
	}
	if l.catchUp.isDone() {
		errHold = errors.Join(errHold, l.observeLinks(ctx))
	}
	isPending, err = l.exchange(ctx)
	return isPending || isHeld, errors.Join(errHold, err)
}

// exchange announces new entries of this site to the peers, and reads the logs of peers that have announced theirs.
// Work is pending while the log of a reachable peer is unread, and while entries wait to be forwarded.
func (l siteLog) exchange(ctx context.Context) (isPending bool, err error) {
	p, err := l.store.Presence(ctx, l.bus.Site().ID)
	if err == nil {
		isPending, err = l.forward(ctx, p)
	}
	if err := errors.Join(err, l.announce(ctx), l.readAll(ctx)); err != nil {
		return false, err
	}
	unread, err := l.store.UnreadLogs(ctx)
	if err != nil {
		return false, err
	}
	unread = slices.DeleteFunc(unread, func(s federation.SiteID) bool { return slices.Contains(p.Away, s) })
	if isPending && len(unread) == 0 && l.catchUp.isWaitingForLogs() { // a note need not wait for the next tick
		_, err = l.forward(ctx, p)
		err = errors.Join(err, l.announce(ctx))
	}
	return isPending || len(unread) > 0, err
}

// announce asks for a heartbeat if the log has new entries. It waits for up to announcePause while no peer has reacted
// to the last one: their requests get these entries too, and a heartbeat per entry would fill a slow line.
func (l siteLog) announce(ctx context.Context) error {
	if last := l.announcedAt.Load(); last != nil && time.Since(*last) < announcePause {
		if isRead, err := l.store.IsAnnouncedRead(ctx); err != nil || !isRead {
			l.bus.WakeSoon(ask.SiteLog, "exchange")
			return err
		}
	}
	isNew, err := l.store.AnnounceLog(ctx)
	if err != nil || !isNew {
		return err
	}
	l.announcedAt.Store(new(time.Now()))
	return extrabeat.Ask(l.bus, extrabeat.Now, extrabeat.ToAll)
}

// readAll reads the logs of all peers that are due.
func (l siteLog) readAll(ctx context.Context) error {
	group, groupCtx := errgroup.WithContext(ctx)
	for {
		read, ok, err := l.store.ClaimLog(ctx, l.now(), logsPerSecond)
		if err != nil || !ok {
			return errors.Join(err, group.Wait())
		}
		group.Go(func() error { return l.read(groupCtx, read) })
	}
}

// read reads the next pages of the log of a peer. It is no error if the peer does not answer: it is asked again.
func (l siteLog) read(ctx context.Context, r logdb.LogRead) error {
	hasPolicy := r.After == 0 // a site that waits for a policy also needs to know that there is none
	hasRequests, hasRelease := false, false
	// On a slow line, the call must end before its timeout, which would count as a failure.
	for pages, began := 0, time.Now(); pages < maxPages && time.Since(began) < pageTimeout/2; pages++ {
		reader, err := l.store.AsReader(ctx)
		if err != nil {
			return err
		}
		page, err := l.request(ctx, r, reader)
		if err != nil {
			l.log.DebugContext(ctx, "peer did not return its site log", "peer", r.Peer, "error", err)
			return nil
		}
		if page.Upto < r.After || page.More && page.Upto == r.After {
			l.log.WarnContext(ctx, "site log does not advance", "peer", r.Peer, "after", r.After, "upto", page.Upto)
			return nil
		}
		stored, isOvertaken, err := l.storePage(ctx, r, reader, page)
		if err != nil {
			return fmt.Errorf("storing the site log of %s: %w", r.Peer, err)
		}
		if isOvertaken && page.More && !hasRequests && !hasPolicy && !hasRelease { // the other reader continues
			return nil
		}
		if len(stored) > 0 {
			l.received.Add(float64(len(stored)))
			if err := errors.Join(l.bus.Wake(ask.AlertRelay), l.announce(ctx)); err != nil {
				// publishes the events; entries may go on to other peers
				return err
			}
			own := l.bus.Site().ID
			isOwn := func(e federation.Entry) bool { return e.Site == own }
			if slices.ContainsFunc(stored, func(e federation.Entry) bool { return isOwn(e) || e.Decline().Site == own }) {
				if err := cmp.Or(l.store.RestoreStatuses(ctx, own, l.now()), l.bus.Wake(ask.AlertRelay)); err != nil {
					return err
				}
			}
			if err := l.requestFiles(casesOf(stored)); err != nil {
				return err
			}
			hasRequests = hasRequests || slices.ContainsFunc(stored, isOf(federation.EntryNote)) ||
				slices.ContainsFunc(stored, isOf(federation.EntryStatus))
			hasPolicy = hasPolicy || slices.ContainsFunc(stored, isOf(federation.EntryPolicy))
			hasRelease = hasRelease || slices.ContainsFunc(stored, isOf(federation.EntryRelease))
			// A returned entry can extend an erasure of this site.
			if slices.ContainsFunc(stored, isOf(federation.EntryErasure)) || slices.ContainsFunc(stored, isOwn) {
				if err := l.bus.Wake(ask.Erasures); err != nil {
					return err
				}
			}
			if slices.ContainsFunc(stored, isOf(federation.EntryIndicator)) {
				if err := l.bus.Wake(ask.Indicators); err != nil {
					return err
				}
			}
		}
		if !page.More {
			if hasPolicy || len(page.Statements) > 0 { // a site applies a policy only at the end of the log
				err = l.bus.Wake(ask.Policy)
			}
			if hasRelease {
				l.bus.WakeSoon(ask.Policy, ask.ReleaseTrigger)
			}
			if hasRequests { // only now, because a later page can open a case again
				if err := l.closeRequested(ctx); err != nil { // sweep tries again
					l.log.WarnContext(ctx, "failed to close alerts for a peer", "peer", r.Peer, "error", err)
				}
			}
			return err
		}
		r.After = page.Upto
		l.catchUp.progress(r.Peer)
	}
	return l.bus.Wake(ask.SiteLog) // a note must not wait for a tick per thousand entries of a closed storm
}

// storePage stores the valid statements and entries of a page, and returns the new entries.
func (l siteLog) storePage(ctx context.Context, r logdb.LogRead, reader audience.Reader,
	page ask.EntriesReply) (_ []federation.Entry, isOvertaken bool, _ error) {
	l.reportUnpinned(ctx, r.Peer, page.Unpinned)
	statements, err := l.verifiedStatements(ctx, r.Peer, page.Statements)
	if err != nil {
		return nil, false, err
	}
	accept, err := l.accept(ctx, r.Peer, reader, page.Entries)
	if err != nil {
		return nil, false, err
	}
	return l.store.StorePage(ctx, l.bus.Site().ID, r.Peer, r.After,
		logsync.EntriesPage{Entries: page.Entries, Upto: page.Upto, More: page.More, Statements: statements}, l.now(), accept)
}

func isOf(kind federation.EntryKind) func(federation.Entry) bool {
	return func(e federation.Entry) bool { return e.Kind == kind }
}

func (l siteLog) request(ctx context.Context, r logdb.LogRead, reader audience.Reader) (ask.EntriesReply, error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	stored, _ := l.windows.LoadOrStore(r.Peer, pace.Window{Bytes: firstPage, Max: pace.MaxPage})
	window, _ := stored.(pace.Window)
	sent := time.Now()
	page, err := function.Ask(ctx, l.bus, r.Peer, ask.LogEntries(l.bus.Site().ID), ask.EntriesRequest{
		After: r.After, Recovery: r.Recovery, Loss: r.Loss, Forwarded: true, Reader: &reader, MaxBytes: window.Bytes,
	})
	if err == nil {
		window.Answered(time.Since(sent))
	}
	if page.More || fault.Is(err, fault.Timeout) {
		window.Adapt(time.Since(sent))
	}
	l.windows.Store(r.Peer, window)
	return page, err
}

// accept returns the function that checks whether a peer may send an entry.
func (l siteLog) accept(ctx context.Context, peer federation.SiteID, reader audience.Reader,
	entries []federation.Entry) (func(federation.Entry, int64) error, error) {
	own := l.bus.Site().ID
	keys, err := l.forwardedKeys(ctx, peer, entries)
	if err != nil {
		return nil, err
	}
	check := func(e federation.Entry, highest int64) error {
		if err := e.Validate(); err != nil {
			return err
		}
		may, mustVerify := e.MaySend(own, peer)
		if !may && reader.Accepts(e) {
			may, mustVerify = true, true
		}
		if _, isCase := e.Case(); isCase && e.Site != own && len(keys[e.Site]) == 0 {
			mustVerify = false // the timeline shows that the signature is not verified
		}
		switch {
		case !may:
			return fault.New(fault.Forbidden, "%s must not send entries of %s about %s", peer, e.Site, e.About)
		case mustVerify && !function.IsSignedBy(e, keys[e.Site]):
			return fault.New(fault.Forbidden, "%s sent an entry that %s did not sign", peer, e.Site)
		case e.Order > highest+federation.MaxOrderStep:
			return fault.New(fault.Invalid,
				"invalid order %d of an entry: use at most %d, which is %d above the highest order at this site",
				e.Order, highest+federation.MaxOrderStep, federation.MaxOrderStep)
		}
		return nil
	}
	return func(e federation.Entry, highest int64) error {
		err := check(e, highest)
		if err != nil {
			l.rejected.Inc()
			l.log.WarnContext(ctx, "entry of the site log rejected", "peer", peer, "id", e.ID, "error", err)
		}
		return err
	}, nil
}

// sweep does the work that no new entry triggers.
func (l siteLog) sweep(ctx context.Context) error {
	defer l.bus.WakeSoon(ask.SiteLog, "exchange") // to announce the offered entries
	return errors.Join(l.offerChanged(ctx), l.store.RestoreStatuses(ctx, l.bus.Site().ID, l.now()),
		l.requestAllFiles(ctx), l.closeRequested(ctx), l.endForwarding(ctx))
}

// offerChanged offers entries again to each peer whose gate has changed, so that a changed gate applies to old entries
// too.
func (l siteLog) offerChanged(ctx context.Context) error {
	own := l.bus.Site().ID
	gates, err := l.store.Gates(ctx, own, federation.Outbound, l.gate)
	if err != nil {
		return err
	}
	seen, err := l.store.GatesSeen(ctx)
	if err != nil {
		return err
	}
	for peer, gate := range seen {
		if now := gates.For(peer); !now.Equal(gate) {
			if err := l.store.OfferEntries(ctx, peer, now, l.now()); err != nil {
				return err
			}
		}
	}
	return nil
}
