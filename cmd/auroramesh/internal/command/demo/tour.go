package demo

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/alecthomas/kong"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/demo/tour"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// tourPause is the time for looking at one step of the tour.
const tourPause = 7 * time.Second

// checkTourFlags returns an error for each flag on the command line that conflicts with --tour.
func (c Command) checkTourFlags(parsed *kong.Context) error {
	var wrong fault.Fields
	for _, p := range parsed.Path {
		switch {
		case p.Flag == nil:
		case p.Flag.Name == "sites" && c.Sites != len(tour.Names()):
			wrong.Add("--sites", strconv.Itoa(c.Sites), "this flag only without --tour, which starts five sites")
		case p.Flag.Name == "standby" && !c.Standby:
			wrong.Add("--standby", "false", "this flag only without --tour, which needs a standby")
		case p.Flag.Name == "data-dir":
			wrong.Add("--data-dir", c.DataDir, "this flag only without --tour, which needs sites without alerts")
		}
	}
	return wrong.Err("the demo cannot start")
}

// playTour prints the steps of the tour. A failed step ends the tour but not the demo, because the user may have caused
// the failure, for example by closing a sharing gate.
func playTour(ctx context.Context, env *program.Env, d *demo.Demo) {
	fmt.Fprint(env.Out, "\nThe tour simulates an attack and takes about a minute. Open its links in a browser.\n\n")
	err := tour.Run(ctx, d.Lines, func(s tour.Step) error {
		_, err := fmt.Fprintf(env.Out, "%d/%d  %s  %s\n", s.Number, s.Total, s.Text, s.URL)
		if err != nil || s.Number == s.Total {
			return err
		}
		return backoff.Sleep(ctx, tourPause)
	})
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		fmt.Fprintf(env.Err, "\nThe tour cannot continue: %v\n", err)
	}
	fmt.Fprintln(env.Out, "\nThe tour has ended, and the sites keep running. Ctrl-C stops the demo.")
}
