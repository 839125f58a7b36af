package sensor

import (
	"testing"
	"time"
)

func TestTimestampAcceptsLogFormatsAndInfersMissingYear(t *testing.T) {
	want := time.Date(2026, 12, 23, 8, 0, 1, 0, time.UTC)
	for _, s := range []string{
		"2026-12-23T08:00:01Z", "2026-12-23T10:00:01+0200", "1798012801", "1798012801000", "1798012801.000", "1798012801000000",
		"20261223080001", "23.12.2026 08:00:01", "2026/12/23 08:00:01", "23/Dec/2026:09:00:01 +0100", "Dec 23 2026 08:00:01",
		"12/23/2026-08:00:01.000000", "Wed, 23 Dec 2026 08:00:01 +0000",
	} {
		if got, ok := timestamp(s).time(); !ok || !got.Equal(want) {
			t.Errorf("%s is %v, %t", s, got, ok)
		}
	}
	for _, s := range []string{"12/23/2026 08:00", "yesterday", "-5", "23/12/2026"} {
		if got, ok := timestamp(s).time(); ok {
			t.Errorf("%s is %v", s, got)
		}
	}
	now := time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)
	for month, year := range map[time.Month]int{time.January: 2026, time.December: 2025} {
		if got := withYear(time.Date(0, month, 3, 8, 0, 0, 0, time.UTC), now); got.Year() != year || got.Month() != month {
			t.Errorf("a time in %s without a year is %v", month, got)
		}
	}
}

func TestMappingAppliesTimeLayoutAndZone(t *testing.T) {
	m := readMapping(t, "format: x\ntitle: t\nobserved_at: {from: at, layout: 01/02/2006 15:04, zone: Europe/Berlin}\n")
	for in, want := range map[string]string{
		"12/23/2026 08:00": "2026-12-23T07:00:00Z", "2026-07-01 08:00:00": "2026-07-01T06:00:00Z",
		"2026-07-01T08:00:00Z": "2026-07-01T08:00:00Z",
	} {
		n, _, err := Map([]byte(`{"t":"x","at":"`+in+`"}`), Options{Mappings: []*Mapping{m}, Format: "x"})
		if err != nil || n.ObservedAt.Format(time.RFC3339) != want {
			t.Errorf("%s: %+v, %v", in, n, err)
		}
	}
}
