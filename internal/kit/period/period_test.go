package period_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/period"
)

func TestParse(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{"90s": 90 * time.Second, "12h": 12 * time.Hour, "30d": 30 * day, "365d": 365 * day} {
		if got, ok := period.Parse(text, 365*day); !ok || got != want {
			t.Errorf("%q: got %v, %v, want %v", text, got, ok, want)
		}
	}
	for _, text := range []string{"", "0", "0d", "-1h", "-1d", "366d", "8761h", "1.5d", "d", "30 days", "99999999999999999999d", "213503982334601d"} {
		if got, ok := period.Parse(text, 365*day); ok {
			t.Errorf("%q: got %v, want an error", text, got)
		}
	}
}
