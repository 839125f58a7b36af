package timeline

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// mark is part of the body of an assignment. Released versions neither write nor read it. An assignment without it is
// for everybody who has the name, at any site.
type mark struct {
	OwnPerson bool `json:"own_person,omitempty"` // the person works at the site that wrote the entry
}

type markedOwner struct {
	federation.OwnerBody
	mark
}

type markedTask struct {
	federation.TaskBody
	mark
}

type markedChange struct {
	federation.ChangedBody
	mark
}

// ownNames are the names of those who work at this site.
type ownNames []string

// ownNamesFor returns the colleagues and the sender of the request, if an entry of this kind can assign work.
func (t timeline) ownNamesFor(ctx context.Context, kind federation.EntryKind) (ownNames, error) {
	if kind != federation.EntryOwner && kind != federation.EntryTask && kind != federation.EntryChanged {
		return nil, nil
	}
	c, err := t.store.Colleagues(ctx, t.now())
	return slices.Concat(c.Names, c.Viewers, c.Keys, []string{access.PersonOf(ctx).Name}), err
}

func (o ownNames) markOf(name string) mark {
	return mark{name != "" && slices.ContainsFunc(o, func(n string) bool { return strings.EqualFold(n, name) })}
}

// marked returns the body of a new entry, with a mark if it assigns work to one of the names.
func (o ownNames) marked(body any) any {
	switch b := body.(type) {
	case federation.OwnerBody:
		return markedOwner{b, o.markOf(b.Owner)}
	case federation.TaskBody:
		return markedTask{b, o.markOf(b.Person)}
	case federation.ChangedBody:
		if b.Assignee != nil {
			return markedChange{b, o.markOf(*b.Assignee)}
		}
	}
	return body
}

// dropForeignWork removes from cases the assignments that other sites have made to their own people.
func (t timeline) dropForeignWork(ctx context.Context, cases []federation.Case) error {
	for i, c := range cases {
		if len(c.Sites) == 1 {
			continue
		}
		entries, err := t.store.EntriesAbout(ctx, federation.AboutCase(c.ID))
		if err != nil {
			return err
		}
		assignee, tasks := foreignWork(t.bus.Site().ID, c, entries)
		if assignee {
			cases[i].Assignee = ""
		}
		cases[i].Tasks = slices.DeleteFunc(c.Tasks, func(task federation.Task) bool { return tasks[task.Task] })
	}
	return nil
}

// foreignWork reports whether the assignee and the person of each task are marked as people of another site. For a
// task, the entry that has chosen the name counts, so that any site can edit or reopen it.
func foreignWork(own federation.SiteID, c federation.Case,
	entries []federation.Entry) (assignee bool, tasks map[string]bool) {
	tasks, names := map[string]bool{}, map[string]string{}
	for _, e := range entries {
		var task markedTask
		if e.Kind == federation.EntryTask && json.Unmarshal(e.Body, &task) == nil && task.Person != names[task.Task] {
			tasks[task.Task], names[task.Task] = task.OwnPerson && e.Site != own, task.Person
		}
		var change markedChange
		if e.Kind == federation.EntryChanged && e.Site == c.Owner && json.Unmarshal(e.Body, &change) == nil &&
			change.Term == c.Term && change.Assignee != nil {
			assignee = change.OwnPerson && e.Site != own
		}
	}
	return assignee, tasks
}
