package sitelog_test

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"
	"uuid"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/sitelog"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/store/upkeep"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// offeredCase is site-a with a case that site-b has offered before the function sitelog started.
type offeredCase struct {
	store   *store.Store
	client  *function.Bus
	id      string
	entries []federation.Entry
	sums    []string // of the files
}

// startWithOffer starts site-a. Site-b calls before for each request for a file, and returns its error.
func startWithOffer(t *testing.T, c sitelog.Config, sizes []int,
	before func(*offeredCase, ask.PeerFileQuery) error) *offeredCase {
	t.Helper()
	server, now := natstest.Start(t, "site-a"), time.Now()
	o := &offeredCase{store: storetest.Open(t), client: natstest.Bus(t, server, "site-a", "test"), id: uuid.New().String()}
	storetest.AddPeer(t, o.store, "site-a", "site-b", now)
	add := func(id string, kind federation.EntryKind, body any) {
		data, err := federation.Marshal(body)
		if err != nil {
			t.Fatal(err)
		}
		o.entries = append(o.entries, federation.Entry{ID: id, Site: "site-b", Kind: kind, At: now, Body: data,
			About: federation.AboutCase(o.id), Order: int64(len(o.entries) + 1), TLP: federation.TLPAmber})
	}
	add(o.id, federation.EntryOpened, federation.OpenedBody{Title: "Beacons", Severity: federation.High})
	add(uuid.New().String(), federation.EntryOffered, federation.OfferBody{To: "site-a"})
	files := map[string][]byte{}
	for _, size := range sizes {
		data := randomData(size)
		hash := sha256.Sum256(data)
		sum := hex.EncodeToString(hash[:])
		files[sum], o.sums = data, append(o.sums, sum)
		add(uuid.New().String(), federation.EntryEvidence, federation.EvidenceBody{Name: "dump", SHA256: sum, Size: int64(size)})
	}
	if _, err := o.store.StoreEntries(t.Context(), "site-a", "site-b", 0, logsync.EntriesPage{Entries: o.entries, Upto: 1},
		now, func(federation.Entry, int64) error { return nil }); err != nil {
		t.Fatal(err)
	}
	answer := func(_ context.Context, q ask.PeerFileQuery) (ask.FileData, error) {
		if err := before(o, q); err != nil {
			return ask.FileData{}, err
		}
		return serve(files[q.SHA256])(q)
	}
	natstest.Run(t, natstest.Bus(t, server, "site-b", "sitelog"), function.Function{Name: "sitelog",
		Triggers: []function.Trigger{function.Reply(ask.PeerFile(ask.AnyPeer), answer)}})
	bus := natstest.Bus(t, server, "site-a", "sitelog")
	natstest.Run(t, bus, sitelog.New(c, o.store, bus, prometheus.NewRegistry(), slog.New(slog.DiscardHandler), time.Now))
	return o
}

// sweepUntil sends the tick of the schedule that runs every minute, until a condition holds.
func (o *offeredCase) sweepUntil(t *testing.T, what string, condition func() bool) {
	t.Helper()
	natstest.Eventually(t, what, func() bool {
		_, err := o.client.JetStream().Publish(t.Context(), subject.Tick("site-a", ask.SiteLog, "gates"), nil)
		return err == nil && condition()
	})
}

func (o *offeredCase) has(t *testing.T, file int) bool {
	t.Helper()
	_, err := o.store.FileSize(t.Context(), o.sums[file])
	return err == nil
}

func TestFileOfOfferedCaseIsCompletedAfterRestartAndOutage(t *testing.T) {
	t.Parallel()
	var failures atomic.Int64
	o := startWithOffer(t, sitelog.Config{}, []int{3 * federation.FileChunk}, func(_ *offeredCase, q ask.PeerFileQuery) error {
		if q.Number == 1 && failures.Add(1) == 1 {
			return fault.New(fault.Unavailable, "stopping")
		}
		return nil
	})
	o.sweepUntil(t, "the file is stored", func() bool { return o.has(t, 0) })
}

func TestFileOfOfferedCaseAboveLimitIsFetchedOnlyWhenOpened(t *testing.T) {
	t.Parallel()
	// The peer never returns the smallest file. Its requests count the attempts to fetch all files.
	var attempts atomic.Int64
	o := startWithOffer(t, sitelog.Config{MaxFileBytes: 2500}, []int{2000, 1000, 10},
		func(o *offeredCase, q ask.PeerFileQuery) error {
			if q.SHA256 != o.sums[2] {
				return nil
			}
			attempts.Add(1)
			return fault.New(fault.NotFound, "lost")
		})
	o.sweepUntil(t, "one attempt has ended", func() bool { return attempts.Load() > 1 && o.has(t, 1) })
	if o.has(t, 0) {
		t.Error("the file above the limit was fetched")
	}
	if got, err := open(t, o.client, o.sums[0]); err != nil || len(got) != 2000 {
		t.Errorf("opening the file: got %d bytes, %v", len(got), err)
	}
}

func TestFileThatIsErasedWhileItIsFetchedIsNotStored(t *testing.T) {
	t.Parallel()
	o := startWithOffer(t, sitelog.Config{}, []int{1000}, func(o *offeredCase, _ ask.PeerFileQuery) error {
		_, err := o.store.Erase(t.Context(), "site-a", upkeep.NewErasure{Target: federation.EraseEntry, ID: o.entries[2].ID,
			Reason: "personal data", ThisSiteOnly: true}, time.Now())
		return err
	})
	if _, err := open(t, o.client, o.sums[0]); !fault.Is(err, fault.NotFound) {
		t.Errorf("got %v, want that the file is not found", err)
	}
	// The site also fetches the file by itself, and this second fetch may not have deleted its chunk yet.
	natstest.Eventually(t, "the site stores no bytes", func() bool {
		size, err := o.store.FileBytes(t.Context())
		return size == 0 && err == nil
	})
}
