//go:build linux

package faults_test

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// lastAlerts is the number of shared alerts that a site raises just before it is lost.
const lastAlerts = 5

// The origin returns twice: with its database, and with a backup that lacks its last work.
func TestReturnOfLostSiteRepeatsNothing(t *testing.T) {
	for _, tt := range []struct {
		name, origin string
		exchange     federation.Exchange
	}{
		{"secondary", "site-b", federation.ExchangeDirect},
		{"secondary in relay mode", "site-b", federation.ExchangeHub},
		{"primary", "site-a", federation.ExchangeDirect},
	} {
		t.Run(tt.name, func(t *testing.T) {
			m := up(t, options{programs: wanted(t), seed: 1, compare: 5, isWhole: true, standby: tt.origin == "site-a"})
			if tt.exchange == federation.ExchangeHub {
				m.switchTo(tt.exchange)
			}
			origin := m.site(tt.origin)
			m.loseAndReturn(origin, func() error { return nil })
			restore, err := restored(t.Context(), m, origin, nil)
			m.fatal(err)
			m.loseAndReturn(origin, restore)
		})
	}
}

// loseAndReturn loses a site, calls repair, starts the site, and checks that nothing is stored or notified twice.
func (m *mesh) loseAndReturn(origin *node, repair func() error) {
	m.t.Helper()
	work := m.lose(origin)
	m.fatal(repair())
	m.fatal(each(origin.everything(), start))
	work.await(m.sites...)
	for _, n := range m.without(origin) {
		m.exchangeAlerts(origin, n) // these follow the backlog of the origin
	}
	m.verify(wish{seed: 1}, 1)
	for _, n := range m.sites {
		if messages, calls := m.verifyEffects(n); messages+calls > 0 {
			m.t.Errorf("%s has repeated %d notifications and %d calls", n.id, messages, calls)
		}
		ids, err := n.column(m.t.Context(), "SELECT id FROM alerts WHERE severity = 'critical'")
		if m.fatal(err); n.effects.total() != 2*len(ids) {
			m.t.Errorf("%d alerts at %s have caused %d notifications and calls", len(ids), n.id, n.effects.total())
		}
	}
}

func (m *mesh) without(site *node) []*node {
	return slices.DeleteFunc(slices.Clone(m.sites), func(n *node) bool { return n == site })
}

// lose kills a site whose last work has reached a hub but not site-c. It returns when all other sites have this work,
// and a note and a file of each other about it.
func (m *mesh) lose(origin *node) *lastWork {
	m.t.Helper()
	ctx, others := m.t.Context(), m.without(origin)
	w := &lastWork{mesh: m, mark: strings.ToLower(rand.Text())}
	reconnect := m.cutOff(m.site("site-c"))
	w.begin(origin)
	w.await(others[0])
	if origin != m.guest { // a site may repeat a request during which it was killed
		m.verifyEffects(origin)
		natstest.Within(m.t, time.Minute, origin.id+" has recorded its notifications and calls", func() bool {
			open, err := origin.column(ctx, "SELECT 1 FROM notifications WHERE done_at IS NULL UNION "+
				"SELECT 1 FROM function_calls WHERE done_at IS NULL")
			return err == nil && len(open) == 0
		})
	}
	m.fatal(each(origin.everything(), (*program).kill))
	m.fatal(reconnect())
	lost := time.Now()
	w.await(others...)
	agreed := time.Since(lost)

	var files []string
	for _, n := range others {
		w.write(n, ask.TimelineInput{Kind: federation.EntryNote, Text: "seen at " + n.id})
		f, err := n.api.UploadFile(ctx, strings.NewReader(w.mark+n.id), int64(len(w.mark+n.id)))
		m.fatal(err)
		file := &federation.EvidenceBody{Name: "ransom.txt", SHA256: f.SHA256, Size: f.Size}
		w.write(n, ask.TimelineInput{Kind: federation.EntryEvidence, File: file})
		files = append(files, f.SHA256)
	}
	w.await(others...)
	for _, n := range others {
		for _, sum := range files {
			natstest.Within(m.t, time.Minute, n.id+" opens a file", func() bool { return open(ctx, n, sum) == nil })
		}
	}
	m.t.Logf("%s is lost: the others had its last work after %.1f s, and their own notes and files after %.1f s",
		origin.id, agreed.Seconds(), time.Since(lost).Seconds())
	return w
}

// cutOff disconnects a site from all hubs until the returned function is called.
func (m *mesh) cutOff(n *node) (end func() error) {
	m.t.Helper()
	if m.hasStandby { // the link to the standby has no proxy
		end, err := away(n.nats)
		m.fatal(err)
		return end
	}
	n.line.Set(linkproxy.Cut)
	return func() error { n.line.Set(linkproxy.Pass); return nil }
}

// lastWork consists of the last alerts and the last indicator of a site, and the entries about the first of the alerts.
type lastWork struct {
	*mesh
	mark string   // begins the titles and the indicator
	want []string // the result of [lastWork.read] at each site
}

// begin does the work of the origin. It includes a note that no other site may get.
func (w *lastWork) begin(origin *node) {
	w.t.Helper()
	for i := range lastAlerts {
		a := federation.NewAlert{Title: fmt.Sprint(w.mark, " ", i), Source: "edr", Severity: federation.Critical}
		w.load.raise(w.t.Context(), origin, a, 1)
		w.want = append(w.want, a.Title)
	}
	domain, owner := w.mark+".example", "ana"
	w.write(origin, ask.TimelineInput{Kind: federation.EntryNote, Text: "a secret", ThisSiteOnly: true})
	w.write(origin, ask.TimelineInput{Kind: federation.EntryNote, Text: "do not reboot the hosts"})
	w.write(origin, ask.TimelineInput{Kind: federation.EntryOwner, Owner: &owner})
	_, err := origin.api.AddIndicators(w.t.Context(),
		ask.NewIndicators{Reason: "an attack", Items: []ask.IndicatorInput{{Value: domain}}})
	w.fatal(err)
	w.want = append(w.want, domain, owner)
}

// alerts returns the last alerts at a site, sorted by title.
func (w *lastWork) alerts(n *node) ([]federation.Alert, error) {
	page, err := n.api.Alerts(w.t.Context(), ask.AlertFilter{Text: w.mark})
	if err == nil && len(page.Items) == 0 {
		err = fmt.Errorf("%s has none of the last alerts", n.id)
	}
	slices.SortFunc(page.Items, func(a, b federation.Alert) int { return strings.Compare(a.Title, b.Title) })
	return page.Items, err
}

// write adds an entry at a site.
func (w *lastWork) write(n *node, entry ask.TimelineInput) {
	w.t.Helper()
	alerts, err := w.alerts(n)
	w.fatal(err)
	e, err := n.api.AppendTimeline(w.t.Context(), alerts[0].ID, entry)
	if w.fatal(err); !entry.ThisSiteOnly {
		w.want = append(w.want, fmt.Sprint(e.Kind, " of ", n.id))
	}
}

// read returns the titles, shared entries, owners and indicators that a site has of the work, sorted.
func (w *lastWork) read(n *node) (found []string, err error) {
	alerts, err := w.alerts(n)
	if err != nil {
		return nil, err
	}
	for _, a := range alerts {
		found = append(found, a.Title)
	}
	timeline, err := n.api.Timeline(w.t.Context(), alerts[0].ID)
	if err != nil {
		return nil, err
	}
	for _, e := range timeline.Items {
		if e.TLP.Shareable() && e.SignatureVerified {
			found = append(found, fmt.Sprint(e.Kind, " of ", e.Site))
		}
	}
	for _, o := range timeline.Owners {
		found = append(found, o.Person)
	}
	indicators, err := n.api.Indicators(w.t.Context(), federation.IndicatorQuery{Text: w.mark})
	for _, i := range indicators.Items {
		found = append(found, i.Value)
	}
	slices.Sort(found)
	return found, err
}

// await waits until the sites have each part of the work exactly once.
func (w *lastWork) await(sites ...*node) {
	w.t.Helper()
	slices.Sort(w.want)
	end := time.Now().Add(settling)
	for _, n := range sites {
		for got, err := w.read(n); err != nil || !slices.Equal(got, w.want); got, err = w.read(n) {
			if time.Now().After(end) {
				w.t.Fatalf("%s has %q of the lost site with the error %v, want %q", n.id, got, err, w.want)
			}
			w.fatal(backoff.Sleep(w.t.Context(), 250*time.Millisecond))
		}
	}
}
