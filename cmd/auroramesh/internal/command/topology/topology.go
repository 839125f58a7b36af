// Package topology implements "auroramesh topology": show the sites and links of the mesh.
package topology

import (
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/mesh/findings"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the flags of "auroramesh topology".
type Command struct {
	siteclient.Flags
	output.JSONFlag
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `The output begins with what has failed and the next step. The tree shows each site below
the hub to which it connects, with the round trip from this site.

LAST is the round trip of the newest echo. MEDIAN and LOSS are those of the last two
minutes, so they lag behind a change of the link. Both start again after an outage; the
chart of the link in the console shows its losses.

Two sites whose alerts the primary forwards send an echo once per heartbeat interval
instead of every second.

Examples:
  auroramesh topology
  auroramesh topology --json | jq '.links[] | {id, status}'`
}

// Run shows the sites and links as the selected site sees them.
func (c *Command) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	topology, err := client.Topology(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, topology)
	}
	list, err := client.Problems(ctx)
	if err != nil {
		list.Items = append(list.Items, problems.OfFailedCheck("problems", err))
	}
	fmt.Fprintf(env.Out, "The mesh as %s sees it at %s\n\n", output.Plain(string(topology.SiteID)),
		output.Stamp(&topology.GeneratedAt))
	writeOverview(output.Remarks(env.Out), topology, list.Items...)
	if err := output.WriteSites(env.Out, topology.Sites); err != nil {
		return err
	}
	fmt.Fprintln(env.Out)
	t := output.NewTable(env.Out, "LINK", "STATUS", "CAUSE", "LAST", "MEDIAN", "LOSS", "HEARTBEAT AGE", "PEER SEES")
	for _, l := range topology.Links {
		age := "never"
		if l.HeartbeatAgeSeconds != nil {
			age = output.Decimal(*l.HeartbeatAgeSeconds, 1) + " s"
		}
		last, median, loss := formatLatency(l, topology.GeneratedAt)
		t.Row(output.Plain(l.ID), output.Plain(string(l.Status)), output.OrDash(string(l.Cause)), last, median, loss,
			age, formatPeerView(l))
	}
	if err := t.Print(env.Out); err != nil {
		return err
	}
	printed := map[string]bool{} // all links of a site without a connection have the same error
	for _, l := range topology.Links {
		if e := l.ConnectionError; e != nil && !printed[e.Problem] && !findings.Mention(topology.Findings, e) {
			printed[e.Problem] = true
			fmt.Fprintf(output.Remarks(env.Out), "\nConnection error (%s): %s\n  %s\n", output.Plain(string(e.Reason)),
				output.Plain(e.Problem), output.Plain(e.Solution))
		}
	}
	return nil
}

// formatLatency returns the last round trip, the median round trip and the loss of a link. It returns "-" for values
// that are out of date, because the link is down or was not probed recently, or because the clock was set back.
func formatLatency(link federation.Link, now time.Time) (last, median, loss string) {
	l := link.Latency
	if l == nil || now.Sub(l.MeasuredAt).Abs() > federation.FreshFor(time.Duration(l.EverySeconds)*time.Second) ||
		link.Status == federation.Down && l.LastMs == nil {
		return "-", "-", "-"
	}
	return formatRoundTrip(l.LastMs), formatRoundTrip(l.MedianMs), output.Decimal(100*l.Loss, 0) + " %"
}

// formatRoundTrip formats a round trip. nil means that there was no response.
func formatRoundTrip(ms *float64) string {
	if ms == nil {
		return "-"
	}
	return output.Decimal(*ms, 1) + " ms"
}

// formatPeerView returns the status of a link as the peer sees it, and the age of this information, which arrives with
// heartbeats.
func formatPeerView(l federation.Link) string {
	v := l.PeerView
	if v == nil {
		return "-"
	}
	view := string(v.Status)
	if v.Cause != "" {
		view += " (" + string(v.Cause) + ")"
	}
	if l.HeartbeatAgeSeconds != nil {
		view += " " + output.Decimal(*l.HeartbeatAgeSeconds, 0) + "s ago"
	}
	return output.Plain(view)
}
