package doctor

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
)

// droppedRecently is the time for which dropped notifications are reported.
const droppedRecently = 24 * time.Hour

// notifications reports targets of notifications that fail or reject a part of their messages, and dropped
// notifications.
func notifications(ctx context.Context, p *probe) []Finding {
	if p.Settings.NotifyFile == "" {
		return nil
	}
	file, err := target.Read(p.Settings.NotifyFile)
	if err != nil {
		return found(err.Error(), "Correct the file, and check it with auroramesh notify check.")
	}
	names := slices.Sorted(maps.Keys(file.Targets))
	states, err := p.store.NotificationTargets(ctx, names)
	if err != nil {
		return unreadable("the state of notifications", err)
	}
	var findings []Finding
	if file.Ignored != nil {
		findings = found(file.Ignored.Error(), "Only the first document is in force. Move all targets into it.")
	}
	for _, t := range states {
		groupFor := time.Duration(file.Targets[t.Name].GroupFor)
		findings = append(findings, asFindings(problems.OfTarget(t, groupFor, p.Now()))...)
	}
	return findings
}
