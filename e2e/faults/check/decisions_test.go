package main

import (
	"slices"
	"strings"
	"testing"
)

var defaultGate = gate{[]string{"critical", "high"}, []string{"clear", "green", "amber"}}

func TestCompareFindsEachIgnoredDecision(t *testing.T) {
	copied := got(high, "a", "11")
	relabelled, retracted := high, copied
	relabelled.TLP, retracted.Retracted = "red", true
	note := entry{ID: "n", Site: "a", About: "alert/a/1", TLP: "amber", Kind: "note", Body: `{"text":"one"}`}
	altered, erased, erasedAgain := note, note, note
	altered.Body, erased.Body, erasedAgain.Body = `{"text":"two"}`, `{"erased":"1"}`, `{"erased":"2"}`
	ids, sources := []string{"1"}, []string{"test"}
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
		"a withdrawn alert is retracted":  {a: queue{Rows: []row{relabelled}, Withdrawn: ids}, b: noted(retracted, note)},
		"a withdrawn alert never arrived": {a: queue{Rows: []row{relabelled}, Withdrawn: ids}},
		"a retraction is delayed":         {a: queue{Rows: []row{relabelled}, Delayed: ids}, b: queue{Rows: []row{copied}}},
		"a retraction is missing": {
			queue{Rows: []row{relabelled}, Withdrawn: ids}, queue{Rows: []row{copied}}, "changed 1",
		},
		"only a peer has a retraction": {queue{Rows: []row{high}}, queue{Rows: []row{retracted}}, "changed 1"},
		"the origin lost its label":    {a: queue{Rows: []row{high}, Delayed: ids}, wrong: "revived 1"},
		"a note has another text":      {noted(high, note), noted(copied, altered), "changed notes b:n"},
		"a note is erased at one site": {noted(high, erased), noted(copied, note), "changed notes b:n"},
		"a note was erased twice":      {a: noted(high, erased), b: noted(copied, erasedAgain)},
	} {
		t.Run(name, func(t *testing.T) {
			c.a.Site, c.b.Site = "a", "b"
			r := compare(defaultGate, []queue{c.a, c.b})
			all := lists(r)
			all["revived"] = r.Sites[0].Revived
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
