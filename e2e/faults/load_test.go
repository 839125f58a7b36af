//go:build linux

package faults_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// load creates alerts and records which of them the sites have accepted.
type load struct {
	name  string // part of every title
	sites int    // that share the load

	mu       sync.Mutex
	random   *rand.Rand
	count    int
	answered map[string][]accepted // by site
	// since contains, for each site that restored its database, the number of alerts that it had accepted at the time
	// of its earliest backup.
	since  map[string]int
	failed int
	// noted contains the IDs of the notes that the sites have accepted. notedSince is like since, for notes.
	noted      map[string][]string
	notedSince map[string]int
	// attached contains the files that the sites have accepted. attachedSince is like since, for files.
	attached      map[string][]attached
	attachedSince map[string]int
}

// accepted is an alert that a site has accepted, with its ID.
type accepted struct {
	id    string
	alert federation.NewAlert
}

func newLoad(seed uint64) *load {
	return &load{
		name: fmt.Sprintf("run %d", seed), sites: usualSites,
		random: rand.New(rand.NewPCG(seed, 1)), answered: map[string][]accepted{}, since: map[string]int{},
		noted: map[string][]string{}, notedSince: map[string]int{}, attached: map[string][]attached{}, attachedSince: map[string]int{},
	}
}

// scaled returns the pause between two actions of a site, given that in a mesh of usualSites. It grows with the pairs
// of sites, because each action causes work at each peer.
func (l *load) scaled(pause time.Duration) time.Duration {
	return pause * time.Duration(l.sites*l.sites) / (usualSites * usualSites)
}

// next returns a random alert with any severity and TLP label. About half of them are shared.
func (l *load) next(site string) federation.NewAlert {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count++
	n := federation.NewAlert{
		Title: fmt.Sprintf("%s: alert %d of %s", l.name, l.count, site), Source: "faults",
		// One address in all alerts would be a storm, which stays a problem until somebody handles it.
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: fmt.Sprint("192.0.2.", l.count%256)}}},
	}
	severities, tlps := federation.Severities(), append(federation.TLPs(), "") // also without a label
	n.Severity, n.TLP = severities[l.random.IntN(len(severities))], tlps[l.random.IntN(len(tlps))]
	if l.random.IntN(3) == 0 {
		n.Severity, n.TLP = severities[l.random.IntN(2)], tlps[l.random.IntN(3)]
	}
	return n
}

// raise creates an alert. With times above 1 it sends the same request several times at once, as a sensor does after a
// timeout.
func (l *load) raise(ctx context.Context, n *node, a federation.NewAlert, times int) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for range times {
		wg.Go(func() {
			stored, _, _, err := n.api.Raise(ctx, a)
			l.mu.Lock()
			defer l.mu.Unlock()
			if err != nil {
				l.failed++
				return
			}
			l.answered[n.id] = append(l.answered[n.id], accepted{stored.ID, a})
		})
	}
}

// steadily creates alerts at a constant rate per second until ctx ends. It returns when all requests have ended.
func (l *load) steadily(ctx context.Context, n *node, rate int) {
	tick := time.NewTicker(l.scaled(time.Second) / time.Duration(rate))
	defer tick.Stop()
	slots := make(chan struct{}, 32) // limits the waiting requests while a site is down
	var wg sync.WaitGroup
	defer wg.Wait()
	for i := 0; ; i++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		select {
		case slots <- struct{}{}:
		default:
			continue
		}
		a, times := l.next(n.id), 1
		if i%10 == 0 {
			times = 2
		}
		wg.Go(func() {
			defer func() { <-slots }()
			l.raise(context.WithoutCancel(ctx), n, a, times)
		})
	}
}

// burst creates many alerts at a site at the same time. The function next returns the alerts to create.
func (l *load) burst(ctx context.Context, n *node, count int, next func(string) federation.NewAlert) {
	jobs := make(chan federation.NewAlert)
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			for a := range jobs {
				l.raise(ctx, n, a, 1)
			}
		})
	}
	for range count {
		jobs <- next(n.id)
	}
	close(jobs)
	wg.Wait()
}

// backedUp notes that a site makes a backup that it will restore.
func (l *load) backedUp(site string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, found := l.since[site]; !found {
		l.since[site] = len(l.answered[site])
	}
	if _, found := l.notedSince[site]; !found {
		l.notedSince[site] = len(l.noted[site])
	}
	if _, found := l.attachedSince[site]; !found {
		l.attachedSince[site] = len(l.attached[site])
	}
}

// repeat sends a site all alerts again that it has accepted since its earliest backup, as its sensors do after a
// restore. An alert that the site had not shared with any peer may get another ID.
func (l *load) repeat(ctx context.Context, n *node) {
	l.mu.Lock()
	since, found := l.since[n.id]
	delete(l.since, n.id)
	var again []accepted
	if found {
		again = l.answered[n.id][since:]
		l.answered[n.id] = slices.Clone(l.answered[n.id][:since])
	}
	l.mu.Unlock()
	for _, a := range again {
		l.raise(ctx, n, a.alert, 1)
	}
}

// notes writes a note about one of the newest alerts of a site each 200 ms until ctx ends. Half of these alerts come from
// peers.
func (l *load) notes(ctx context.Context, n *node) {
	for i := 0; backoff.Sleep(ctx, l.scaled(200*time.Millisecond)) == nil; i++ {
		alerts, err := l.newest(ctx, n)
		if err != nil || len(alerts) == 0 {
			continue
		}
		note := ask.TimelineInput{Kind: federation.EntryNote, Text: fmt.Sprintf("%s: note %d of %s", l.name, i, n.id), ThisSiteOnly: i%7 == 0}
		l.note(context.WithoutCancel(ctx), n, alerts[i%len(alerts)].ID, note)
	}
}

// note writes a note about an alert, and records it if the site accepts it.
func (l *load) note(ctx context.Context, n *node, alertID string, note ask.TimelineInput) {
	if e, err := n.api.AppendTimeline(ctx, alertID, note); err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.noted[n.id] = append(l.noted[n.id], e.ID)
	}
}

// newest returns the newest alerts of the load at a site.
func (l *load) newest(ctx context.Context, n *node) ([]federation.Alert, error) {
	page, err := n.api.Alerts(ctx, ask.AlertFilter{Page: ask.Page{Limit: 20}})
	return slices.DeleteFunc(page.Items, func(a federation.Alert) bool { return !strings.HasPrefix(a.Title, l.name) }), err
}

// forgetSite removes the alerts of a site that has left.
func (l *load) forgetSite(site string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.answered, site)
}

// forgetNotes removes the notes that a site accepted after the backup that it has restored. Those that no peer had read are
// lost; the check finds the others at the peers. It also marks the files of that time.
func (l *load) forgetNotes(site string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if since, found := l.notedSince[site]; found {
		l.noted[site] = l.noted[site][:since]
		delete(l.notedSince, site)
	}
	if since, found := l.attachedSince[site]; found {
		for i := range l.attached[site][since:] {
			l.attached[site][since+i].mayBeLost = true
		}
		delete(l.attachedSince, site)
	}
}

// sum returns the number of accepted alerts and of failed requests.
func (l *load) sum() (answered, failed int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, ids := range l.answered {
		answered += len(ids)
	}
	return answered, l.failed
}

// answers returns the accepted alerts in the format of the check.
func (l *load) answers() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	var b bytes.Buffer
	for site, all := range l.answered {
		for _, a := range all {
			fmt.Fprintln(&b, site, a.id)
		}
	}
	return b.Bytes()
}

// notedIDs returns the accepted notes in the format of the check.
func (l *load) notedIDs() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	var b bytes.Buffer
	for site, ids := range l.noted {
		for _, id := range ids {
			fmt.Fprintln(&b, site, id)
		}
	}
	return b.Bytes()
}

// shareable returns a new alert that the default gate admits.
func shareable(source string) federation.NewAlert {
	return federation.NewAlert{Title: "about " + uuid.New().String(), Source: source, Severity: federation.High, TLP: federation.TLPAmber}
}
