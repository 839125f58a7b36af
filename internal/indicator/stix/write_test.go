package stix_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestObjectHasThreeDecimalsAndAlwaysEnds(t *testing.T) {
	at := time.Date(2026, 1, 31, 12, 0, 41, 0, time.UTC)
	data, err := json.Marshal(stix.ObjectOf(federation.Indicator{
		Type: "ip", Value: "203.0.113.7", Created: at, Updated: at.Add(740 * time.Millisecond), Until: at.Add(-time.Hour),
	}))
	for _, want := range []string{
		`"created":"2026-01-31T12:00:41.000Z"`, `"modified":"2026-01-31T12:00:41.740Z"`,
		`"valid_until":"2026-01-31T12:00:41.001Z"`,
	} {
		if err != nil || !strings.Contains(string(data), want) {
			t.Errorf("%s lacks %s: %v", data, want, err)
		}
	}
}

func TestWithdrawnIndicatorEndsAtWithdrawal(t *testing.T) {
	at := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	for withdrawal, want := range map[time.Duration]time.Duration{
		0: time.Millisecond, time.Minute: time.Minute, 2 * time.Hour: time.Hour,
	} {
		o := stix.ObjectOf(federation.Indicator{
			Type: "ip", Value: "203.0.113.7", Created: at, Updated: at.Add(withdrawal), Until: at.Add(time.Hour), Withdrawn: true,
		})
		if got := o.ValidUntil.Sub(at); got != want {
			t.Errorf("withdrawn after %s, it ends after %s, want %s", withdrawal, got, want)
		}
	}
}

func TestPatternsOfNetworksAndRegistryKeysFollowStandard(t *testing.T) {
	for _, c := range []struct{ kind, value, want string }{
		{"ip", "203.0.113.0/24", "[ipv4-addr:value ISSUBSET '203.0.113.0/24']"},
		{"ip", "2001:db8::/32", "[ipv6-addr:value ISSUBSET '2001:db8::/32']"},
		{"registry_key", `HKLM\Software\Bad`, `[windows-registry-key:key = 'HKEY_LOCAL_MACHINE\\Software\\Bad']`},
	} {
		if got := stix.ObjectOf(federation.Indicator{Type: c.kind, Value: c.value}).Pattern; got != c.want {
			t.Errorf("got %s, want %s", got, c.want)
		}
	}
}
