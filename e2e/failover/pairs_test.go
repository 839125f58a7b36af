//go:build linux

package failover_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// TestSiteSurvivesTwoFaultsInARow causes each fault once as the first and once as the second of a pair, at different
// machines. AURORAMESH_FAULTS_SEED draws the pairs.
func TestSiteSurvivesTwoFaultsInARow(t *testing.T) {
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("AURORAMESH_FAULTS_SEED"), "1"), 10, 64)
	check(t, err)
	random := rand.New(rand.NewPCG(seed, 0))
	seconds := slices.Clone(machineFaults)
	random.Shuffle(len(seconds), func(i, j int) { seconds[i], seconds[j] = seconds[j], seconds[i] })
	// A server that has restarted while another is away has stopped all schedules, so this pair is fixed.
	i := slices.IndexFunc(seconds, func(f machineFault) bool { return f.name == rebooted.name })
	seconds[0], seconds[i] = seconds[i], seconds[0]
	for i, first := range machineFaults {
		order := random.Perm(3)
		t.Run(first.name+"_"+seconds[i].name, func(t *testing.T) {
			g, pager := newLab(t).grownSecondary("paris", "two", "three")
			g.survives(pager, first, seconds[i], g.cluster[order[0]], g.cluster[order[1]])
		})
	}
}

// One of the machines leads the consumer of the primary.
func TestSecondaryDeliversWhileEachMachineLacksHub(t *testing.T) {
	g, _ := newLab(t).grownSecondary()
	for _, h := range g.cluster {
		repair := noHub.cause(g, h)
		g.worksWithout([]*host{h})
		out, err := g.cluster[0].try("machines")
		row := regexp.MustCompile(regexp.QuoteMeta(h.address) + `.* failing +ok +ok +fails `)
		check(t, expect(nil, err != nil && row.MatchString(out), "machines ends with %v:\n%s", err, out))
		repair()
		g.awaitReady()
	}
}

func (g grown) survives(pager alertmanager, first, second machineFault, one, other *host) {
	stopWatching := pager.keepsIncidentOpen(g)
	stop := g.run(2*loadPause, g.api, g.peer.api)
	var bad []*host
	cause := func(f machineFault, h *host) (repair func()) {
		g.t.Logf("%s: %s is %s", time.Now().Format(time.TimeOnly), h.address, f.name)
		end := f.cause(g, h)
		if !f.endsByItself {
			bad = append(bad, h)
		}
		return func() {
			g.t.Logf("%s: %s is repaired", time.Now().Format(time.TimeOnly), h.address)
			end()
			bad = slices.DeleteFunc(bad, func(b *host) bool { return b == h })
		}
	}
	repairFirst := cause(first, one)
	g.worksWithout(bad)
	repairSecond := cause(second, other)
	if first.keepsMajority || second.keepsMajority {
		g.worksWithout(bad)
	} else { // nothing is promised meanwhile, except that the incident stays open
		check(g.t, backoff.Sleep(g.t.Context(), rebootTime))
	}
	if repairSecond(); !second.endsByItself {
		g.worksWithout(bad)
	}
	repairFirst()
	g.awaitReady()
	stop()
	g.worksWithout(nil)
	stopWatching()
}

// worksWithout checks that alerts are accepted, shared and notified, and that each list of problems names exactly the
// bad machines.
func (g grown) worksWithout(bad []*host) {
	g.t.Helper()
	var want []string
	for _, h := range bad {
		want = append(want, h.address)
	}
	slices.Sort(want)
	g.await(func() error {
		for range 3 * len(g.cluster) { // any replica can answer
			if got, err := g.namedMachines(); err != nil || !slices.Equal(got, want) {
				return expect(err, false, "a list of problems names %q, want %q", got, want)
			}
		}
		return nil
	})
	g.acceptsAndNotifies()
}

func (g grown) acceptsAndNotifies() {
	g.t.Helper()
	g.await(func() error {
		g.mu.Lock()
		g.raised += notifiedEvery - g.raised%notifiedEvery // so that the next alert is notified
		g.mu.Unlock()
		for range 3 * len(g.cluster) { // any replica can get the request
			if !g.raise(g.api) {
				return fmt.Errorf("the site rejects alerts: %w", g.lastRejection())
			}
		}
		return nil
	})
	g.flows(g.api, g.peer.api)
}

func (tr *traffic) lastRejection() error {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.rejected[len(tr.rejected)-1]
}

// namedMachines returns the machines that the problems of the site name, and the IDs of all other urgent problems.
func (g grown) namedMachines() (names []string, _ error) {
	ctx, cancel := context.WithTimeout(g.t.Context(), 5*time.Second)
	defer cancel()
	list, err := g.api.Problems(ctx)
	for _, p := range list.Items {
		if p.Kind == problems.Machine && !p.Pending {
			names = append(names, p.Subject)
		} else if problems.IsUrgent(p.Kind) && !p.Pending {
			names = append(names, p.ID)
		}
	}
	slices.Sort(names)
	return names, err
}

// grownSecondary returns a secondary on three machines that pages a real Alertmanager. The named ones of its
// machines paris, two and three get a disk that a test can fill.
func (l *lab) grownSecondary(withOwnDisk ...string) (grown, alertmanager) {
	l.withOwnDisk = withOwnDisk
	// Small buffers let a batch of alerts wait at its sender, as on a slow line.
	l.router.run("sh", "-c", "echo 4096 16384 32768 > /proc/sys/net/ipv4/tcp_rmem")
	berlin := l.newHost("berlin")
	berlin.auroramesh("init", "berlin", "--host", berlin.address, l.database("berlin"))
	berlin.serve()
	pager, paris := l.startAlertmanager(), berlin.invite("paris", false, l.database("paris"))
	paris.moreTargets = "  pager: {kind: alertmanager, url: '" + pagerURL + "', repeat_every: 5s, problems: true,\n" +
		"    alerts: {min_severity: critical, sources: [incident]}}\n"
	return grow("paris", paris, func() *host { return berlin }), pager
}

const pagerURL = "http://" + routerAddress + ":9093"

// alertmanager is a client of the real program.
type alertmanager struct{ *http.Client }

func (l *lab) startAlertmanager() alertmanager {
	dir := l.t.TempDir()
	l.write(filepath.Join(dir, "config.yml"), "route: {receiver: nobody}\nreceivers: [{name: nobody}]\n")
	start(l.t, l.router.command(testprogram.Find(l.t, "prometheus-alertmanager", "alertmanager"), "--storage.path="+dir,
		"--config.file="+filepath.Join(dir, "config.yml"), "--web.listen-address="+strings.TrimPrefix(pagerURL, "http://"),
		"--cluster.listen-address="), 0)
	return alertmanager{&http.Client{Transport: &http.Transport{DialContext: l.router.dial}, Timeout: 20 * time.Second}}
}

// isOpen returns an error unless an open incident has the text.
func (a alertmanager) isOpen(ctx context.Context, text string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, pagerURL+"/api/v2/alerts", http.NoBody)
	if err != nil {
		return err
	}
	answer, err := a.Do(r)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	var open json.RawMessage
	err = json.NewDecoder(answer.Body).Decode(&open)
	return expect(err, strings.Contains(string(open), text), "no open incident has %q", text)
}

// keepsIncidentOpen opens an incident that nobody takes. The test fails if it is ever closed before stop is called.
func (a alertmanager) keepsIncidentOpen(g grown) (stop func()) {
	const title = "Ransomware"
	_, err := g.api.RaiseRecord(g.t.Context(), federation.NewAlert{Title: title, Source: "incident", Severity: federation.Critical})
	check(g.t, err)
	g.await(func() error { return a.isOpen(g.t.Context(), title) })
	ctx, cancel := context.WithCancel(g.t.Context())
	var watching sync.WaitGroup
	watching.Go(func() {
		for backoff.Sleep(ctx, time.Second) == nil {
			if err := a.isOpen(ctx, title); err != nil && ctx.Err() == nil {
				g.t.Errorf("at %s: %v", time.Now().Format(time.TimeOnly), err)
				return
			}
		}
	})
	stop = func() { cancel(); watching.Wait() }
	g.t.Cleanup(stop)
	return stop
}
