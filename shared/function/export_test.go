package function

import "time"

// SetFirstRetry sets the pause of a [ConsumeEach] trigger after the first failure of a source.
func SetFirstRetry[M any](t Trigger, d time.Duration) { t.(*consumeTrigger[M]).firstRetry = d }
