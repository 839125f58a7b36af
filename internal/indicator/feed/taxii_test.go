package feed_test

import (
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
)

// domainIndicator returns the indicator for NAME.example with further fields.
func domainIndicator(name, fields string) string {
	return fmt.Sprintf(`{"type":"indicator","id":"indicator--%s","pattern":"[domain-name:value = '%[1]s.example']",%s}`,
		name, fields)
}

// readCollection reads a collection from a server that answers every 15th request with 502.
func readCollection(t *testing.T, pages int, objectsOf func(page int) []string) feed.List {
	t.Helper()
	var requests atomic.Int32
	base := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1)%15 == 0 {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		n, _ := strconv.Atoi(r.URL.Query().Get("next")) // 0 for the first page
		fmt.Fprintf(w, `{"more":%t,"next":"%d","objects":[%s]}`, n+1 < pages, n+1, strings.Join(objectsOf(n), ","))
	})
	list, err := feed.Source{Location: base + "/collections/x/"}.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func TestTAXIIAppliesDefinitionsAndVersionsOfOtherPages(t *testing.T) {
	const early, late = `"modified":"2026-01-01T00:00:00Z"`, `"modified":"2026-02-01T00:00:00Z"`
	var many string
	for n := range 30 {
		many += fmt.Sprintf(`"marking-definition--none","marking-definition--%d",`, n)
	}
	pages := [][]string{{
		domainIndicator("green", `"object_marking_refs":["marking-definition--terms","marking-definition--green"]`),
		domainIndicator("granular", `"granular_markings":[{"marking_ref":"marking-definition--green"}]`),
		domainIndicator("tag", `"labels":["c2","marking-definition--green"]`),
		domainIndicator("nested-red", `"x":{"tags":["marking-definition--terms","marking-definition--RED"]}`),
		domainIndicator("nested-green", `"x":{"marking_ref":"marking-definition--green"}`),
		domainIndicator("nested-known", `"x":{"marking_ref":"marking-definition--terms","tlp":"red"}`),
		domainIndicator("unknown", `"x":{"marking_ref":"marking-definition--none"}`),
		domainIndicator("many", `"x":{"tags":[`+many+`"marking-definition--red"]}`),
		domainIndicator("revoked", early),
		domainIndicator("changed", early+`,"object_marking_refs":["marking-definition--replaced"]`),
	}, {
		`{"type":"marking-definition","id":"marking-definition--terms","definition_type":"statement"}`,
		`{"type":"marking-definition","id":"marking-definition--green","name":"TLP:GREEN"}`,
		`{"type":"marking-definition","id":"marking-definition--red","name":"TLP:RED"}`,
		domainIndicator("revoked", early+`,"revoked":true`),
		domainIndicator("changed", late+`,"labels":["tlp:clear"]`),
	}}
	want := []string{
		"changed=clear", "granular=green", "green=green", "many=red", "nested-green=", "nested-known=red", "nested-red=red",
		"tag=green", "unknown=amber+strict",
	}
	for first := range pages {
		list := readCollection(t, 2, func(n int) []string { return pages[(first+n)%2] })
		var got []string
		for _, item := range list.Items {
			got = append(got, strings.TrimSuffix(item.Value, ".example")+"="+string(item.TLP))
		}
		slices.Sort(got)
		if !slices.Equal(got, want) || list.Ended != 1 || !slices.Equal(list.Unresolved, []string{"marking-definition--none"}) {
			t.Errorf("from page %d, got %v, %d ended, unresolved %v", first, got, list.Ended, list.Unresolved)
		}
	}
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // frees what the pools of earlier tests have held
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// The garbage collector adds half the live heap, and the program needs about 60 MB. So the most values fit into 150 MB if
// each takes 350 bytes. The test must not run in parallel, because it measures the heap of the process.
func TestTAXIIWithFailingPagesKeepsLittleMemoryPerValue(t *testing.T) {
	const pages, perPage, limit = 50, 100, 350
	fields := `"description":"Control server of a loader, seen in several campaigns","labels":["loader","c2"],` +
		`"object_marking_refs":["marking-definition--unknown"],"x_report":"` + strings.Repeat("text ", 200) + `"`
	var before, after atomic.Int64
	list := readCollection(t, pages+1, func(n int) (objects []string) {
		switch n {
		case 1: // the first page has made the connection and the buffers, which do not grow with the values
			before.Store(liveHeap())
		case pages:
			after.Store(liveHeap())
			return nil
		}
		for i := range perPage {
			objects = append(objects, domainIndicator(fmt.Sprintf("host-%031d", n*perPage+i), fields))
		}
		return objects
	})
	perValue := (after.Load() - before.Load()) / ((pages - 1) * perPage)
	if len(list.Items) != pages*perPage || perValue > limit {
		t.Errorf("got %d values with %d bytes each, want %d with at most %d", len(list.Items), perValue, pages*perPage, limit)
	}
}
