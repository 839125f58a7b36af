package indicatorimport

import (
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/shared/ask"
)

const (
	// runTime is how long an import waits for its next request.
	runTime = time.Minute
	// maxWaiting limits the number of values in all imports that wait.
	maxWaiting = feed.MaxValues * 4 / 3
)

// Runs keeps the plans of incomplete imports between their requests, so that a long list is compared only once. Without
// its plan, as at another replica, a request compares the list again. The zero value is ready to use.
type Runs struct {
	mu     sync.Mutex
	byList map[string]*run
}

// run is an import after its last request.
type run struct {
	request ask.IndicatorImport
	plan    Plan
	result  ask.IndicatorsImported
	failed  bool
	expiry  *time.Timer
}

// Continue answers one request of an import. It calls compare unless it has the plan, and then apply. If the client
// repeats a request because it got no response, the result also counts the changes of the earlier attempt.
func (rs *Runs) Continue(n ask.IndicatorImport, compare func() (Plan, error),
	apply func(*Plan) (ask.IndicatorsImported, error)) (ask.IndicatorsImported, error) {
	n.Items = slices.Clone(n.Items) // Compare overwrites them
	r := rs.remove(n.List)
	if r == nil || !r.isContinuedBy(n) {
		plan, err := compare()
		if err != nil {
			return ask.IndicatorsImported{}, err
		}
		r = &run{plan: plan}
	}
	if isRepeated := n.Skip == r.request.Skip && (r.failed || n.Skip != r.result.Next); !isRepeated {
		r.result = ask.IndicatorsImported{}
	}
	done, _ := slices.BinarySearch(r.plan.add, n.Skip) // by other replicas
	r.plan.add = r.plan.add[done:]
	part, err := apply(&r.plan)
	result := ask.SumImported(r.result, part)
	if err != nil || result.More {
		rs.keep(&run{request: n, plan: r.plan, result: result, failed: err != nil})
	}
	return result, err
}

func (r *run) isContinuedBy(n ask.IndicatorImport) bool {
	same := r.request
	same.Skip = n.Skip
	return n.Skip >= r.request.Skip && n.Skip <= len(r.plan.items) && reflect.DeepEqual(n, same)
}

// remove returns the waiting import of a list, or nil.
func (rs *Runs) remove(list string) *run {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := rs.byList[list]
	if r != nil {
		r.expiry.Stop()
		delete(rs.byList, list)
	}
	return r
}

// keep stores an import for its next request, if the memory allows it.
func (rs *Runs) keep(r *run) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	size := len(r.plan.items) + len(r.plan.gone)
	for _, other := range rs.byList {
		size += len(other.plan.items) + len(other.plan.gone)
	}
	if size > maxWaiting {
		return
	}
	if rs.byList == nil {
		rs.byList = map[string]*run{}
	}
	r.expiry = time.AfterFunc(runTime, func() { rs.remove(r.request.List) })
	rs.byList[r.request.List] = r
}
