package functions

import (
	"context"
	"errors"
	"fmt"
	"os/exec"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type logsCmd struct {
	Follow bool   `short:"f" help:"Keep printing new lines."`
	Lines  uint   `default:"100" placeholder:"N" help:"Number of lines (default ${default})."`
	Name   string `arg:"" help:"Name of the function."`
}

func (*logsCmd) Help() string {
	return `Prints the journal of the unit auroramesh-release@NAME, with the standard error of the program. A log can contain
alerts, so it stays on the machine of the runner. Run the command there, with sudo.

Example:
  sudo auroramesh functions logs triage --follow`
}

// Run prints the journal of a runner.
func (c *logsCmd) Run(ctx context.Context, env *program.Env) error {
	if err := federation.CheckFunctionName(c.Name); err != nil {
		return err
	}
	args := []string{"--no-pager", "--unit", federation.ReleaseUnit(c.Name), "--lines", fmt.Sprint(c.Lines)}
	if c.Follow {
		args = append(args, "--follow")
	}
	cmd := exec.CommandContext(ctx, "journalctl", args...) //nolint:gosec // the name is checked
	cmd.Stdout, cmd.Stderr = env.Out, env.Err
	switch err := cmd.Run(); {
	case errors.Is(err, exec.ErrNotFound):
		return fault.New(fault.NotFound, "this machine has no journalctl: the log is the standard error of `functions run`")
	case err != nil && ctx.Err() == nil:
		return fmt.Errorf("journalctl: %w", err)
	}
	return nil
}
