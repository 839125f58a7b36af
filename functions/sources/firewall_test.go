//go:build linux

package sources_test

import (
	"fmt"
	"maps"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var firewalls = []string{"fortigate", "panos", "ciscoasa", "ciscoftd", "sophos", "filterlog"}

// linesOf returns the sample of a firewall. Its last line is about traffic.
func linesOf(t testing.TB, format string) []string {
	t.Helper()
	text, err := os.ReadFile("../../internal/source/sensor/testdata/formats/" + format + ".log")
	if err != nil {
		t.Fatal(err)
	}
	return slices.Collect(strings.Lines(string(text)))
}

func TestFirewallsGiveSameAlertsThroughRsyslog(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	var lines []string
	for _, format := range firewalls {
		lines = append(lines, linesOf(t, format)...)
	}
	for name, template := range map[string]string{"RFC 3164": traditional, "RFC 5424": protocol23} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rsyslogd, host := testprogram.Find(t, "rsyslogd"), freeHost()
			s := newSite(t, "{name: fw, syslog: 'tcp://"+host+":19514'}")
			write(t, s.path("rsyslog.conf"), fmt.Sprintf(`module(load="imtcp")
				input(type="imtcp" address=%[1]q port="19516" ruleset="relay")
				ruleset(name="relay") { action(type="omfwd" target=%[1]q port="19514" protocol="tcp" %s) }`, host, template))
			s.start("alertintake", "sources")
			s.awaitState("fw", federation.SourceOK)
			sitetest.Start(t, s.dir, "rsyslogd", []string{"TZ=UTC"}, rsyslogd, "-n", "-f", s.path("rsyslog.conf"), "-i", s.path("pid"))
			send(t, "tcp", host+":19516", strings.Join(lines, ""))
			s.await("fw", "it has counted each line", func(o federation.SourceStatus) bool {
				return o.New+o.Known+o.Skipped+o.Rejected == int64(len(lines))
			})
			stored := s.alerts()
			for _, line := range lines {
				want := sensor.Convert([]byte(line), sensor.Options{}).Alert
				if want == nil {
					continue
				}
				got := stored[want.Title]
				if got.Severity != want.Severity || !slices.Equal(got.AffectedAssets, want.AffectedAssets) ||
					!slices.Equal(got.IOCs, want.IOCs.Items) || got.ObservedAt == nil ||
					template == protocol23 && !got.ObservedAt.Equal(*want.ObservedAt) { // the other header has no year and zone
					t.Errorf("%s: got %+v, want %+v", line, got, want)
				}
				delete(stored, want.Title)
			}
			if rejected := s.rejected("fw"); len(stored) > 0 || len(rejected) > 0 {
				t.Errorf("got the further alerts %+v, and the rejections %+v", stored, rejected)
			}
		})
	}
}

func TestSourceSkipsAndCountsExcludedAndMinorRecords(t *testing.T) {
	t.Parallel()
	s := newSite(t, "{name: edr, file: edr.log, min_severity: High, exclude: [scanner-1, 'sshd[']}")
	const incident = `{"title":"Alert 4","source":"edr","external_id":"7","severity":`
	s.appendTo("edr.log", strings.Join([]string{
		cef(1), strings.Replace(cef(2), "|8|", "|6|", 1), cef(3) + " shost=scanner-1", "sshd[7]: session opened",
		incident + `"critical"}`, incident + `"low","closed":true}`, "",
	}, "\n"))
	s.start("alertintake", "sources")
	got := s.await("edr", "it has counted each record", func(o federation.SourceStatus) bool {
		return o.New+o.Occurrences+o.Known+o.Skipped+o.Rejected == 6
	})
	if all := s.alerts(); got.Skipped != 3 || got.Rejected != 0 || len(all) != 2 || !all["Alert 4"].IsClosed() {
		t.Errorf("got %+v and the alerts %+v", got, all)
	}
}

// BenchmarkFirewallTraffic sends 10,000 lines per second to a syslog source, one line per operation. It reports the
// cores that the site uses without the sender, the growth of its heap, and the lost datagrams.
func BenchmarkFirewallTraffic(b *testing.B) {
	traffic := map[string]string{}
	for _, format := range firewalls {
		lines := linesOf(b, format)
		traffic[format] = lines[len(lines)-1]
	}
	traffic["cef"] = strings.NewReplacer(">", ">Dec 28 23:00:00 fw1 CEF:0|V|P|1|13|traffic:forward|3|", `"`, "").
		Replace(traffic["fortigate"])
	for _, format := range slices.Sorted(maps.Keys(traffic)) {
		for _, network := range []string{"udp", "tcp"} {
			b.Run(format+"/"+network, func(b *testing.B) { sendTraffic(b, network, []byte(traffic[format])) })
		}
	}
}

func sendTraffic(b *testing.B, network string, line []byte) {
	const interval = time.Second / 10_000
	address := freeHost() + ":19514"
	s := newSite(b, "{name: fw, syslog: '"+network+"://"+address+"'}")
	s.start("alertintake", "sources")
	s.awaitState("fw", federation.SourceOK)
	conn, err := net.Dial(network, address)
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	runtime.LockOSThread() // so the time of this thread is that of the sender
	defer runtime.UnlockOSThread()
	siteTime := func() time.Duration { return usedTime(b, syscall.RUSAGE_SELF) - usedTime(b, syscall.RUSAGE_THREAD) }
	pace := time.NewTicker(time.Millisecond)
	defer pace.Stop()
	heap, used, due := liveHeap(), siteTime(), time.Now()
	for b.Loop() {
		for due = due.Add(interval); time.Now().Before(due); {
			<-pace.C
		}
		if _, err := conn.Write(line); err != nil {
			b.Fatal(err)
		}
	}
	got := s.await("fw", "it has counted each line", func(o federation.SourceStatus) bool {
		return o.Skipped+o.Dropped == int64(b.N)
	})
	b.ReportMetric(float64(siteTime()-used)/float64(got.Skipped)/float64(interval), "cores")
	b.ReportMetric((liveHeap()-heap)/(1<<20), "MiB-growth")
	b.ReportMetric(float64(got.Dropped), "dropped")
}

// usedTime returns the processor time of the process or thread.
func usedTime(b *testing.B, who int) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(who, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// liveHeap returns the bytes that are in use.
func liveHeap() float64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}
