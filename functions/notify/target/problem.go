package target

import (
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// problemRank puts a problem before critical alerts, like a link that is down.
const problemRank = 12

// ProblemNotification returns the notification about the start or the end of a problem.
func (f *File) ProblemNotification(t *Target, p federation.SiteProblem, hasEnded bool,
	at time.Time) (federation.Notification, error) {
	p = problems.WithoutQuotes([]federation.SiteProblem{p})[0]
	item := Item{Kind: federation.NotifyProblem, At: at, URL: f.page("/mesh"), Problem: &p, Ended: hasEnded}
	label := "new"
	if item.Text = p.Title + ". " + p.Detail + " " + p.NextStep; hasEnded {
		label, item.Text = "ended", "Ended: "+p.Title+"."
	}
	return newNotification(t, item, fmt.Sprintf("problem/%s/%s/%d", p.Kind, p.Subject, at.UnixMicro()), label, problemRank)
}

// ProblemPage returns the page for a problem.
func (f *File) ProblemPage(p federation.SiteProblem) Page {
	labels := map[string]string{
		"alertname": "AuroraProblem", "site": string(p.Site), "kind": string(p.Kind), "severity": string(federation.Medium),
	}
	if problems.IsUrgent(p.Kind) {
		labels["severity"] = string(federation.Critical)
	}
	if p.Subject != "" {
		labels["subject"] = p.Subject
	}
	return Page{Labels: labels, StartsAt: p.Since, URL: f.page("/mesh"), Annotations: map[string]string{
		"summary": p.Title + " (" + string(p.Site) + ")", "description": p.Detail, "action": p.NextStep,
	}}
}
