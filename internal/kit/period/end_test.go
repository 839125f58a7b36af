package period_test

import (
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/period"
)

func TestEndIncludesLastSecondOfDay(t *testing.T) {
	for text, want := range map[string]string{
		"2027-01-31":                "2027-01-31T23:59:59Z",
		"2027-01-31T08:00:00+01:00": "2027-01-31T08:00:00+01:00",
		"2027-02-30":                "",
		"31.1.2027":                 "2027-01-31T23:59:59Z",
		"1/2/2027":                  "",
		"":                          "",
	} {
		if end, ok := period.ParseEnd(text); ok != (want != "") || ok && end.Format(time.RFC3339) != want {
			t.Errorf("%q: got %v, %t, want %q", text, end, ok, want)
		}
	}
	if end, ok := period.EndOfDay("2027-01-31T08:00:00Z"); ok {
		t.Errorf("a time is accepted as the day that ends at %v", end)
	}
}
