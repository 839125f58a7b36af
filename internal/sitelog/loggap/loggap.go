// Package loggap says which entries of the site log a peer has passed without getting them, and when it needs them.
// docs/adr/0049-old-entries-follow-their-alert.md has the reasons.
package loggap

import (
	"cmp"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/sharing/audience"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// IdleAfter is the time without a change after which a peer may lack the timeline of an alert.
const IdleAfter = 24 * time.Hour

// Since returns the oldest change of an alert that a peer can get at a time. The period is the longer one of backfill
// and backlog; 0 means no limit.
func Since(at time.Time, period time.Duration) time.Time {
	if period == 0 {
		return time.Unix(0, 0)
	}
	return at.Add(-max(period, IdleAfter) - 2*time.Hour) // reconciliation starts at a full hour
}

// ReachesMore reports whether a change of a local alert can bring it to peers that lack its timeline.
func ReachesMore(before, after federation.Alert) bool {
	if after.SharedSeverity.Rank() > before.SharedSeverity.Rank() || before.Withheld() && !after.Withheld() {
		return true
	}
	idle := ChangedAt(after).Add(-IdleAfter)
	return after.SharedSeverity.Valid() && (after.Version != before.Version || !after.UpdatedAt.Equal(before.UpdatedAt)) &&
		(before.UpdatedAt.Before(idle) || cmp.Or(before.Tracking.SharedAt, before.CreatedAt).Before(idle))
}

// ChangedAt returns the time of the last change or version of an alert.
func ChangedAt(a federation.Alert) time.Time {
	if a.Tracking.SharedAt.After(a.UpdatedAt) {
		return a.Tracking.SharedAt
	}
	return a.UpdatedAt
}

// Gaps is the stored state of one peer.
type Gaps struct {
	// Floor is the position up to which the peer skips the timelines of alerts, because it has joined later.
	Floor int64 `json:"floor,omitempty"`
	// Confirmed is the position in the last request of the peer, and AskedAt is the time of this request.
	Confirmed int64     `json:"confirmed,omitempty"`
	AskedAt   time.Time `json:"asked_at,omitzero"`
	// HeldAfter is the position at which the present hold began.
	HeldAfter int64 `json:"held_after,omitempty"`
	// Former has the earlier gates that admit more than the present one.
	Former []FormerGate `json:"former,omitempty"`
	// Tasks are the unfinished searches for entries to offer. The last one runs first.
	Tasks []Task `json:"tasks,omitempty"`
	// Loss describes the last restore of this site.
	Loss Loss `json:"loss,omitzero"`
}

// Loss tells a peer what a restored site still has. The zero value asks for all entries.
type Loss struct {
	// After is the position up to which the log of the site is complete.
	After int64 `json:"after,omitempty"`
	// Previous is the recovery before this one. After holds only for a peer that has answered it.
	Previous int64 `json:"previous,omitempty"`
}

// FormerGate is a gate through which a peer may have alerts.
type FormerGate struct {
	Gate     federation.Gate `json:"gate"`
	Until    time.Time       `json:"until"`
	Position int64           `json:"position"` // up to which the peer has read the log with this gate
}

// Kind says what a [Task] searches.
type Kind string

// The kinds of tasks.
const (
	Recent Kind = "recent" // the timelines of the alerts that have changed since Cursor, or one period before At
	Range  Kind = "range"  // the log between the positions After and Upto
	Return Kind = "return" // the entries by and about the peer, whose own log is complete up to After
)

// Task is a search for entries that a peer needs. It runs in steps.
type Task struct {
	Kind  Kind      `json:"kind"`
	After int64     `json:"after,omitempty"`
	Upto  int64     `json:"upto,omitempty"` // the peer reads later positions anyway
	At    time.Time `json:"at,omitzero"`
	// Until ends a search of recent alerts, unless it is zero.
	Until time.Time `json:"until,omitzero"`
	// Cursor is the last alert or entry that was examined.
	Cursor federation.Mark `json:"cursor,omitzero"`

	// With Gate, the task selects only the timelines of the alerts that [Task.Selects] accepts.
	Gate   *federation.Gate `json:"gate,omitempty"`
	Except *federation.Gate `json:"except,omitempty"`
	Former *FormerGate      `json:"former,omitempty"`
}

// Selects reports whether a task with a gate offers the timeline of a local alert.
func (t Task) Selects(a federation.Alert) bool {
	sees := func(g federation.Gate) bool { return federation.PeerAudience(g).Sees(a) }
	return sees(*t.Gate) && (t.Except == nil || !sees(*t.Except)) &&
		(t.Former == nil || sees(t.Former.Gate) && !a.CreatedAt.After(t.Former.Until))
}

// Confirm stores the position in a request. It goes back if the peer has restored its database.
func (g *Gaps) Confirm(position int64, at time.Time) {
	g.Confirmed, g.AskedAt, g.HeldAfter = position, at, min(g.HeldAfter, position)
	for i := range g.Former {
		g.Former[i].Position = min(g.Former[i].Position, position)
	}
}

// Join adds the tasks for a peer that skips the log up to a floor, and can get the alerts that have changed since a
// time. Today's alerts come first. If an older one changes meanwhile, its timeline moves.
func (g *Gaps) Join(floor int64, gate federation.Gate, since, at time.Time) {
	g.Floor = floor
	today := at.Add(-IdleAfter)
	for _, f := range append([]FormerGate{{Gate: gate.WithoutHold()}}, g.Former...) {
		g.Tasks = append(g.Tasks,
			Task{Kind: Recent, Cursor: federation.Mark{At: since}, Until: today, Upto: floor, Gate: &f.Gate},
			Task{Kind: Recent, Cursor: federation.Mark{At: today}, Upto: floor, Gate: &f.Gate})
	}
}

// ForgetGates handles a restore of this site. The peer may have alerts through gates that the backup does not know.
func (g *Gaps) ForgetGates(at time.Time) {
	widest := FormerGate{Gate: federation.Gate{MinSeverity: federation.Info}, Until: at, Position: g.Confirmed}
	for _, f := range g.Former {
		widest.Position = min(widest.Position, f.Position)
	}
	g.Former = []FormerGate{widest}
}

// StartReturn starts the task for a restored peer again. It runs last, because it takes longest.
func (g *Gaps) StartReturn(after int64) {
	if len(g.Tasks) > 0 && g.Tasks[0].Kind == Return {
		after, g.Tasks = min(after, g.Tasks[0].After), g.Tasks[1:]
	}
	g.Tasks = append([]Task{{Kind: Return, After: after}}, g.Tasks...)
}

// ChangeGate adds the tasks for a new gate. The peer has passed no position above sent.
func (g *Gaps) ChangeGate(before, now federation.Gate, sent int64, at time.Time) {
	was, is := before.WithoutHold(), now.WithoutHold()
	if before.Hold == "" {
		g.HeldAfter = g.Confirmed
	}
	if audience.AdmitsMore(is, was) {
		for _, f := range g.Former {
			g.Tasks = append(g.Tasks, Task{Kind: Range, After: f.Position, Upto: sent, Gate: &is, Except: &was, Former: &f})
		}
		g.Former = slices.DeleteFunc(g.Former, func(f FormerGate) bool { return !audience.AdmitsMore(f.Gate, is) })
		changedAfter := slices.MinFunc([]time.Time{at, cmp.Or(g.AskedAt, at)}, time.Time.Compare)
		g.Tasks = append(g.Tasks, Task{Kind: Recent, At: changedAfter, Upto: max(sent, g.Floor), Gate: &is, Except: &was})
	}
	if audience.AdmitsMore(was, is) {
		g.Former = append(g.Former, FormerGate{Gate: was, Until: at, Position: g.HeldAfter})
	}
	switch {
	case before.IsForOlderPeer() && !now.IsForOlderPeer(): // it has also passed cases, indicators and policies
		g.Tasks = append(g.Tasks, Task{Kind: Range, After: g.HeldAfter, Upto: sent})
	case before.Hold != "" && now.Hold == "":
		g.Tasks = append(g.Tasks, Task{Kind: Range, After: g.HeldAfter, Upto: sent, Gate: &is})
	}
}
