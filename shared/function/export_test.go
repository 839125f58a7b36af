package function

import "time"

// SetFirstRetry sets the pause of a [ConsumeEach] trigger after the first failure of a source.
func SetFirstRetry[M any](t Trigger, d time.Duration) { t.(*consumeTrigger[M]).firstRetry = d }

// WithoutEarlyRescans makes a [ConsumeEach] wait for its whole interval from the start.
func WithoutEarlyRescans[M any](t Trigger) Trigger {
	c := t.(*consumeTrigger[M])
	c.firstRescan = c.rescan
	return t
}
