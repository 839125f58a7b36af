package doctor

import (
	"context"
	"fmt"
	"slices"

	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/settings"
)

// checkSettings finds misspelt settings, and those that the running site does not use yet.
func checkSettings(ctx context.Context, p *probe) (findings []Finding) {
	for _, v := range p.Unknown {
		if v.Meant == "" { // other programs set such variables too
			p.notes = append(p.notes, v.String())
		} else {
			findings = append(findings, Finding{v.Name + " is not a setting and is ignored", "Rename it to " + v.Meant + "."})
		}
	}
	if !p.passed["nats"] || p.Settings.Dir == "" {
		return findings
	}
	running, err := machines.RunningOf(ctx, p.bus.Conn(), p.Settings)
	if err != nil {
		return append(findings, Finding{"the running settings are unknown: " + err.Error(), "Repeat the command."})
	}
	edited := p.Settings.Effective()
	for _, r := range running.Settings {
		i := slices.IndexFunc(edited, func(e settings.Effective) bool { return e.Name == r.Name })
		if i >= 0 && slices.Contains(running.Pending, r.Name) {
			findings = append(findings, Finding{
				fmt.Sprintf("a restart is pending: the site runs with %s=%q, but its files have %q", r.Name, r.Value,
					edited[i].Value),
				"Restart the site, or undo the change.",
			})
		}
	}
	return findings
}
