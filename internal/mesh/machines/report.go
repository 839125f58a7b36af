package machines

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/mesh/discovery"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// StatusSubject returns the subject on which each machine of a site publishes its [Status].
func StatusSubject(site federation.SiteID) string { return subject.Function(site, owner, "status") }

// ReportSubject returns the subject on which each machine answers with its [Report].
func ReportSubject(site federation.SiteID) string { return subject.Function(site, owner, "settings") }

// RunningSubject returns the subject of a [RunningQuery].
func RunningSubject(site federation.SiteID) string { return subject.Function(site, owner, "running") }

// owner is the function with the checks of a site. Its process speaks for its machine.
const owner = "topologyquery"

// Speaks reports whether a process with the given functions speaks for its machine.
func Speaks(functions []string) bool { return slices.Contains(functions, owner) }

// Report is all that the checks of a site need from one machine. Version 0.6.0 sets only Machine and some Values.
type Report struct {
	Status
	// Values has the settings that all machines must share, by name. A secret or a file has its hash.
	Values map[string]string `json:"values"`
	// Since says since when the machine has each of these values.
	Since map[string]time.Time `json:"since,omitempty"`
	Disks []Disk               `json:"disks,omitempty"`
}

// Disk is the space for a directory, in bytes.
type Disk struct {
	Dir  string `json:"dir"`
	Free uint64 `json:"free"`
	Size uint64 `json:"size"`
}

// Reports returns the report of each machine that answers, in the order of their names.
func Reports(ctx context.Context, nc *nats.Conn, site federation.SiteID) ([]Report, error) {
	answers, err := discovery.Gather(ctx, nc, ReportSubject(site))
	all := make([]Report, len(answers[ReportSubject(site)]))
	for i, data := range answers[ReportSubject(site)] {
		if err := json.Unmarshal(data, &all[i]); err != nil {
			return nil, fmt.Errorf("reading the report of a machine: %w", err)
		}
	}
	slices.SortFunc(all, func(a, b Report) int { return strings.Compare(a.Machine, b.Machine) })
	return all, err
}

// Running has the settings with which a process runs.
type Running struct {
	Settings []settings.Effective `json:"settings"`
	// Pending names the settings that have another value after a restart.
	Pending []string `json:"pending,omitempty"`
}

// RunningQuery selects the process that has read a directory on a machine.
type RunningQuery struct {
	Machine string `json:"machine"`
	Dir     string `json:"dir"`
}

// RunningOf returns the settings of the running process that has read the same directory as the given settings. The
// result is empty if none answers.
func RunningOf(ctx context.Context, nc *nats.Conn, s settings.Settings) (Running, error) {
	q := RunningQuery{Name(s.Machine), s.Dir}
	answers, err := Gather[Running](ctx, nc, RunningSubject(federation.SiteID(s.SiteID)), q, 1, pingTimeout)
	if len(answers) == 0 {
		return Running{}, err
	}
	return answers[0], err
}
