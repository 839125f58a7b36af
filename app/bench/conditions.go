package bench

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/localpostgres"
)

// Conditions are the program, the time and the machine of a benchmark. A field that the machine does not report is
// empty.
type Conditions struct {
	Version    string    `json:"version"`
	Commit     string    `json:"commit,omitempty"` // followed by " (modified)" if the build had uncommitted changes
	At         time.Time `json:"at"`               // start of the benchmark
	Go         string    `json:"go"`
	OS         string    `json:"os"`
	Kernel     string    `json:"kernel,omitempty"`
	CPU        string    `json:"cpu,omitempty"` // the model
	CPUs       int       `json:"cpus"`
	RAM        float64   `json:"ram_mb,omitempty"`
	PostgreSQL string    `json:"postgresql,omitempty"` // the version
}

func conditions(version string) Conditions {
	c := Conditions{
		Version: version, At: time.Now().UTC().Truncate(time.Second), Go: runtime.Version(),
		OS: runtime.GOOS + "/" + runtime.GOARCH, Kernel: strings.TrimSpace(readFile("/proc/sys/kernel/osrelease")),
		CPU: findValue(readFile("/proc/cpuinfo"), "model name"), CPUs: runtime.NumCPU(),
	}
	var kilobytes float64
	if n, _ := fmt.Sscanf(findValue(readFile("/proc/meminfo"), "MemTotal"), "%g kB", &kilobytes); n == 1 {
		c.RAM = kilobytes / 1024
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		c.Commit = commit(info.Settings)
	}
	c.PostgreSQL, _ = localpostgres.Version() // without PostgreSQL, the workloads that need it fail with the reason
	return c
}

// Text returns the conditions in one line.
func (c Conditions) Text() string {
	parts := []string{"auroramesh " + c.Version}
	if c.Commit != "" {
		parts = append(parts, "commit "+c.Commit)
	}
	processors := fmt.Sprintf("%d × %s", c.CPUs, cmp.Or(c.CPU, "CPU"))
	parts = append(parts, c.Go, strings.TrimSpace(c.OS+" "+c.Kernel), processors)
	if c.RAM > 0 {
		parts = append(parts, fmt.Sprintf("%.1f GB RAM", c.RAM/1024))
	}
	if c.PostgreSQL != "" {
		parts = append(parts, "PostgreSQL "+c.PostgreSQL)
	}
	return strings.Join(append(parts, c.At.Format(time.RFC3339)), ", ")
}

// commit returns the revision in the build settings, or an empty string if they have none.
func commit(settings []debug.BuildSetting) (revision string) {
	modified := ""
	for _, s := range settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value
		case s.Key == "vcs.modified" && s.Value == "true":
			modified = " (modified)"
		}
	}
	if revision == "" {
		return ""
	}
	return revision + modified
}

// findValue returns the value in the first line of the form "name: value", or an empty string if no line has the name.
func findValue(text, name string) string {
	for l := range strings.Lines(text) {
		if key, value, ok := strings.Cut(l, ":"); ok && strings.TrimSpace(key) == name {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
