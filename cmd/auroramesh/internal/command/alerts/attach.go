package alerts

import (
	"context"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type attachCmd struct {
	changeFlags
	output.JSONFlag
	ID           string `arg:"" name:"id" idof:"alert" help:"ID of the alert, or its end."`
	File         string `arg:"" help:"File to attach, at most 64 MiB."`
	Text         string `placeholder:"TEXT" help:"What the file contains, or why it matters."`
	ThisSiteOnly bool   `help:"Keep the file at this site."`
}

func (*attachCmd) Help() string {
	return `The reachable sites that have the alert can download the file: see "auroramesh files get".
Only "auroramesh erase" removes it.

Example:
  auroramesh alerts attach 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f beacon.pcap --text "the traffic of ws-1"`
}

// Run uploads a file and attaches it to an alert.
func (c *attachCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	if _, err := client.Timeline(ctx, c.ID); err != nil { // before a long upload
		return err
	}
	file, err := siteclient.Upload(ctx, client, c.File, env.Err)
	if err != nil {
		return err
	}
	file.Text = c.Text
	return c.write(ctx, env, c.ID,
		ask.TimelineInput{Kind: federation.EntryEvidence, File: &file, ThisSiteOnly: c.ThisSiteOnly}, c.JSON)
}
