package casedb

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/alert/assignment"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Release takes the open cases and their open tasks from a person of this site, and counts them in r. It returns
// the IDs of the cases that have lost their assignee, and of those in which a task has.
func Release(ctx context.Context, tx bun.Tx, head *logdb.Head, p assignment.Person, r *access.Release,
	at time.Time) (cases, withTasks []string, err error) {
	var ids []string
	f := CaseFilter{Closed: new(false), Person: p.Name, Alias: p.String()}
	if err := selectCases(tx.NewSelect().Model((*Row)(nil)).Column("id"), f).Order("id").Scan(ctx, &ids); err != nil {
		return nil, nil, err
	}
	for _, id := range ids {
		entries, err := CaseEntries(ctx, tx, id)
		if err != nil {
			return nil, nil, err
		}
		c, _ := federation.MergeCase(entries)
		if added := releases(c, entries, p, r); len(added) > 0 {
			if added[0].Kind == federation.EntryChanged {
				cases = append(cases, id)
			}
			if added[len(added)-1].Kind == federation.EntryTask {
				withTasks = append(withTasks, id)
			}
			if _, err := appendAll(ctx, tx, head, p.Site, id, c.TLP, entries, added, at); err != nil {
				return nil, nil, err
			}
		}
	}
	return cases, withTasks, nil
}

// releases returns the entries that take one case, and then its open tasks, from a person.
func releases(c federation.Case, entries []federation.Entry, p assignment.Person,
	r *access.Release) (added []logdb.NewEntry) {
	switch {
	case !p.IsNamed(c.Assignee, c.Owner):
	case c.Owner == p.Site:
		r.Cases++
		added = append(added, logdb.NewEntry{Kind: federation.EntryChanged, Body: federation.ChangedBody{
			Term: c.Term, Assignee: new(""),
		}})
	default:
		r.Warnings = append(r.Warnings, fmt.Sprintf("Ask %s to assign its case %s to somebody else.", c.Owner, c.ID))
	}
	names, chosenBy := map[string]string{}, map[string]federation.SiteID{}
	for _, e := range entries {
		var t federation.TaskBody
		if e.Kind == federation.EntryTask && json.Unmarshal(e.Body, &t) == nil && t.Person != names[t.Task] {
			names[t.Task], chosenBy[t.Task] = t.Person, e.Site
		}
	}
	for _, t := range c.Tasks {
		if !t.Done && p.IsNamed(t.Person, chosenBy[t.Task]) {
			r.Tasks++
			t.Person = ""
			added = append(added, logdb.NewEntry{Kind: federation.EntryTask, Body: t.TaskBody})
		}
	}
	return added
}
