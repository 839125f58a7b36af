//go:build linux

package failover_test

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// grown is a site on three machines with a peer.
type grown struct {
	*traffic
	cluster
	id   federation.SiteID
	api  *apiclient.Client // through the load balancer
	peer *host
}

// grow lets a site that has not started yet work alone, and then on three machines.
func grow(id federation.SiteID, first *host, peer func() *host) grown {
	g := grown{traffic: newTraffic(first), cluster: cluster{first, first.newHost("two"), first.newHost("three")}, id: id}
	first.serve()
	g.peer = peer()
	g.flows(first.api, g.peer.api)
	stop := g.run(loadPause, first.api, g.peer.api)
	began := time.Now()
	g.set(g.cluster[1:]...)
	g.awaitReady()
	// A machine is ready before its last function has started. The first machine has also run alone.
	for i, want := range []int{2, 1, 1} {
		h := g.cluster[i]
		h.await(func() error { return expect(nil, h.starts() >= want, "%s has not started", h.logFile) })
	}
	g.t.Logf("%s has grown in %.0f s", id, time.Since(began).Seconds())
	stop()
	g.api = g.balance()
	g.flows(g.api, g.peer.api)
	return g
}

func (l *lab) grownPrimary(initFlags ...string) grown {
	berlin := l.newHost("berlin")
	berlin.auroramesh(append([]string{"init", "berlin", "--host", berlin.address, l.database("berlin")}, initFlags...)...)
	g := grow("berlin", berlin, func() *host {
		paris := berlin.invite("paris", false, l.database("paris"))
		paris.serve()
		return paris
	})
	g.peer.dials(g.cluster...)
	return g
}

func (l *lab) newPrimary() *host {
	berlin := l.newHost("berlin")
	berlin.auroramesh("init", "berlin", "--host", berlin.address)
	berlin.serve()
	return berlin
}

func TestPrimarySurvivesLossOfEachMachine(t *testing.T) { newLab(t).grownPrimary().loseEach() }

func TestSecondarySurvivesLossOfEachMachineAndUsesLaterStandby(t *testing.T) {
	l := newLab(t)
	berlin := l.newPrimary()
	g := grow("paris", berlin.invite("paris", false, l.database("paris")), func() *host { return berlin })
	london := berlin.invite("london", true)
	london.serve()
	for _, h := range g.cluster {
		h.dials(berlin, london)
	}
	g.loseEach()
	g.arrives(london.api)
	berlin.end(syscall.SIGKILL)
	g.flows(g.api, london.api)
}

var restartCause = regexp.MustCompile(`restarting the site.*`)

// loseEach causes each fault at each machine under load.
func (g grown) loseEach() {
	stop := g.run(2*loadPause, g.api, g.peer.api)
	for _, f := range []machineFault{killed, frozen, cut} {
		for _, lost := range g.cluster {
			starts := map[*host]int{}
			for _, h := range g.cluster {
				starts[h] = h.starts()
			}
			g.t.Logf("%s: %s is %s", time.Now().Format(time.TimeOnly), lost.address, f.name)
			repair := f.cause(g, lost)
			g.hasProblems(string(problems.Machine) + " " + lost.address)
			g.flows(g.api, g.peer.api)
			if f.name == cut.name {
				lost.isNotReady()
			}
			repair()
			g.awaitReady()
			g.hasProblems()
			for h, before := range starts {
				check(g.t, expect(nil, h.starts() == before || h == lost && f.name == killed.name, "%s has restarted: %q",
					h.logFile, restartCause.FindAllString(h.read(h.logFile), -1)))
			}
		}
	}
	stop()
	g.arrives(g.api, g.peer.api)
}

// hasProblems waits until the site reports exactly these problems, apart from the storm that the load is.
func (g grown) hasProblems(want ...string) {
	g.t.Helper()
	g.await(func() error {
		ctx, cancel := context.WithTimeout(g.t.Context(), 3*time.Second)
		defer cancel()
		list, err := g.api.Problems(ctx)
		var got []string
		for _, p := range problems.At(g.id, list.Items) {
			if !p.Pending && p.Kind != problems.Storm {
				got = append(got, string(p.Kind)+" "+p.Subject)
			}
		}
		return expect(err, slices.Equal(got, want), "the problems are %+v, want %q", list.Items, want)
	})
}

func (h *host) isNotReady() {
	r, err := http.NewRequestWithContext(h.t.Context(), http.MethodGet, "https://127.0.0.1:8000/health/ready", nil)
	check(h.t, err)
	answer, err := h.transport(h.namespace).RoundTrip(r)
	check(h.t, err)
	check(h.t, expect(answer.Body.Close(), answer.StatusCode == http.StatusServiceUnavailable,
		"/health/ready of a machine that is cut off answers %s", answer.Status))
}

// BenchmarkMachines reports the cost of an idle machine of a secondary compared with its primary on one machine, both
// with PostgreSQL. For each fault, it reports the longest time without a stored alert, at either site and from either
// origin, and the longest delay of a notification after its group_for.
func BenchmarkMachines(b *testing.B) {
	const settle, idle = 15 * time.Second, 30 * time.Second
	g, _ := newLab(b).grownSecondary("three")
	all := append(cluster{g.peer}, g.cluster...)
	check(b, backoff.Sleep(b.Context(), settle))
	seconds, written := all.usage()
	check(b, backoff.Sleep(b.Context(), idle))
	secondsAfter, writtenAfter := all.usage()
	for i := range all {
		seconds[i], written[i] = (secondsAfter[i]-seconds[i])/idle.Seconds(), (writtenAfter[i]-written[i])/idle.Seconds()
	}
	b.Logf("idle, first the single site: cores %.4f, bytes written per second %.0f", seconds, written)
	b.ReportMetric(slices.Max(seconds[1:])/seconds[0], "idle-ratio")
	b.ReportMetric(slices.Max(written[1:])/1000, "idle-KB/s")
	g.run(loadPause, g.api, g.peer.api)
	for i, f := range machineFaults {
		lost, began := g.cluster[i%len(g.cluster)], time.Now()
		if f.name == "full-disk" {
			lost = g.cluster[2]
		}
		repair := f.cause(g, lost)
		check(b, backoff.Sleep(b.Context(), 16*time.Second))
		g.flows(g.api, g.peer.api)
		pauses := slices.Concat(pausesSince(began, g.arrives(g.api)), pausesSince(began, g.arrives(g.peer.api)))
		delay := g.longestNotification(began)
		fmt.Printf("%s %s: intake, delivery to it, intake of the peer, delivery to the peer: %.1f s; notification: %.1f s\n",
			lost.address, f.name, pauses, delay)
		b.ReportMetric(max(pauses[0], delay), "s/"+f.name)
		repair()
		g.awaitReady()
	}
	b.ReportMetric(0, "ns/op")
}

// pausesSince returns the longest time in seconds in which a site has stored no own alert, and none of a peer.
func pausesSince(began time.Time, stored []federation.Alert) []float64 {
	slices.SortFunc(stored, func(a, b federation.Alert) int { return a.CreatedAt.Compare(b.CreatedAt) })
	last, longest := []time.Time{began, began}, []float64{0, 0}
	for _, a := range stored {
		i := 0
		if a.Origin != nil {
			i = 1
		}
		if a.CreatedAt.After(began) {
			last[i], longest[i] = a.CreatedAt, max(longest[i], a.CreatedAt.Sub(last[i]).Seconds())
		}
	}
	return longest
}

// usage returns the processor seconds of each process so far, and the bytes that it has written to the disk.
func (c cluster) usage() (seconds, written []float64) {
	for _, h := range c {
		proc := fmt.Sprintf("/proc/%d/", h.process.Process.Pid)
		number := func(text string) float64 {
			n, err := strconv.ParseFloat(strings.Fields(text)[0], 64)
			check(h.t, err)
			return n
		}
		stat := strings.Fields(h.read(proc + "stat"))
		_, bytes, _ := strings.Cut(h.read(proc+"io"), "\nwrite_bytes:")
		seconds, written = append(seconds, (number(stat[13])+number(stat[14]))/100), append(written, number(bytes))
	}
	return seconds, written
}
