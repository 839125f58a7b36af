package retryafter_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/retryafter"
)

func TestOfReadsSecondsAndTimes(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	date := func(d time.Duration) string { return now.Add(d).UTC().Format(http.TimeFormat) }
	const none = -1
	for _, c := range []struct {
		header []string
		want   time.Duration
	}{
		{nil, none},
		{[]string{"Retry-After", "soon"}, none},
		{[]string{"Retry-After", "NaN"}, none},
		{[]string{"Retry-After", "-5"}, none},
		{[]string{"Retry-After", "7"}, 7 * time.Second},
		{[]string{"Retry-After", "2.5"}, 2500 * time.Millisecond},
		{[]string{"Retry-After", "1e30"}, 24 * time.Hour},
		{[]string{"Retry-After", date(time.Minute)}, time.Minute},
		{[]string{"Retry-After", date(-time.Minute)}, 0},
		{[]string{"Retry-After", date(-time.Minute), "Date", date(-3 * time.Minute)}, 2 * time.Minute},
		{[]string{"X-RateLimit-RetryAfter", "1800000009"}, 9 * time.Second},
		{[]string{"X-RateLimit-RetryAfter", "1800000009500"}, 9500 * time.Millisecond},
	} {
		h := http.Header{}
		for i := 0; i < len(c.header); i += 2 {
			h.Set(c.header[i], c.header[i+1])
		}
		if got, ok := retryafter.Of(h, now); ok != (c.want != none) || ok && got != c.want {
			t.Errorf("%q: got %s, %t, want %s", c.header, got, ok, c.want)
		}
	}
}
