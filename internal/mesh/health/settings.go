package health

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/mesh/discovery"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// machineSettings has the settings that decide what a machine reads, shares and notifies. Any machine can get an alert,
// so one that lacks a target would drop its share of the notifications.
type machineSettings struct {
	Machine string            `json:"machine"`
	Values  map[string]string `json:"values"` // for a file, the hash of its content
}

func (s *Site) settingsSubject() string {
	return subject.Function(s.Bus.Site().ID, ask.Topology.Function, "settings")
}

// AnswerMachines gives the settings of this process to the check of each machine, until ctx ends.
func (s *Site) AnswerMachines(ctx context.Context) error {
	hash := func(path string) string {
		text, err := os.ReadFile(path)
		return fmt.Sprintf("%t %x", err == nil, sha256.Sum256(text))
	}
	sub, err := s.Bus.Conn().Subscribe(s.settingsSubject(), func(msg *nats.Msg) {
		if !subject.IsInbox(msg.Reply, s.Bus.Site().ID) {
			return
		}
		// This fails only without a connection, which the bus logs.
		_ = s.Bus.Publish(ctx, msg.Reply, machineSettings{machines.Name(s.Settings.Machine), map[string]string{
			"NOTIFY_FILE": hash(s.Settings.NotifyFile), "SOURCES_FILE": hash(s.Settings.SourcesFile),
			"FEDERATION_FEDERATE_MIN_SEVERITY": s.Settings.MinSeverity,
			"FEDERATION_COVERED_BY":            s.Settings.CoveredBy,
			"FEDERATION_POLICY_PUBLISHER":      s.Settings.PolicyPublisher,
		}})
	})
	if err != nil {
		return fmt.Errorf("subscribing to the requests for settings: %w", err)
	}
	<-ctx.Done()
	return sub.Unsubscribe()
}

// settings checks that all machines of the site have the same settings.
func (p *probe) settings(ctx context.Context) ([]problem, error) {
	if p.Settings.Replicas <= 1 {
		return nil, nil
	}
	answers, err := discovery.Gather(ctx, p.Bus.Conn(), p.settingsSubject())
	all := make([]machineSettings, len(answers[p.settingsSubject()]))
	for i, data := range slices.SortedFunc(slices.Values(answers[p.settingsSubject()]), bytes.Compare) {
		if err := json.Unmarshal(data, &all[i]); err != nil {
			return nil, fmt.Errorf("reading the settings of a machine: %w", err)
		}
		for _, name := range slices.Sorted(maps.Keys(all[0].Values)) {
			if value, ok := all[i].Values[name]; ok && value != all[0].Values[name] {
				return found(fmt.Sprintf("%s differs between %s and %s, so it applies only to a part of the alerts", name,
					all[0].Machine, all[i].Machine), "Make it equal on all machines: see auroramesh machines set --help."), nil
			}
		}
	}
	return nil, err
}
