// Package linecontrol connects a command to the control that interrupts the lines of the demo or of a proxy.
package linecontrol

import (
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/demofile"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Flags select the [linkproxy.Control] of the proxies between sites. The commands call each proxied connection a
// line.
type Flags struct {
	Control string `env:"AURORAMESH_CONTROL,AURORA_CONTROL" placeholder:"URL" help:"Address of the line control (${env}, or its older name AURORA_CONTROL). Default: that of the running demo."`
}

// Client returns a client for the control in the flags or, without them, for that of the running demo.
func (c Flags) Client() (*linkproxy.Client, error) {
	base := c.Control
	if base == "" {
		d, err := demofile.Read()
		if err != nil {
			return nil, fault.New(fault.NotFound, "%v, or use --control", err)
		}
		base = d.Control
	}
	return linkproxy.NewClient(base)
}
