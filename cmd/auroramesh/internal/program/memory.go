package program

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// The values for [LimitGarbage] in a process that runs a whole site, and in one that imports lists of indicators.
var (
	SiteGarbage = Garbage{bytes: 64 << 20, minPercent: 50}
	ListGarbage = Garbage{bytes: 12 << 20, minPercent: 15}
)

// Garbage says by how much the heap may grow between two collections.
type Garbage struct{ bytes, minPercent uint64 }

const maxPercent = 100

var limitOnce sync.Once

// LimitGarbage keeps a large heap from doubling, unless the operator has configured the garbage collector. The
// collector runs when the heap has grown by the bytes of g, but by at least its percentage and at most 100 percent. A
// fixed limit of memory would stall a process that needs more, and a low GOGC would slow each quiet one. The first call
// counts.
func LimitGarbage(g Garbage) {
	if os.Getenv("GOGC")+os.Getenv("GOMEMLIMIT") == "" {
		limitOnce.Do(func() { adaptPercent(g, maxPercent) })
	}
}

// adaptPercent sets GOGC for the present heap, and runs again after the next collection.
func adaptPercent(g Garbage, was int) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	percent := int(min(max(100*g.bytes/(live[0].Value.Uint64()+1), g.minPercent), maxPercent))
	if percent != was {
		debug.SetGCPercent(percent)
	}
	runtime.AddCleanup(&live[0], func(was int) { adaptPercent(g, was) }, percent)
}
