package timeline

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// dropForeignWork removes from cases the assignees and tasks of people at other sites, who may have the same name as
// the given person.
func (t timeline) dropForeignWork(ctx context.Context, cases []federation.Case, person string) error {
	own := t.bus.Site().ID
	for i, c := range cases {
		if c.Owner != own {
			cases[i].Assignee = ""
		}
		if len(c.Sites) == 1 || len(c.OpenTasksOf(person)) == 0 {
			continue
		}
		entries, err := t.store.EntriesAbout(ctx, federation.AboutCase(c.ID))
		if err != nil {
			return err
		}
		sites := taskSites(entries)
		cases[i].Tasks = slices.DeleteFunc(c.Tasks, func(task federation.Task) bool { return sites[task.Task] != own })
	}
	return nil
}

// taskSites returns the site of the person of each task, which is the site that has chosen the name. Another site can
// edit or reopen the task without changing this.
func taskSites(entries []federation.Entry) map[string]federation.SiteID {
	sites, names := map[string]federation.SiteID{}, map[string]string{}
	for _, e := range entries {
		var b federation.TaskBody
		if e.Kind == federation.EntryTask && json.Unmarshal(e.Body, &b) == nil && b.Person != names[b.Task] {
			sites[b.Task], names[b.Task] = e.Site, b.Person
		}
	}
	return sites
}
