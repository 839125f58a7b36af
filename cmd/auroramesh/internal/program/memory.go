package program

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// The values for [LimitGarbage] in a process that runs a whole site, and in one that imports lists of indicators.
const (
	SiteGarbage = 64 << 20
	ListGarbage = 16 << 20
)

const minPercent, maxPercent = 50, 100

var limitOnce sync.Once

// LimitGarbage keeps a large heap from doubling, unless the operator has configured the garbage collector. The
// collector runs when the heap has grown by the given bytes, but by at least 50 and at most 100 percent. A fixed limit
// of memory would stall a process that needs more, and a low GOGC would slow each quiet one. The first call counts.
func LimitGarbage(bytes uint64) {
	if os.Getenv("GOGC")+os.Getenv("GOMEMLIMIT") == "" {
		limitOnce.Do(func() { adaptPercent(bytes, maxPercent) })
	}
}

// adaptPercent sets GOGC for the present heap, and runs again after the next collection.
func adaptPercent(garbage uint64, was int) {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	percent := int(min(max(100*garbage/(live[0].Value.Uint64()+1), minPercent), maxPercent))
	if percent != was {
		debug.SetGCPercent(percent)
	}
	runtime.AddCleanup(&live[0], func(was int) { adaptPercent(garbage, was) }, percent)
}
