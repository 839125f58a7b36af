// Package proxy implements "auroramesh proxy": forward a connection between two sites, so that tests can interrupt it.
package proxy

import (
	"context"
	"errors"
	"fmt"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
)

// Command contains the flags of "auroramesh proxy".
type Command struct {
	Listen  string `required:"" placeholder:"HOST:PORT" help:"Address to which the site connects instead of the primary."`
	Target  string `required:"" placeholder:"HOST:PORT" help:"Address of the primary for leafnodes."`
	Link    string `default:"line" placeholder:"ID" help:"Name of the line, for example the ID of its link (default ${default})."`
	Control string `default:"127.0.0.1:7423" placeholder:"HOST:PORT" help:"Address for auroramesh line and drill, on loopback only (default ${default})."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `Forwards the connection between a site and the primary, and can interrupt it. Set its
address as the leafnode remote of the site. Ctrl-C stops it. It adds no encryption and
no authentication. Its control accepts connections only from this machine.

Examples:
  auroramesh proxy --listen 127.0.0.1:7522 --target hub:7422 --link link-site-a-site-b
  auroramesh line cut link-site-a-site-b --control http://127.0.0.1:7423 --for 30s
  auroramesh drill --proxy http://127.0.0.1:7423 --api http://hub:8000 --api http://leaf:8002`
}

// Run forwards connections until ctx ends.
func (c *Command) Run(ctx context.Context, env *program.Env) error {
	p, err := linkproxy.Listen(c.Listen, c.Target)
	if err != nil {
		return err
	}
	lines := linkproxy.NewControl()
	lines.Add(c.Link, p)
	control, err := lines.Serve(c.Control)
	if err != nil {
		return errors.Join(err, lines.Close())
	}
	_, err = fmt.Fprintf(env.Out, "%s forwards from %s to %s; its control is at %s\n", output.Plain(c.Link), p.Addr(),
		output.Plain(c.Target), control.URL)
	if err == nil {
		<-ctx.Done()
	}
	return errors.Join(err, control.Close(), lines.Close())
}
