package setup

import (
	"context"
	"fmt"
	"io"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/archive"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// joinMachines makes this machine a further one of the site in a file.
func (c JoinCommand) joinMachines(ctx context.Context, env *program.Env) error {
	if c.LeaveMesh || c.Proxy != "" || c.PolicyPublisher != "" {
		return fault.New(fault.Invalid, "--leave-mesh, --proxy and --policy-publisher need a token: a further machine "+
			"gets the settings of its site")
	}
	b, err := archive.Read(ctx, c.Token, output.NewProgress(io.Discard, ""))
	if fault.Is(err, fault.NotFound) || fault.Is(err, fault.Malformed) {
		return fault.New(fault.Of(err).Code, "%s is missing or damaged: copy the file that `auroramesh machines set` has "+
			"written for this machine", c.Token)
	} else if err != nil {
		return err
	}
	dir, err := sitedir.Find()
	if err != nil {
		return err
	}
	was, err := dir.Read()
	if err != nil {
		return err
	}
	l := enrol.Layout{
		ClientListen: c.Listen, HTTPListen: c.HTTPListen, LeafnodeListen: c.LeafnodeListen, Database: c.DatabaseURL,
	}
	if err := b.Install(ctx, dir, l); err != nil {
		return err
	}
	fmt.Fprintf(env.Out, "%s is a machine of %s. Its directory is %s.\nDelete %s, which contains the keys of the site.\n",
		b.Machine, b.Site, dir, c.Token)
	printStartHere(env, dir, was)
	return nil
}
