package sensor

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const scanOfASA = "%ASA-4-733101: Host 203.0.113.9 is attacking"

func TestHeaderGivesSameTimeAndHostInEachFormat(t *testing.T) {
	t.Parallel()
	chicago := time.FixedZone("", -6*3600)
	for _, c := range []struct {
		header string
		zone   *time.Location
		want   string
		warns  bool
	}{
		{"<164>Dec 30 2026 04:00:00 CST fw1 : ", chicago, "10:00:00 [fw1]", false},
		{"<164>Dec 30 2026 04:00:00 CST fw1 : ", nil, "04:00:00 [fw1]", true},
		{"<164>:2026-12-30T10:00:00Z: ", nil, "10:00:00 []", false},
		{"<164>Dec 30 11:00:00 CET fw1 ", chicago, "10:00:00 [fw1]", false},
		{"<164>Dec 30 10:00:00 FGT ", nil, "10:00:00 [FGT]", false},
	} {
		for _, event := range []string{scanOfASA, "CEF:0|V|P|1|1|x|5|src=203.0.113.9", "LEEF:1.0|V|P|1|x|src=203.0.113.9"} {
			line, o := c.header+event, Options{Zone: c.zone}
			got, warning := essence(line, o), Convert([]byte(line), o).Warning
			if got != "medium "+c.want+" [203.0.113.9]" || strings.Contains(warning, "CST") != c.warns {
				t.Errorf("%s: got %s with the warning %q, want %s", line, got, warning, c.want)
			}
		}
	}
}

func TestOffsetOfHeaderAppliesOnlyToSameLocalTime(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		sent string
		zone *time.Location
		want string
	}{
		{"05:00:04-05:00", nil, "10:00:00"}, {"11:00:04+01:00", nil, "05:00:00"},
		{"05:00:04+01:00", time.FixedZone("", -5*3600), "10:00:00"}, // a relay has added its own offset
	} {
		line := "<14>1 2026-12-30T" + c.sent + " pa1 - - - - 1,2,3,THREAT,virus,,2026/12/30 05:00:00"
		if got := essence(line, Options{Zone: c.zone}); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %s, want %s", line, got, c.want)
		}
	}
}

func TestTimeWithoutYearCanBeInNextYear(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		now := time.Date(2026, 12, 31, 15, 0, 5, 0, time.UTC)
		<-time.After(time.Until(now)) // the clock is simulated
		r := Convert([]byte("<164>Jan  1 00:00:05 asa1 : "+scanOfASA), Options{Zone: time.FixedZone("", 9*3600)})
		if r.Former == nil || !r.Alert.ObservedAt.Equal(now) || !r.Former.ObservedAt.Equal(now.AddDate(-1, 0, 0)) {
			t.Errorf("got %+v, formerly %+v", r.Alert, r.Former)
		}
	})
}
