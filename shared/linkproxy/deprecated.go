package linkproxy

// Word is the former name of [LineMode].
//
// Deprecated: use [LineMode].
type Word = LineMode

// The former names of the modes of a line.
const (
	// Deprecated: use [LinePass].
	WordPass = LinePass
	// Deprecated: use [LineCut].
	WordCut = LineCut
	// Deprecated: use [LineBlackHole].
	WordBlackHole = LineBlackHole
	// Deprecated: use [LineDelay].
	WordDelay = LineDelay
)

// Order is the former name of [Setting].
//
// Deprecated: use [Setting].
type Order = Setting

// Serving is the former name of [Server].
//
// Deprecated: use [Server].
type Serving = Server

// Name is the former name of [Control.SetSites].
//
// Deprecated: use [Control.SetSites].
func (c *Control) Name(sites []End) { c.SetSites(sites) }

// Narrow is the former name of [Control.LimitRate].
//
// Deprecated: use [Control.LimitRate].
func (c *Control) Narrow(link string, bytesPerSecond int) error {
	return c.LimitRate(link, bytesPerSecond)
}

// Narrow is the former name of [Proxy.LimitRate].
//
// Deprecated: use [Proxy.LimitRate].
func (p *Proxy) Narrow(bytesPerSecond int) { p.LimitRate(bytesPerSecond) }

// Passed is the former name of [Proxy.Forwarded].
//
// Deprecated: use [Proxy.Forwarded].
func (p *Proxy) Passed() int64 { return p.Forwarded() }
