package functions

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// statusPause is the pause between two requests for the state of the sites.
const statusPause = 300 * time.Millisecond

// decisionFlags belong to the commands of a publisher.
type decisionFlags struct {
	siteclient.Flags
	output.JSONFlag
	To   []federation.SiteID `placeholder:"SITE" predict:"site" help:"Sites, separated by commas, or all. Default: the sites that have a release; for a rollback, the newest one."`
	Wait time.Duration       `default:"10s" placeholder:"TIME" help:"Longest wait for the sites to follow (default ${default}). They also follow later."`
	Name string              `arg:"" help:"Name of the function."`
}

func (f decisionFlags) target() ask.ReleaseTarget { return ask.ReleaseTarget{Name: f.Name, To: f.To} }

// report waits until the sites have followed a decision or cannot, and prints their state.
func (f decisionFlags) report(ctx context.Context, env *program.Env, client *apiclient.Client,
	decided ask.ReleaseOverview) error {
	if !f.JSON && f.Wait > 0 {
		fmt.Fprintln(env.Err, "Waiting for the sites …")
	}
	for end := time.Now().Add(f.Wait); slices.ContainsFunc(decided.Sites, isChanging) && time.Now().Before(end); {
		if err := backoff.Sleep(ctx, statusPause); err != nil {
			return err
		}
		now, err := client.ReleaseStatus(ctx, f.Name)
		if err != nil {
			return fmt.Errorf("the sites will follow, but their state is unknown: %w", err)
		}
		for i, d := range decided.Sites {
			isSame := func(s ask.SiteRelease) bool { return s.Site == d.Site && s.Publisher == d.Publisher }
			if at := slices.IndexFunc(now.Sites, isSame); at >= 0 {
				decided.Sites[i] = now.Sites[at]
			}
		}
	}
	if f.JSON {
		return output.WriteJSON(env.Out, decided)
	}
	return writeSites(env.Out, f.Name, decided)
}

// isChanging reports whether the state of a site may change within seconds, without a person.
func isChanging(s ask.SiteRelease) bool {
	switch s.State { //nolint:exhaustive // the other states last
	case federation.ReleaseSending, federation.ReleaseIncomplete, federation.ReleaseNoRunner:
		return true
	case federation.ReleaseRunning, federation.ReleaseWithdrawn, federation.ReleaseWaiting:
		return slices.ContainsFunc(s.Running, func(version string) bool { return version != s.Accepted })
	}
	return false
}

type releaseCmd struct {
	decisionFlags
	Keep   *bool  `negatable:"" help:"Keep the program running. It reads one line per event, and answers with one line. Default: as in the last release."`
	Folder string `arg:"" name:"dir" help:"Directory with the program run and its files."`
}

func (*releaseCmd) Help() string {
	return `A release is a directory with the program "run": at most 100 files and 64 MiB. Hidden files, *.env and __pycache__
are omitted. The digest of the files is the version. Only the sites in --to get the files, and only those that have
added the function with --from run them. Put no secret into the directory.

Examples:
  auroramesh functions release triage ./triage --to london
  auroramesh functions release triage ./triage --to all`
}

// Run uploads a directory and releases it.
func (c *releaseCmd) Run(ctx context.Context, env *program.Env) error {
	if err := c.target().Validate(); err != nil {
		return err
	}
	files, omitted, err := readFolder(c.Folder)
	if err != nil {
		return err
	}
	if len(omitted) > 0 {
		fmt.Fprintln(env.Err, "Omitted:", output.Plain(strings.Join(omitted, ", ")))
	}
	client, err := c.Client(env)
	if err != nil {
		return err
	}
	for i, f := range files {
		stored, err := siteclient.Upload(ctx, client, filepath.Join(c.Folder, filepath.FromSlash(f.Path)), env.Err)
		if err != nil {
			return err
		}
		files[i].SHA256, files[i].Size = stored.SHA256, stored.Size
	}
	decided, err := client.ReleaseFunction(ctx, ask.NewRelease{ReleaseTarget: c.target(), Files: files, Keep: c.Keep})
	if err != nil {
		return err
	}
	return c.report(ctx, env, client, decided)
}

type rollbackCmd struct{ decisionFlags }

func (*rollbackCmd) Help() string {
	return `Without --to, the command applies to the sites that have the version which was released last. Each returns to the release
that it had before, and skips those that it never approved. If only some sites have an earlier release, the others stop
the function. Repeat the command to go back further, at most 10 times. The results of the bad version stay.

Example:
  auroramesh functions rollback triage`
}

// Run returns sites to their previous release.
func (c *rollbackCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	decided, err := client.RollBackFunction(ctx, c.target())
	if err != nil {
		return err
	}
	var queries []string
	for _, s := range decided.Sites {
		queries = append(queries, "  auroramesh alerts --query 'status:all function:"+c.Name+"@"+s.Replaced+"'")
	}
	if err := c.report(ctx, env, client, decided); err != nil || c.JSON {
		return err
	}
	slices.Sort(queries)
	return env.Println("\nThe results of the replaced version stay. To list its alerts, run this at each site:\n" +
		strings.Join(slices.Compact(queries), "\n"))
}

type withdrawCmd struct{ decisionFlags }

func (*withdrawCmd) Help() string {
	return `The runners finish their calls and stop the program. The sites keep the definition, and its events wait for the next
release. To undo this, release the directory again with --to.

Example:
  auroramesh functions withdraw triage --to london`
}

// Run stops a function at sites.
func (c *withdrawCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	decided, err := client.WithdrawFunction(ctx, c.target())
	if err != nil {
		return err
	}
	return c.report(ctx, env, client, decided)
}
