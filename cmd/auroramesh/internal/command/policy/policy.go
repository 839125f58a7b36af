// Package policy implements "auroramesh policy": try and publish the rules for all sites, show their status and fetch
// their files.
package policy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/sharing/policyfile"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh policy".
type Command struct {
	Status  statusCmd  `cmd:"" default:"withargs" help:"Show which policy each site applies (the default)."`
	Try     tryCmd     `cmd:"" help:"Show what a policy would do with the last alerts of each site."`
	Publish publishCmd `cmd:"" help:"Publish a policy for all sites, after showing its effect."`
	Fetch   fetchCmd   `cmd:"" help:"Write the sensor files of the policy in force to a directory."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `A policy is a directory with the file policy.yaml. One site publishes it for all sites:
see docs/setup/sharing.md.

` + policyExamples
}

const policyExamples = `Examples:
  auroramesh policy try baseline
  auroramesh policy publish baseline
  auroramesh policy fetch /etc/suricata/mesh`

// policyFlags belong to commands that read a policy from a directory.
type policyFlags struct {
	siteclient.Flags
	output.JSONFlag
	Dir string `arg:"" name:"dir" help:"Directory with policy.yaml and the files that it names."`
}

// try uploads the policy in the directory and tries it at all sites.
func (f *policyFlags) try(ctx context.Context, env *program.Env) (*apiclient.Client, ask.TriedPolicy, error) {
	rules, err := readPolicy(f.Dir)
	if err != nil {
		return nil, ask.TriedPolicy{}, err
	}
	client, err := f.Client(env)
	if err != nil {
		return nil, ask.TriedPolicy{}, err
	}
	var files []federation.PolicyFile
	for _, path := range rules.Paths() {
		file, err := siteclient.Upload(ctx, client, filepath.Join(f.Dir, filepath.FromSlash(path)), env.Err)
		if err != nil {
			return nil, ask.TriedPolicy{}, err
		}
		files = append(files, federation.PolicyFile{Path: path, SHA256: file.SHA256, Size: file.Size})
	}
	tried, err := client.TryPolicy(ctx, files)
	if !f.JSON {
		output.WriteWarnings(env.Err, tried.Warnings...)
	}
	return client, tried, err
}

// readPolicy returns the rules in a directory. It returns an error if a file that they name is missing.
func readPolicy(dir string) (federation.Policy, error) {
	var wrong fault.Fields
	data, err := os.ReadFile(filepath.Join(dir, federation.PolicyRulesFile))
	if err != nil {
		wrong.Add("dir", dir, "a directory with a readable file "+federation.PolicyRulesFile+": "+err.Error())
		return federation.Policy{}, wrong.Err("the policy cannot be read")
	}
	rules, err := policyfile.ReadNewRules(data, time.Now())
	if err != nil {
		return federation.Policy{}, err
	}
	for _, path := range rules.Paths() {
		if info, err := fs.Stat(os.DirFS(dir), path); err != nil || !info.Mode().IsRegular() {
			wrong.Add("file", path, "a file that exists in "+dir)
		}
	}
	return rules, wrong.Err("the policy is incomplete")
}

type tryCmd struct{ policyFlags }

func (*tryCmd) Help() string {
	return `Each site applies the policy to the last 10,000 alerts that it has raised, and returns only numbers. Nothing changes.

NOT ALLOWED counts the alerts that the policy would share, but not the settings of the site.

A peer counts only the alerts that a search by the publisher would count, and tries mute and severity rules only on
alerts that it shares with the publisher. It records the trial in its audit log.

Example:
  auroramesh policy try baseline`
}

// Run shows the effect of a policy.
func (c *tryCmd) Run(ctx context.Context, env *program.Env) error {
	_, tried, err := c.try(ctx, env)
	if err != nil {
		return err
	}
	return output.Write(env.Out, c.JSON, tried, triedTable)
}

type publishCmd struct {
	policyFlags
	prompt.YesFlag
}

func (*publishCmd) Help() string {
	return `Shows the same as "policy try", and asks before it publishes the policy. All sites that have the setting
FEDERATION_POLICY_PUBLISHER with the ID of this site then apply it.

Examples:
  auroramesh policy publish baseline
  auroramesh policy publish baseline --yes`
}

// Run publishes a policy.
func (c *publishCmd) Run(ctx context.Context, env *program.Env) error {
	client, tried, err := c.try(ctx, env)
	if err != nil {
		return err
	}
	if !c.JSON {
		if err := triedTable(env.Out, tried); err != nil {
			return err
		}
	}
	if err := c.Confirm(ctx, env,
		fmt.Sprintf("Publish %s as policy %d?", output.Plain(tried.Rules.Name), tried.Number)); err != nil {
		return err
	}
	published, err := client.PublishPolicy(ctx, tried.Files)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, published)
	}
	number := tried.Number
	if published.Policy != nil {
		number = published.Policy.Number
	}
	return env.Printf(
		"Published policy %d. To see which sites apply it, run: auroramesh policy status\n", number)
}

// triedTable writes one row per site, and the changes from the policy in force.
func triedTable(w io.Writer, tried ask.TriedPolicy) error {
	t := output.NewTable(w, "SITE", "ALERTS", "SHARED TODAY", "WITH POLICY", "NOT ALLOWED", "MUTED", "OTHER SEVERITY")
	for _, s := range tried.Sites {
		if reason := s.Reason(siteText, timeText); reason != "" {
			t.Row(output.Plain(string(s.Site)), reason)
			continue
		}
		row := []string{output.Plain(string(s.Site))}
		for _, n := range []int{s.Alerts, s.SharedToday, s.WithPolicy, s.NotAllowed, s.Muted, s.OtherSeverity} {
			row = append(row, strconv.Itoa(n))
		}
		t.Row(row...)
	}
	if err := t.Print(w); err != nil {
		return err
	}
	return writeChanges(w, tried.Replaces, tried.Changes)
}

func siteText(s federation.SiteID) string { return output.Plain(string(s)) }

func timeText(t time.Time) string { return output.Stamp(&t) }

// writeChanges writes the differences from the policy with the given number, or all rules if the number is 0.
func writeChanges(w io.Writer, replaces int64, changes []federation.PolicyChange) error {
	title := "Rules:"
	switch {
	case replaces > 0 && len(changes) == 0:
		title = fmt.Sprintf("No changes from policy %d.", replaces)
	case replaces > 0:
		title = fmt.Sprintf("Changes from policy %d:", replaces)
	case len(changes) == 0:
		title = "The policy has no rules."
	}
	if _, err := fmt.Fprintln(w, "\n"+title); err != nil {
		return err
	}
	for _, c := range changes {
		sign := "+"
		if c.Removed {
			sign = "-"
		}
		if _, err := fmt.Fprintf(w, "%s %s: %s\n", sign, output.Plain(c.Part), output.Plain(c.Text)); err != nil {
			return err
		}
	}
	return nil
}

type statusCmd struct {
	siteclient.Flags
	output.JSONFlag
}

func (*statusCmd) Help() string {
	return `If a site cannot apply the newest policy, run this command at that site to see the reason.

` + policyExamples
}

// Run shows which policy each site applies.
func (c *statusCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	all, err := client.Policy(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, all)
	}
	output.WriteWarnings(env.Err, all.Warnings...)
	return policyTable(env.Out, all)
}

// policyTable writes the policy in force, one row per site, and the changes from the policy before.
func policyTable(w io.Writer, all ask.PolicyOverview) error {
	text := fmt.Sprintf("%s applies no policy, because FEDERATION_POLICY_PUBLISHER is not set.",
		output.Plain(string(all.SiteID)))
	switch p := all.Policy; {
	case p != nil:
		text = fmt.Sprintf("%s applies policy %d, %s, published by %s at %s on %s.", output.Plain(string(all.SiteID)),
			p.Number, output.Plain(p.Rules.Name),
			output.Person(p.Person, p.Verified), output.Plain(string(all.Publisher)), output.Stamp(&p.PublishedAt))
	case all.Publisher == all.SiteID:
		text = fmt.Sprintf("%s has not published a policy yet. To do so, run: auroramesh policy publish DIR",
			output.Plain(string(all.SiteID)))
	case all.Publisher != "":
		text = fmt.Sprintf("%s has received no policy of %s yet.", output.Plain(string(all.SiteID)),
			output.Plain(string(all.Publisher)))
	}
	if all.Problem != "" {
		text += "\nProblem: " + output.Plain(all.Problem)
	}
	if _, err := fmt.Fprintf(w, "%s\n\n", text); err != nil {
		return err
	}
	t := output.NewTable(w, "SITE", "POLICY", "SHA-256", "NOTE")
	for _, s := range all.Sites {
		number, sum := "-", "-"
		if s.Number > 0 {
			number, sum = strconv.FormatInt(s.Number, 10), output.Plain(s.SHA256)
		}
		t.Row(output.Plain(string(s.Site)), number, sum, policyNote(s, all.Publisher))
	}
	if err := t.Print(w); err != nil || all.Policy == nil {
		return err
	}
	return writeChanges(w, all.Policy.Replaces, all.Policy.Changes)
}

// policyNote returns how a site differs from the sites that apply the policy of the publisher.
func policyNote(s federation.SitePolicy, publisher federation.SiteID) string {
	var notes []string
	switch {
	case s.Unsupported:
		notes = append(notes, "version too old")
	case s.Publisher == "":
		notes = append(notes, "applies no policy")
	case s.Publisher != publisher:
		notes = append(notes, "publisher: "+output.Plain(string(s.Publisher)))
	}
	if s.Pending {
		notes = append(notes, "cannot apply the newest policy")
	}
	if s.Stricter {
		notes = append(notes, "stricter own settings")
	}
	if s.UnreachableSince != nil {
		notes = append(notes, "unreachable since "+output.Stamp(s.UnreachableSince))
	}
	return strings.Join(notes, ", ")
}

type fetchCmd struct {
	siteclient.Flags
	output.JSONFlag
	Dir string `arg:"" name:"dir" help:"Directory for the files. It is created if it is missing."`
}

func (*fetchCmd) Help() string {
	return `Run it on a timer on the host of a sensor, and then let the sensor read its rules again. Each file is replaced as a whole, and
only if it has changed. No other file is changed or deleted.

Example:
  auroramesh policy fetch /etc/suricata/mesh`
}

// fetchedFiles says which files a command has written.
type fetchedFiles struct {
	Number    int64    `json:"number"` // of the policy
	Written   []string `json:"written"`
	Unchanged []string `json:"unchanged"`
}

// Run writes the sensor files of the policy in force.
func (c *fetchCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	all, err := client.Policy(ctx)
	if err != nil {
		return err
	}
	if all.Policy == nil {
		return fault.New(fault.NotFound, "no policy is in force at %s", all.SiteID)
	}
	if err := os.MkdirAll(c.Dir, 0o755); err != nil { //nolint:gosec // the sensor may run as another user
		return err
	}
	dir, err := os.OpenRoot(c.Dir) // files cannot be written outside of it, even if it contains links
	if err != nil {
		return err
	}
	fetched, err := fetchFiles(ctx, client, dir, *all.Policy)
	if err := errors.Join(err, dir.Close()); err != nil {
		return err
	}
	return c.Reportf(env.Out, fetched, "Policy %d. Files written: %d, unchanged: %d.\n", fetched.Number,
		len(fetched.Written), len(fetched.Unchanged))
}
