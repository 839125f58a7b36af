// Package retryafter reads for how long an HTTP server asks its client to wait.
package retryafter

import (
	"net/http"
	"strconv"
	"time"
)

// limit is the longest pause that [Of] returns, because a wrong clock can cause any value.
const limit = 24 * time.Hour

// Of returns the pause that the header of a response asks for. ok is false if it names none.
func Of(h http.Header, now time.Time) (pause time.Duration, ok bool) {
	if sent, err := http.ParseTime(h.Get("Date")); err == nil {
		now = sent // the times below are those of the clock of the server
	}
	text := h.Get("Retry-After")
	if seconds, err := strconv.ParseFloat(text, 64); err == nil && seconds >= 0 { // Microsoft sends fractions
		return time.Duration(min(seconds, limit.Seconds()) * float64(time.Second)), true
	}
	at, err := http.ParseTime(text)
	if err != nil { // CrowdStrike sends a Unix time, in seconds or in milliseconds
		n, err := strconv.ParseInt(h.Get("X-RateLimit-RetryAfter"), 10, 64)
		if err != nil {
			return 0, false
		}
		if at = time.Unix(n, 0); n > 1e11 {
			at = time.UnixMilli(n)
		}
	}
	return min(max(at.Sub(now), 0), limit), true
}
