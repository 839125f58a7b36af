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
