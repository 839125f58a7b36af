package meshmap

import (
	"strconv"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// CauseText returns a cause in words. An unknown cause is returned as it is.
func CauseText(c federation.Cause) string {
	switch c {
	case federation.PeerLeaving:
		return "stopped by its operator"
	case federation.AuthRefused:
		return "rejected by the peer"
	case federation.TransportDisconnected:
		return "no connection"
	case federation.EchoLost:
		return "echoes lost"
	case federation.HeartbeatLate:
		return "heartbeat late"
	case federation.DeliveryStalled:
		return "deliveries stalled"
	case federation.ClockSkew:
		return "clock difference"
	}
	return string(c)
}

// Milliseconds formats a latency, for example "9.4 ms", "41 ms" or "1.5 s". If ms is nil, it returns a dash.
func Milliseconds(ms *float64) string {
	if ms == nil {
		return "–"
	}
	switch v := *ms; {
	case v < 10:
		return strconv.FormatFloat(v, 'f', 1, 64) + " ms"
	case v < 1000:
		return strconv.FormatFloat(v, 'f', 0, 64) + " ms"
	default:
		return strconv.FormatFloat(v/1000, 'f', 1, 64) + " s"
	}
}

// Percent formats a share from 0 to 1. It never rounds to 0 % or 100 %.
func Percent(share float64) string {
	switch p := share * 100; {
	case share > 0 && p < 0.1:
		return "< 0.1 %"
	case share < 1 && p > 99.9:
		return "> 99.9 %"
	case p < 10 && p > 0 || p > 99 && p < 100:
		return strconv.FormatFloat(p, 'f', 1, 64) + " %"
	default:
		return strconv.FormatFloat(p, 'f', 0, 64) + " %"
	}
}

// Duration formats a duration with one unit, for example "24 s", "18 min", "5 h" or "3 days".
func Duration(d time.Duration) string {
	switch {
	case d < time.Minute:
		return strconv.Itoa(int(d.Seconds())) + " s"
	case d < time.Hour:
		return strconv.Itoa(int(d.Minutes())) + " min"
	case d < 48*time.Hour:
		return strconv.Itoa(int(d.Hours())) + " h"
	}
	return strconv.Itoa(int(d.Hours())/24) + " days"
}
