package main

import (
	"slices"
	"strings"
	"testing"
)

var defaultGate = gate{[]string{"critical", "high"}, []string{"clear", "green", "amber"}}

func TestCompareFindsIgnoredGateAndChangedNote(t *testing.T) {
	copied := got(high, "a", "11")
	note := entry{ID: "n", Site: "a", About: "alert/a/1", TLP: "amber", Kind: "note", Body: `{"text":"one"}`}
	altered := note
	altered.Body = `{"text":"two"}`
	sources := []string{"test"}
	noted := func(r row, e entry) queue { return queue{Rows: []row{r}, Entries: []entry{e}} }
	for name, c := range map[string]struct {
		a, b  queue
		wrong string
	}{
		"an excluded alert stayed": {a: noted(high, note), b: queue{Excluded: sources}},
		"an excluded alert arrived": {
			queue{Rows: []row{high}}, queue{Rows: []row{copied}, Excluded: sources}, "forbidden 1",
		},
		"a note about an excluded alert arrived": {
			noted(high, note), queue{Entries: []entry{note}, Excluded: sources}, "forbidden entries b:n",
		},
		"a note has another text": {noted(high, note), noted(copied, altered), "changed notes b:n"},
	} {
		t.Run(name, func(t *testing.T) {
			c.a.Site, c.b.Site = "a", "b"
			r := compare(defaultGate, []queue{c.a, c.b})
			all := lists(r)
			all["forbidden entries"], all["changed notes"] = r.Log.Forbidden, r.Log.Changed
			var wrong []string
			for what, ids := range all {
				if len(ids) > 0 {
					wrong = append(wrong, what+" "+strings.Join(ids, " "))
				}
			}
			slices.Sort(wrong)
			if strings.Join(wrong, "; ") != c.wrong || r.Right != (c.wrong == "") {
				t.Errorf("found %q with right %t, want %q", wrong, r.Right, c.wrong)
			}
		})
	}
}
