package poll_test

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/auroramesh/auroramesh/internal/source"
	"github.com/auroramesh/auroramesh/internal/source/poll"
	"github.com/auroramesh/auroramesh/internal/source/poll/polltest"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
)

// poller polls a stand-in with its own clock. Only the position lasts from one poll to the next, as after a kill.
type poller struct {
	t       *testing.T
	product *polltest.Server
	source  source.Source
	now     time.Time
	at      poll.Position
	total   int
	arrived map[string]bool
}

func eachProduct(t *testing.T, test func(*testing.T, *poller)) {
	t.Parallel()
	for _, name := range poll.Products() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := &poller{t: t, product: polltest.Start(t, name), now: time.Now().AddDate(0, -1, 0), arrived: map[string]bool{}}
			if err := yaml.Unmarshal([]byte("{overlap: 15m, history: 1d, "+p.product.Source()+"}"), &p.source); err != nil {
				t.Fatal(err)
			}
			p.at = p.source.FirstPosition(p.now)
			test(t, p)
		})
	}
}

// put adds records. The first has the given age, and each further one is a step newer.
func (p *poller) put(count int, age, step time.Duration) {
	for i := range count {
		p.total++
		p.product.Put(polltest.Record{ID: strconv.Itoa(p.total), Created: p.now.Add(time.Duration(i)*step - age)})
	}
}

var errKilled = errors.New("killed")

// poll runs a poll that is killed after the given number of pages.
func (p *poller) poll(pages int) error {
	next, err := p.source.PollOnce(p.t.Context(), sensor.Options{}, p.at, new(poll.Memory), func() time.Time { return p.now },
		func(page []sensor.Record, after poll.Position) error {
			if pages--; pages < 0 {
				return errKilled
			}
			for _, r := range page {
				p.arrived[r.Alert.Title] = true
			}
			p.at = after
			return nil
		})
	if !errors.Is(err, errKilled) {
		p.at = next
	}
	return err
}

// expectAll runs a whole poll after a pause, and checks that all records have arrived.
func (p *poller) expectAll(pause time.Duration) {
	p.t.Helper()
	p.now = p.now.Add(pause)
	if err := p.poll(1000); err != nil || len(p.arrived) != p.total {
		p.t.Fatalf("%d of %d records have arrived, at %+v: %v", len(p.arrived), p.total, p.at, err)
	}
}

func TestLateBacklogArrivesAfterOutage(t *testing.T) {
	eachProduct(t, func(t *testing.T, p *poller) {
		p.put(1, time.Minute, 0)
		p.expectAll(0)
		p.product.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
			w.Header().Set("Retry-After", "0")
			w.WriteHeader(http.StatusServiceUnavailable)
			return true
		})
		if p.poll(1) == nil {
			t.Fatal("the poll has succeeded during the outage")
		}
		p.product.Intercept(nil)
		p.expectAll(5 * time.Hour)
		p.expectAll(time.Hour)
		newest := p.now.Truncate(time.Millisecond)
		p.put(1, 0, 0) // it overtakes the backlog, which takes longer than the overlap
		p.expectAll(0)
		for range 4 {
			p.put(1, 4*time.Hour, 0)
			p.expectAll(10 * time.Minute)
		}
		if p.expectAll(20 * time.Minute); p.at != (poll.Position{Covered: newest.UTC(), Sweep: p.at.Sweep}) {
			t.Errorf("after the backlog, the position is %+v, want %s", p.at, newest)
		}
	})
}

func TestRecordThatAppearsHoursLateArrivesWithinDay(t *testing.T) {
	eachProduct(t, func(_ *testing.T, p *poller) {
		for range 24 { // without a gap
			p.put(1, 0, 0)
			p.expectAll(5 * time.Minute)
		}
		p.put(1, time.Hour, 0)
		p.expectAll(24 * time.Hour)
	})
}

func TestPollThatIsKilledAfterEachPageEnds(t *testing.T) {
	eachProduct(t, func(t *testing.T, p *poller) {
		p.put(2*polltest.MaxDepth, 9*time.Hour, 20*time.Minute)
		for range p.total / 2 {
			if err := p.poll(1); err != nil && !errors.Is(err, errKilled) {
				t.Fatal(err)
			}
		}
		if len(p.arrived) != p.total {
			t.Errorf("%d of %d records have arrived", len(p.arrived), p.total)
		}
	})
}

func TestOnePollReadsDeepBacklogWithEqualTimesDespiteTimeouts(t *testing.T) {
	eachProduct(t, func(t *testing.T, p *poller) {
		p.put(polltest.MaxDepth, 9*time.Hour, 0)
		p.put(4*polltest.MaxDepth, 8*time.Hour, time.Millisecond)
		p.put(1, -time.Hour, 0) // from a wrong clock
		if p.expectAll(0); p.product.Counts().Timeouts == 0 || p.at.Covered.After(p.now.Add(-7*time.Hour)) {
			t.Errorf("the product has counted %+v, and the position is %+v", p.product.Counts(), p.at)
		}
	})
}

func TestUnreachableRecordsAreReportedAndStopNoOthers(t *testing.T) {
	eachProduct(t, func(t *testing.T, p *poller) {
		p.put(1, time.Hour, 0)
		p.put(2*polltest.MaxDepth, 9*time.Hour, 0)
		if p.product.Product == "elastic" { // search_after has no limit
			p.expectAll(0)
		} else if err := p.poll(1000); err == nil || !strings.Contains(err.Error(), "only 15 of") || !p.arrived["Alert 1"] {
			t.Errorf("got %v, %v", p.arrived, err)
		}
	})
}
