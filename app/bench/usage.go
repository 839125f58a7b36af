package bench

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// clockTicks is the unit of processor time in /proc/PID/stat: 100 per second on all Linux platforms.
const clockTicks = 100

// cpuTime returns the processor time that this process and PostgreSQL have used so far. Without /proc, PostgreSQL is
// not included.
func (b *testbed) cpuTime() time.Duration {
	var own syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &own); err != nil {
		return 0
	}
	return time.Duration(own.Utime.Nano()+own.Stime.Nano()) + b.postgresCPUTime()
}

// postgresCPUTime returns the processor time that all processes of PostgreSQL have used so far, or 0 if it does not
// run.
func (b *testbed) postgresCPUTime() (total time.Duration) {
	if b.postgres == nil {
		return 0
	}
	pid, _, _ := strings.Cut(readFile(filepath.Join(b.postgres.Data(), "postmaster.pid")), "\n")
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range stats {
		stat := readFile(path)
		// The program name, which is in parentheses, may have spaces.
		fields := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
		server := path == "/proc/"+pid+"/stat"
		if len(fields) < 15 || !server && fields[1] != pid {
			continue
		}
		times := fields[11:13]
		if server { // includes the child processes that have ended
			times = fields[11:15]
		}
		for _, t := range times {
			n, _ := strconv.ParseInt(t, 10, 64)
			total += time.Duration(n) * time.Second / clockTicks
		}
	}
	return total
}

// microsecondsPerItem divides a duration by a number of items.
func microsecondsPerItem(d time.Duration, items int) float64 {
	return float64(d) / float64(time.Microsecond) / float64(items)
}

// resetPeakMemory makes the system measure the peak memory of a process from now on. The parameter is a process ID or
// "self".
func resetPeakMemory(process string) {
	_ = os.WriteFile("/proc/"+process+"/clear_refs", []byte("5"), 0) // without /proc, peakMemory returns 0
}

// peakMemory returns the peak memory of a process in megabytes, or 0 if the system does not report it.
func peakMemory(process string) float64 {
	for line := range bytes.Lines([]byte(readFile("/proc/" + process + "/status"))) {
		var kilobytes float64
		if n, _ := fmt.Sscanf(string(line), "VmHWM: %g kB", &kilobytes); n == 1 {
			return kilobytes / 1024
		}
	}
	return 0
}

// readFile returns the content of a file, or an empty string if it cannot be read.
func readFile(path string) string {
	data, _ := os.ReadFile(path)
	return string(data)
}
