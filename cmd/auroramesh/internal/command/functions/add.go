package functions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/app/fncreds"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/kit/period"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type addCmd struct {
	siteclient.Flags `set:"timeout_help=Time limit for each call of the function, at most 10m"`
	output.JSONFlag
	Name        string                       `arg:"" help:"Name of the function: small letters, digits, - and _."`
	On          []federation.FunctionTrigger `placeholder:"TRIGGER" help:"Events that start it: alert, alert.changed, sighting, case, link or demand. Repeat it for several."`
	Every       string                       `placeholder:"TIME" help:"Start it on a schedule, such as 30s, 5m or 1d."`
	Query       string                       `placeholder:"QUERY" help:"Start it only for the alerts that match this query."`
	Confirm     bool                         `help:"Ask a person before each call on demand."`
	Allow       []federation.FunctionRight   `placeholder:"RIGHT" help:"Let it set severity, status and owner (triage), raise alerts (raise), or send its notes and alerts to other sites (share)."`
	MaxTLP      string                       `name:"max-tlp" default:"amber" predict:"tlp" placeholder:"LABEL" help:"Strictest label that it sees (default ${default})."`
	Parallel    int                          `default:"8" placeholder:"N" help:"Calls at the same time, to all replicas together, at most 64 (default ${default})."`
	Rate        string                       `placeholder:"N/m" help:"Calls per minute or second, such as 4/m or 10/s. Default: no limit."`
	Attempts    int                          `default:"5" placeholder:"N" help:"Failed calls after which an event becomes a dead letter, at most 20 (default ${default})."`
	From        federation.SiteID            `placeholder:"SITE" help:"Run the releases that this site publishes, after an approval here."`
	Auto        bool                         `help:"Run them without an approval. This trusts the publisher with all that the function sees."`
	Description string                       `placeholder:"TEXT" help:"What the function does, for the console."`
}

func (*addCmd) Help() string {
	return `An existing function gets the new definition, with the default for each omitted flag. It keeps its credentials and its
waiting events. Run the command on the machine of the site, where it also creates the credentials.

Examples:
  auroramesh functions add owner --on alert --query 'severity:>=medium'
  auroramesh functions add block --on demand --confirm --description 'Block the address'
  auroramesh functions add triage --on alert --allow triage --from frankfurt
  auroramesh functions add poll --every 5m --allow raise`
}

// definition returns the function that the flags describe.
func (c *addCmd) definition() (federation.OwnFunction, error) {
	f := federation.OwnFunction{
		Name: c.Name, Description: c.Description, On: c.On, Query: c.Query, Confirm: c.Confirm, Allow: c.Allow,
		MaxTLP: federation.ParseTLP(c.MaxTLP), TimeoutSeconds: int(c.Timeout / time.Second), Parallel: c.Parallel,
		Attempts: c.Attempts, From: c.From, Auto: c.Auto,
	}
	var wrong fault.Fields
	if c.Timeout < time.Second || c.Timeout > federation.MaxFunctionTimeout || c.Timeout%time.Second != 0 {
		wrong.Add("timeout", c.Timeout.String(), "whole seconds from 1s to 10m")
	}
	if c.Every != "" {
		every, ok := period.Parse(c.Every, 366*24*time.Hour)
		if !ok || every%time.Second != 0 {
			wrong.Add("every", c.Every, "whole seconds from 1s to 366d, such as 30s, 5m or 1d")
		}
		f.EverySeconds = int(every / time.Second)
	}
	if c.Rate != "" {
		number, unit, _ := strings.Cut(c.Rate, "/")
		n, err := strconv.ParseInt(number, 10, 24)
		f.PerMinute = int(n) * map[string]int{"": 1, "m": 1, "min": 1, "s": 60}[unit]
		if err != nil || f.PerMinute < 1 || f.PerMinute > 1_000_000 {
			wrong.Add("rate", c.Rate, "1/m to 1000000/m, such as 4/m or 10/s")
		}
	}
	if err := wrong.Err("the flags are not valid"); err != nil {
		return f, err
	}
	return f, cmp.Or(flagvalue.CheckNotZero("parallel", c.Parallel, federation.MaxFunctionParallel),
		flagvalue.CheckNotZero("attempts", c.Attempts, federation.MaxFunctionAttempts),
		ask.FunctionDefinition{OwnFunction: f}.Validate())
}

// Run saves the definition of a function and creates its credentials.
func (c *addCmd) Run(ctx context.Context, env *program.Env) error {
	f, err := c.definition()
	if err != nil {
		return err
	}
	flags := c.Flags
	flags.Timeout = 30 * time.Second // the flag is the time limit of the function
	client, err := flags.Client(env)
	if err != nil {
		return err
	}
	before, err := client.Function(ctx, f.Name)
	if err != nil && !fault.Is(err, fault.NotFound) {
		return err
	}
	if f, err = client.SaveFunction(ctx, f); err != nil {
		return err
	}
	if lost := lostFlags(before, f); len(lost) > 0 {
		output.WriteWarnings(env.Err, f.Name+" no longer has "+output.Plain(strings.Join(lost, " "))+
			". To keep a flag, repeat the command with it.")
	}
	output.WriteHints(env.Err, query.HintsOf(query.Stored(f.Query)))
	var creds fncreds.Created
	switch at := locate(ctx, c.Flags, client); {
	case at.dir != "":
		if creds, err = fncreds.Create(ctx, at.dir, f.Name); err != nil {
			return fmt.Errorf("%s is saved, but has no credentials; repeat the command after fixing this: %w", f.Name, err)
		}
	case at.unknown != nil:
		creds.Notices = []string{fmt.Sprintf("No credentials were created (%s).\nIf %s has none yet, repeat this command "+
			"on the machine of the site, as a user who may write its directory. Then pass the file to `functions run "+
			"--creds`.", withoutAdvice(at.unknown), f.Name)}
	}
	for _, notice := range creds.Notices {
		fmt.Fprintln(env.Err, notice)
	}
	if c.JSON {
		return output.WriteJSON(env.Out, struct {
			federation.OwnFunction
			CredentialsFile string `json:"credentials_file,omitempty"`
		}{f, creds.Credentials})
	}
	return c.printNextSteps(env.Out, f, creds.Credentials)
}

// lostFlags returns the flags that the earlier definition of a function needs, and the new one omits.
func lostFlags(before, after federation.OwnFunction) (lost []string) {
	if before.Name == "" {
		return nil
	}
	kept := flagsOf(after)
	for _, f := range flagsOf(before) {
		name, _, _ := strings.Cut(f, " ")
		isList := name == "--on" || name == "--allow"
		hasNewValue := !isList && slices.ContainsFunc(kept, func(k string) bool { return strings.HasPrefix(k, name+" ") })
		if !hasNewValue && !slices.Contains(kept, f) {
			lost = append(lost, f)
		}
	}
	return lost
}

// flagsOf returns the flags with their values for all parts of a definition that differ from the default.
func flagsOf(f federation.OwnFunction) (flags []string) {
	add := func(applies bool, format string, values ...any) {
		if applies {
			flags = append(flags, fmt.Sprintf(format, values...))
		}
	}
	for _, trigger := range f.On {
		add(true, "--on %s", trigger)
	}
	for _, right := range f.Allow {
		add(true, "--allow %s", right)
	}
	defaults := federation.OwnFunction{}.WithDefaults()
	add(f.EverySeconds > 0, "--every %s", f.Every())
	add(f.Query != "", "--query %q", f.Query)
	add(f.Confirm, "--confirm")
	add(f.MaxTLP != defaults.MaxTLP, "--max-tlp %s", f.MaxTLP)
	add(f.TimeoutSeconds != defaults.TimeoutSeconds, "--timeout %s", f.Timeout())
	add(f.Parallel != defaults.Parallel, "--parallel %d", f.Parallel)
	add(f.PerMinute > 0, "--rate %d/m", f.PerMinute)
	add(f.Attempts != defaults.Attempts, "--attempts %d", f.Attempts)
	add(f.From != "", "--from %s", f.From)
	add(f.Auto, "--auto")
	add(f.Description != "", "--description %q", f.Description)
	return flags
}

// withoutAdvice returns the text of an error without the advice to create a site, which does not apply here.
func withoutAdvice(err error) string {
	text, _, _ := strings.Cut(err.Error(), ": name its directory")
	return text
}

func (c *addCmd) printNextSteps(w io.Writer, f federation.OwnFunction, credentials string) error {
	var s output.Sheet
	s.Field("Saved", f.Name)
	s.Field("On", triggers(f))
	s.Field("Query", f.Query)
	s.Field("Sees", "labels up to "+string(f.MaxTLP))
	s.Field("Rights", strings.Join(textutil.Strings(f.Allow), ", "))
	s.Field("Credentials", credentials)
	if f.From != "" {
		approval := ", each after an approval here"
		if f.Auto {
			approval = ", without an approval: this trusts it with all that the function sees and may do"
		}
		s.Field("Releases", "from "+string(f.From)+approval)
		fmt.Fprintf(&s, "\nStart its runner, which waits for the first release:\n  sudo systemctl enable --now %s\n"+
			"Or, without the package:\n  %s\n", federation.ReleaseUnit(f.Name), commandLine(c.Flags, "run "+f.Name))
		return s.Print(w)
	}
	fmt.Fprintf(&s, "\nTry your program, and then run it:\n  %s -- COMMAND\n  %s -- COMMAND\n",
		commandLine(c.Flags, "try "+f.Name), commandLine(c.Flags, "run "+f.Name))
	return s.Print(w)
}

type removeCmd struct {
	siteclient.Flags
	prompt.YesFlag
	Name string `arg:"" help:"Name of the function."`
}

// Run removes a function and revokes its credentials.
func (c *removeCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	if err := federation.CheckFunctionName(c.Name); err != nil {
		return err
	}
	if err := c.Confirm(ctx, env, "Remove "+c.Name+" with its waiting events and its credentials?"); err != nil {
		return err
	}
	// The credentials can outlast the definition, if it was removed from another machine.
	missing := client.RemoveFunction(ctx, c.Name)
	if missing != nil && !fault.Is(missing, fault.NotFound) {
		return missing
	}
	done := "Removed " + c.Name
	switch at := locate(ctx, c.Flags, client); {
	case at.dir != "":
		_, noFile := os.Stat(fncreds.Paths(at.dir, c.Name).Credentials)
		if err := fncreds.Revoke(ctx, at.dir, c.Name); enrol.IsUnconfirmed(err) {
			return fmt.Errorf("%s is removed, but there is %w", c.Name, err)
		} else if err != nil {
			return fmt.Errorf("the credentials of %s are not revoked; repeat the command after fixing this: %w", c.Name, err)
		}
		if missing != nil && errors.Is(noFile, fs.ErrNotExist) {
			return fmt.Errorf("%w; no credentials with this name are valid", missing)
		}
		done += " and revoked its credentials"
	case missing != nil:
		return missing
	case at.unknown != nil:
		fmt.Fprintf(env.Err, "The credentials were not revoked (%s).\nRepeat this command on the machine of the site, "+
			"as a user who may write its directory.\n", withoutAdvice(at.unknown))
	}
	return env.Println(done + ". Its stored results stay.")
}
