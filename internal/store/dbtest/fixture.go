package dbtest

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"
	"uuid"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/outboxdb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Fixture opens stores that all use the same database.
type Fixture struct{ DSN string }

// Open opens the database again, as another replica does.
func (f Fixture) Open(t *testing.T) *store.Store {
	t.Helper()
	s, err := store.Open(t.Context(), f.DSN)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// Migrated opens the database and applies the migrations.
func (f Fixture) Migrated(t *testing.T) *store.Store {
	t.Helper()
	s := f.Open(t)
	if _, err := s.Migrate(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

var (
	// T0 has microseconds whose last digit is 0, because some formats drop that digit.
	T0 = time.Date(2026, 3, 1, 12, 0, 0, 123450*1000, time.UTC)
	// Own is the site to which the database belongs.
	Own = federation.Identity{ID: "site-a", Name: "Zürich 東京", Tier: federation.Primary, Version: "0.1.0"}
	// Ages are the default thresholds of a link.
	Ages = federation.Thresholds{Degraded: 45 * time.Second, Down: 120 * time.Second}
)

// After returns the time d after [T0].
func After(d time.Duration) time.Time { return T0.Add(d) }

// NewID returns a new UUID.
func NewID(t *testing.T) string {
	t.Helper()
	id := uuid.NewV7()
	return id.String()
}

// AlertOf returns a high alert of this site.
func AlertOf(t *testing.T, title string, at time.Time) federation.Alert {
	t.Helper()
	return federation.NewAlert{
		Title: title, Severity: federation.High, Source: "suricata",
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: "203.0.113.7"}}},
	}.Alert(NewID(t), at)
}

// Received returns an alert of site-b as this site stores it. originID is its ID at site-b.
func Received(t *testing.T, originID string) federation.Alert {
	t.Helper()
	return federation.SharedAlert{
		Version: federation.SharedAlertVersion, OriginSite: "site-b", OriginName: "Site B", OriginID: originID,
		RaisedAt: T0.Add(-time.Second), NewAlert: federation.NewAlert{
			Title: "beacon " + originID, Severity: federation.Critical, Source: "edr",
		},
	}.Received(NewID(t), T0)
}

// Equal reports an error with the differences if got is not want.
func Equal(t *testing.T, what string, got, want any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

// Must returns a function that returns v, or ends the test if err is not nil.
func Must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// Messages returns the message IDs in the outbox.
func Messages(t *testing.T, s *store.Store) []string {
	t.Helper()
	var ids []string
	for _, q := range Must(s.Outbox(t.Context(), 1000))(t) {
		ids = append(ids, q.MsgID)
	}
	return ids
}

// ClearOutbox empties the outbox.
func ClearOutbox(t *testing.T, s *store.Store) {
	t.Helper()
	var done []outboxdb.Confirmed
	for _, q := range Must(s.Outbox(t.Context(), 1000))(t) {
		done = append(done, outboxdb.Confirmed{Queued: q})
	}
	if _, err := s.Published(t.Context(), T0, done); err != nil {
		t.Fatal(err)
	}
}

// AtOnce runs f n times at the same time and returns all results.
func AtOnce[T any](t *testing.T, n int, f func(i int) (T, error)) []T {
	t.Helper()
	var (
		wg    sync.WaitGroup
		start = make(chan struct{})
		vs    = make([]T, n)
		errs  = make([]error, n)
	)
	for i := range n {
		wg.Go(func() {
			<-start
			vs[i], errs[i] = f(i)
		})
	}
	close(start)
	wg.Wait()
	for i, err := range errs {
		if err != nil {
			t.Fatalf("caller %d: %v", i, err)
		}
	}
	return vs
}

// Replicas opens the database n times.
func (f Fixture) Replicas(t *testing.T, n int) []*store.Store {
	t.Helper()
	f.Migrated(t)
	stores := make([]*store.Store, n)
	for i := range stores {
		stores[i] = f.Open(t)
	}
	return stores
}

// IsFault reports an error unless err is a fault with the given code whose message contains text.
func IsFault(t *testing.T, err error, code fault.Code, text string) {
	t.Helper()
	got := fault.Of(err)
	if got == nil || got.Code != code || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("the error is %v, want the fault %s with %q", err, code, text)
	}
}
