package gateway

import (
	"bytes"
	"context"
	"net/http"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// The memory in bytes that all requests share. Together with an idle gateway, it fits into the 256 MiB of a container
// in infra/kubernetes. A request reserves body memory first and decoding memory second, so that a request with decoding
// memory never waits for another one.
const (
	// bodyMemory is for bodies while they arrive and wait.
	bodyMemory = 80 << 20
	// decodingMemory is for decoding the bodies. It is enough for one record of the maximum size and many small ones.
	decodingMemory = 80 << 20
)

const (
	// memoryWait is the longest time that a request waits for memory.
	memoryWait = time.Second
	// smallBody is the size in bytes up to which a body needs no reservation, unless it contains sensor records.
	smallBody = 64 << 10
	// readerMemory is the size in bytes of the buffers for reading sensor records.
	readerMemory = 256 << 10
)

// reservation is the memory that a request has reserved in a pool.
type reservation struct {
	pool  *semaphore.Weighted
	bytes int64
}

// add reserves more memory. It waits only if nothing is reserved yet, because requests would otherwise wait for each
// other. If it fails, it releases all memory, so that the other requests can finish.
func (r *reservation) add(ctx context.Context, size int) error {
	ok := r.pool.TryAcquire(int64(size))
	if !ok && r.bytes == 0 {
		waiting, cancel := context.WithTimeout(ctx, memoryWait)
		defer cancel()
		ok = r.pool.Acquire(waiting, int64(size)) == nil
	}
	if !ok {
		r.release()
		return fault.New(fault.Unavailable, "the site is busy with other large requests: send this one again")
	}
	r.bytes += int64(size)
	return nil
}

func (r *reservation) release() {
	r.pool.Release(r.bytes)
	r.bytes = 0
}

// reserveBody reserves the memory for a large JSON body or form, or for the buffers of an upload, while next runs.
// Sensor records reserve their memory as they arrive. Public routes reserve nothing, because anybody could use up the
// memory by only announcing bodies.
func (g *gateway) reserveBody(rule routeRule, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size := min(r.ContentLength, MaxBody)
		if size < 0 || isGzip(r.Header.Get("Content-Encoding")) {
			size = MaxBody
		}
		if size > smallBody && !rule.public && !hasRecords(r.URL.Path) {
			memory := reservation{pool: g.bodies}
			defer memory.release()
			if err := memory.add(r.Context(), 3*int(size)); err != nil { // the buffer, the result and the message
				g.writeError(w, r, rule, fault.Of(err))
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// reserveForJSON reserves the memory for decoding a JSON body with many values. The caller must call release.
func reserveForJSON(ctx context.Context, data []byte) (release func(), err error) {
	const perValue, many = 200, 2000
	values := bytes.Count(data, []byte(",")) + bytes.Count(data, []byte("{"))
	state, ok := ctx.Value(requestStateKey{}).(*requestState)
	if !ok || values < many {
		return func() {}, nil
	}
	memory := &reservation{pool: state.decoding}
	return memory.release, memory.add(ctx, min(perValue*values, decodingMemory/2))
}

// memoryToConvert estimates the memory in bytes for converting and storing records. A small record can need a hundred
// times its size, but the limits of the package sensor bound the need of a large one.
func memoryToConvert(records *sensor.Loaded) int {
	oneRecord := 128 * min(records.Largest, 448<<10)
	batchAndDetails := 64 * min(records.Size, 128<<10)
	return oneRecord + batchAndDetails + 512*records.Records
}
