package console

import (
	"testing"
	"time"
)

func TestOldMomentHasTimeOfDay(t *testing.T) {
	if got := formatMoment(time.Date(2015, 3, 9, 14, 5, 6, 0, time.UTC)); got != "9 Mar 2015 14:05:06" {
		t.Errorf("got %q", got)
	}
}

func TestProseKeepsTimestampOnOneLine(t *testing.T) {
	const want = `<bdi>&lt;b&gt; at <span class="keep">2027-01-01T05:41:44.986832-0500</span></bdi>`
	if got := proseHTML("<b> at 2027-01-01T05:41:44.986832-0500"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
