package serve

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

const (
	// maxGarbage is the growth of the heap in bytes after which the garbage collector runs, within the limits of percent.
	maxGarbage             = 64 << 20
	minPercent, maxPercent = 50, 100
)

// adaptCollector keeps the heap from doubling in a storm, unless the operator has configured the garbage collector. A
// fixed limit of memory would stall a hub that needs more, and a low GOGC would slow each quiet site.
var adaptCollector = sync.OnceFunc(func() {
	if os.Getenv("GOGC")+os.Getenv("GOMEMLIMIT") == "" {
		adaptPercent(maxPercent)
	}
})

// adaptPercent sets GOGC for the present heap, and runs again after the next collection.
func adaptPercent(was int) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	percent := int(min(max(100*maxGarbage/(live[0].Value.Uint64()+1), minPercent), maxPercent))
	if percent != was {
		debug.SetGCPercent(percent)
	}
	runtime.AddCleanup(&live[0], adaptPercent, percent)
}
