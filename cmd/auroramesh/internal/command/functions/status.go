package functions

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type statusCmd struct {
	siteclient.Flags
	output.JSONFlag
	Name string `arg:"" help:"Name of the function."`
}

func (*statusCmd) Help() string {
	return `The publisher shows each site to which it has released the function. Another site shows only itself. If a release waits
for an approval here, an administrator also sees its files and what has changed.

Example:
  auroramesh functions status triage`
}

// Run shows the state of a function per site.
func (c *statusCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	all, err := client.ReleaseStatus(ctx, c.Name)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, all)
	}
	if err := writeSites(env.Out, c.Name, all); err != nil {
		return err
	}
	waitsHere := func(s ask.SiteRelease) bool { return s.Site == all.Site && s.State == federation.ReleaseWaiting }
	if !slices.ContainsFunc(all.Sites, waitsHere) || output.IsRowsOnly(env.Out) {
		return nil
	}
	review, err := client.ReviewRelease(ctx, c.Name)
	if fault.Is(err, fault.Forbidden) {
		return nil
	}
	if err != nil {
		return err
	}
	return writeReview(env.Out, review)
}

// writeSites writes one row per site, and then the next steps.
func writeSites(w io.Writer, name string, all ask.ReleaseOverview) error {
	t := output.NewTable(w, "SITE", "STATE", "RELEASED", "RUNNING")
	var steps []string
	for _, s := range all.Sites {
		state := strings.ReplaceAll(string(s.State), "_", " ")
		if s.IsFailing {
			state += ", failing"
		}
		t.Row(output.Plain(string(s.Site)), output.Plain(state), output.Plain(cmp.Or(s.Released, "-")),
			output.Plain(cmp.Or(strings.Join(s.Running, ","), "-")))
		for _, step := range []string{s.Problem, nextStep(name, s)} {
			if step != "" {
				steps = append(steps, output.Plain(string(s.Site)+": "+step))
			}
		}
	}
	if err := t.Print(w); err != nil || len(steps) == 0 || output.IsRowsOnly(w) {
		return err
	}
	_, err := fmt.Fprintf(w, "\n%s\n", strings.Join(steps, "\n"))
	return err
}

// nextStep says what a site needs until it runs the released version without errors.
func nextStep(name string, s ask.SiteRelease) string {
	const command = "auroramesh functions "
	switch s.State {
	case federation.ReleaseNoConsent:
		return "it takes no releases of " + string(s.Publisher) + "; to choose this publisher in place of any other: " +
			command + "add " + name + " --on TRIGGER --from " + string(s.Publisher)
	case federation.ReleaseWaiting:
		return "until an approval, it runs " + cmp.Or(s.Accepted, "nothing") + "; approve it in its console, or with: " +
			command + "approve " + name + " " + s.Released
	case federation.ReleaseNoRunner:
		return "start its runner: systemctl enable --now " + federation.ReleaseUnit(name)
	case federation.ReleaseUnreachable:
		return "it follows when it can be reached again"
	case federation.ReleaseSending, federation.ReleaseIncomplete:
		return "it has not received everything yet; check again with: " + command + "status " + name
	case federation.ReleaseBlocked:
		return "it starts no release; auroramesh problems there has the next step"
	case federation.ReleaseNone:
		return "no release of " + string(s.Publisher) + " has arrived"
	case federation.ReleaseRunning, federation.ReleaseWithdrawn:
	}
	if s.IsFailing {
		return "its last call has failed, possibly with an earlier version; auroramesh functions there shows the error"
	}
	return ""
}

// writeReview writes the files of a release, and their differences from the accepted one.
func writeReview(w io.Writer, r ask.ReleaseReview) error {
	fmt.Fprintf(w, "\nReleased by %s at %s.\n\n", output.Plain(cmp.Or(r.Person, string(r.Function.From))),
		output.Stamp(&r.PublishedAt))
	t := output.NewTable(w, "FILE", "CHANGE", "BYTES", "SHA-256")
	var diffs strings.Builder
	for _, f := range r.Files {
		t.Row(output.Plain(f.Path), string(f.Change), fmt.Sprint(f.Size), f.SHA256)
		if f.LacksDiff() {
			fmt.Fprintf(&diffs, "\n%s is binary or too large to be compared here. The console has its download.\n",
				output.Plain(f.Path))
		} else if f.Diff != "" {
			diffs.WriteString("\n")
		}
		for line := range strings.Lines(f.Diff) {
			diffs.WriteString(output.Plain(strings.ReplaceAll(strings.TrimSuffix(line, "\n"), "\t", "    ")) + "\n")
		}
	}
	if err := t.Print(w); err != nil {
		return err
	}
	_, err := io.WriteString(w, diffs.String())
	return err
}

type approveCmd struct {
	siteclient.Flags
	output.JSONFlag
	Name   string `arg:"" help:"Name of the function."`
	Digest string `arg:"" name:"version" help:"Version or whole digest of the newest release."`
}

func (*approveCmd) Help() string {
	return `Review the release first: "functions status" shows its version, its files and what has changed.

Example:
  auroramesh functions approve triage 3f2a9c1d07be`
}

// Run approves a release.
func (c *approveCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	approved, err := client.ApproveRelease(ctx, ask.ReleaseApproval{Name: c.Name, Digest: c.Digest})
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, approved)
	}
	return env.Println("Approved version " + output.Plain(approved.Accepted) + " of " + c.Name +
		". Its runners switch to it within seconds.")
}
