package doctor

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/archive"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/recovery"
	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// reportedFor is the time for which the report of a recovery is shown.
const reportedFor = 7 * 24 * time.Hour

// lastBackup notes the age of the last backup, and the data that a restore has kept. A missing backup is no problem,
// because the operator may use the tools of the database.
func lastBackup(ctx context.Context, p *probe) []Finding {
	state, err := p.store.RecoveryState(ctx)
	if err != nil {
		return unreadable("the time of the last backup", err)
	}
	applied, err := p.store.Migrations(ctx)
	if err != nil {
		return unreadable("the migrations", err)
	}
	if !state.BackupAt.IsZero() {
		p.notes = []string{fmt.Sprintf("The last backup is %s old.", meshmap.Duration(p.Now().Sub(state.BackupAt).Abs()))}
	}
	isLater := func(m sqldb.MigrationState) bool { return m.AppliedAt != nil && m.AppliedAt.After(state.BackupAt) }
	if slices.ContainsFunc(applied, isLater) {
		p.notes = append(p.notes, "No backup was made with this version: run auroramesh backup FILE.")
	}
	for _, path := range archive.Replaced(p.Settings) {
		p.notes = append(p.notes, "A restore has kept "+path+". Erasures do not reach it: delete it.")
	}
	return nil
}

// lostAlerts looks for peers that have alerts which this site has lost, because it has restored an older database.
// It also notes the report of a recent recovery.
func lostAlerts(ctx context.Context, p *probe) []Finding {
	state, err := p.store.RecoveryState(ctx)
	if err != nil {
		return unreadable("the last recovery", err)
	}
	if p.Now().Sub(state.Last.NoticedAt) < reportedFor {
		p.notes = recovery.Report(state.Last)
	}
	results, err := p.store.Reconciliations(ctx)
	if err != nil {
		return unreadable("the reconciliations", err)
	}
	findings := lostEdits(ctx, p, state.Last)
	for with, r := range results {
		if with.Direction == federation.Outbound && r.Extra > 0 {
			findings = append(findings, Finding{
				fmt.Sprintf("%s has %d alerts of this site that are missing here, or older", with.Peer, r.Extra),
				"After a restore, the peer returns them within ten minutes. If it does not, see \"If the peers keep extra alerts\" in " +
					"docs/operate/restore.md.",
			})
		}
	}
	slices.SortFunc(findings, func(a, b Finding) int { return cmp.Compare(a.Problem, b.Problem) })
	return findings
}

// lostEdits looks for alerts that keep the label of the backup, because they lack the text that was shared.
func lostEdits(ctx context.Context, p *probe, last recoverydb.Recovery) (findings []Finding) {
	if last.FinishedAt.IsZero() {
		return nil
	}
	ids, err := p.store.AlertsAwaitingEdit(ctx)
	if err != nil {
		return unreadable("the alerts", err)
	}
	for _, id := range ids {
		findings = append(findings, Finding{
			"the alert " + id + " is not shared, because its restored label was set for another text",
			"Remove any secret from the alert, and then set its label with auroramesh alerts edit --tlp. " +
				"A label that forbids sharing erases its copies in shared cases.",
		})
	}
	return findings
}

// holds reports why this site or one of its peers sends no alerts.
func holds(ctx context.Context, p *probe) []Finding {
	own, err := p.store.Holds(ctx)
	if err != nil {
		return unreadable("the holds", err)
	}
	sites, err := p.store.Sites(ctx, federation.SiteID(p.Settings.SiteID))
	if err != nil {
		return unreadable("the sites", err)
	}
	findings := asFindings(problems.OfHolds(own))
	if notice := people.HoldNotice(own); notice != "" {
		p.notes = []string{notice}
	}
	for _, s := range sites {
		if s.Hold() == federation.HoldLost || s.Hold() == federation.HoldRebuilt { // the other holds end by themselves
			findings = append(findings, Finding{
				fmt.Sprintf("%s sends no alerts, because %s", s.ID, s.Hold().Cause()), "Run auroramesh doctor there.",
			})
		}
	}
	return findings
}
