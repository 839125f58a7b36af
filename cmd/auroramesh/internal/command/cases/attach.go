package cases

import (
	"context"
	"fmt"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type attachCmd struct {
	caseFlags
	File string `arg:"" help:"File to attach, at most 64 MiB."`
	Text string `placeholder:"TEXT" help:"What the file contains, or why it matters."`
}

func (*attachCmd) Help() string {
	return `All sites that participate in the case can download the file: see "auroramesh files get".
Only "auroramesh erase" removes it.

Example:
  auroramesh cases attach 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f beacon.pcap --text "the traffic of ws-1"`
}

// Run uploads a file and attaches it to a case.
func (c *attachCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	if _, err := client.Case(ctx, c.ID); err != nil { // before a long upload
		return err
	}
	file, err := siteclient.Upload(ctx, client, c.File, env.Err)
	if err != nil {
		return err
	}
	file.Text = c.Text
	return c.change(ctx, env, ask.CaseInput{Kind: federation.EntryEvidence, File: &file},
		func(changed federation.Case) string {
			return fmt.Sprintf("Attached %s to the case %q. Sites that can download it: %s.", file.Name, changed.Title,
				readers(changed))
		})
}
