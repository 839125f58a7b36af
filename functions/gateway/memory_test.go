package gateway

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// No body is valid, so a request that gets its memory ends with the status 422 and calls no function.
func TestRequestsWithoutMemoryGetRetryAfter(t *testing.T) {
	for name, c := range map[string]struct {
		path, body       string
		bodies, decoding int64 // the free memory
	}{
		"records at the start":  {ingestPath, "{}", 0, decodingMemory},
		"records as they come":  {ingestPath, strings.Repeat(" ", 1<<20) + "{}", 1 << 20, decodingMemory},
		"a large record":        {ingestPath, `{"a":"` + strings.Repeat("x", 1<<20) + `"}`, bodyMemory, decodingMemory / 2},
		"a large JSON body":     {alertsPath, `{"a":"` + strings.Repeat("x", smallBody) + `"}`, 0, decodingMemory},
		"JSON with many values": {alertsPath, `{"iocs":[` + strings.Repeat("1,", 5000) + `1]}`, bodyMemory, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			g := newGateway(Config{
				Site: federation.Identity{ID: "site-a"}, Listen: ":0", Registry: prometheus.NewRegistry(),
				Log: slog.New(slog.DiscardHandler), Now: time.Now,
			})
			g.audit.send = func(_ context.Context, all []access.Entry) ([]struct{}, error) {
				return make([]struct{}, len(all)), nil
			}
			web := httptest.NewServer(g.handler())
			defer web.Close()
			expect := func(status int, retryAfter string) {
				t.Helper()
				r, err := web.Client().Post(web.URL+c.path, "application/json", strings.NewReader(c.body))
				if err != nil {
					t.Fatal(err)
				}
				defer r.Body.Close()
				if got := r.Header.Get("Retry-After"); r.StatusCode != status || got != retryAfter {
					t.Errorf("got %d with Retry-After %q, want %d", r.StatusCode, got, status)
				}
			}
			if !g.bodies.TryAcquire(bodyMemory-c.bodies) || !g.decoding.TryAcquire(decodingMemory-c.decoding) {
				t.Fatal("the memory is not free")
			}
			expect(http.StatusServiceUnavailable, "1")
			g.bodies.Release(bodyMemory - c.bodies)
			g.decoding.Release(decodingMemory - c.decoding)
			expect(http.StatusUnprocessableEntity, "")
			if !g.bodies.TryAcquire(bodyMemory) || !g.decoding.TryAcquire(decodingMemory) {
				t.Error("the requests have not released their memory")
			}
		})
	}
}

func TestLargestRequestFitsIntoDecodingMemory(t *testing.T) {
	largest := &sensor.Loaded{Records: MaxIngestRecords, Size: MaxIngest, Largest: sensor.MaxRecord}
	if need := memoryToConvert(largest); need > decodingMemory {
		t.Errorf("it needs %d bytes of %d", need, decodingMemory)
	}
}
