package people

import (
	"fmt"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/access"
)

// Release says what a person has left behind at their removal, or when they got a lower role.
type Release struct {
	Alerts   int          `json:"alerts" doc:"Number of open alerts that were taken from the person"`
	Cases    int          `json:"cases" doc:"Number of open cases that were taken from the person"`
	Tasks    int          `json:"tasks" doc:"Number of open tasks that were taken from the person"`
	Keys     []access.Key `json:"keys,omitempty" doc:"The valid API keys that the person has created. They stay valid"`
	Warnings []string     `json:"warnings,omitempty" doc:"The work that stays assigned to the person, and why"`
}

// Freed returns a sentence about the work that was freed. It is empty if there was none, or if r is nil.
func (r *Release) Freed() string {
	if r == nil || r.Alerts+r.Cases+r.Tasks == 0 {
		return ""
	}
	var parts []string
	add := func(n int, noun string) {
		if n > 1 {
			noun += "s"
		}
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, noun))
		}
	}
	add(r.Alerts, "alert")
	add(r.Cases, "case")
	add(r.Tasks, "task")
	return "Their open work is unassigned: " + strings.Join(parts, ", ") + "."
}

// Remaining returns sentences about what an administrator still has to do. There are none if r is nil.
func (r *Release) Remaining() []string {
	if r == nil {
		return nil
	}
	if len(r.Keys) == 0 {
		return r.Warnings
	}
	keys := make([]string, len(r.Keys))
	for i, k := range r.Keys {
		keys[i] = k.Name + " (" + k.ID + ")"
	}
	return append(slices.Clone(r.Warnings),
		"They have created API keys that stay valid until you revoke them: "+strings.Join(keys, ", ")+".")
}
