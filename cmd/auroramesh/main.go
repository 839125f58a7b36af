// Command auroramesh connects security operations centres into one mesh. The binary contains the functions of a site, a
// demo of several sites, and the commands for operators and analysts.
//
// This package only puts the commands together. Each one has a package with its name in internal/command.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	_ "time/tzdata" // the container image and Windows have no database of time zones

	"github.com/alecthomas/kong"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/alerts"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/apikey"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/audit"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/authority"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/backup"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/bench"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/cases"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/completion"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/config"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/console"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/contexts"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/deadletters"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/deliveries"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/demo"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/doctor"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/drill"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/erase"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/files"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/functions"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/gates"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/identity"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/indicators"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/ingest"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/line"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/links"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/machines"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/migrate"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/mutes"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/notify"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/peerkey"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/people"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/policy"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/probe"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/problems"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/proxy"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/report"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/run"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/search"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/serve"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/setup"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/sharing"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/simulate"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/sites"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/sources"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/command/topology"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteflags"
	"github.com/auroramesh/auroramesh/shared/fault"
)

func main() { os.Exit(execute(os.Args[1:], os.Stdin, os.Stdout, os.Stderr)) }

// cli contains all commands. Each command is a struct with its flags and a method Run.
type cli struct {
	Alerts      alerts.Command      `cmd:"" group:"daily" help:"List, follow, show and triage the alerts of a site."`
	Search      search.Command      `cmd:"" group:"daily" help:"Search the alerts of all sites for an address, a hash, a host or another value."`
	Cases       cases.Command       `cmd:"" group:"daily" help:"Work on cases together with other sites, and hand them over."`
	Files       files.Command       `cmd:"" group:"daily" help:"Download files that are attached to alerts and cases."`
	Indicators  indicators.Command  `cmd:"" group:"daily" help:"List, add and withdraw the values for which all sites watch."`
	Ingest      ingest.Command      `cmd:"" group:"daily" help:"Create alerts from the files of security sensors."`
	Sources     sources.Command     `cmd:"" group:"daily" help:"Show, check and test the sources of records."`
	Sharing     sharingCmd          `cmd:"" group:"daily" help:"Preview which peers get an alert, and resume sharing after a restore."`
	Mutes       mutes.Command       `cmd:"" group:"daily" help:"Hide known noise from the queue until a date."`
	Erase       erase.Command       `cmd:"" group:"daily" help:"Erase a note, a file, a raw log, an alert or an indicator at all sites."`
	Deliveries  deliveries.Command  `cmd:"" group:"daily" help:"Show which alerts each peer has stored, and the backlog."`
	Report      report.Command      `cmd:"" group:"daily" help:"Summarise the alerts and link failures of a shift."`
	Functions   functions.Command   `cmd:"" group:"daily" help:"List the functions of a site, and add and run your own."`
	DeadLetters deadletters.Command `cmd:"" group:"daily" name:"deadletters" help:"List, show, retry and drop messages that a site could not handle."`

	Serve    serve.Command         `cmd:"" group:"site" help:"Run a whole site in one process."`
	Init     setup.InitCommand     `cmd:"" group:"site" help:"Make this site the primary of a new mesh."`
	Invite   setup.InviteCommand   `cmd:"" group:"site" help:"Print the command with which another site joins the mesh."`
	Join     setup.JoinCommand     `cmd:"" group:"site" help:"Join a mesh with the token of an invitation."`
	Machines machines.Command      `cmd:"" group:"site" help:"Run this site on several machines, and show their state."`
	Console  console.Command       `cmd:"" group:"site" help:"Print a link that signs you in to the console."`
	People   people.Command        `cmd:"" group:"site" help:"Add the people who sign in to the console, and change their roles."`
	Backup   backup.Command        `cmd:"" group:"site" help:"Write the database, keys and settings of a site to one file."`
	Restore  backup.RestoreCommand `cmd:"" group:"site" help:"Restore a site from its backup."`
	Promote  setup.PromoteCommand  `cmd:"" group:"site" help:"Make this site the primary, after the loss of the primary."`

	Run       run.Command        `cmd:"" group:"setup" help:"Run the functions of a site."`
	Migrate   migrate.Command    `cmd:"" group:"setup" help:"Migrate the database of a site to this version."`
	Config    config.Command     `cmd:"" group:"setup" help:"Show the settings of a site."`
	Authority authority.Command  `cmd:"" group:"setup" help:"Enrol sites, and rotate and revoke their certificates."`
	Identity  identity.Command   `cmd:"" group:"setup" help:"Show or create the key with which a site signs its messages."`
	PeerKey   peerkey.Command    `cmd:"" group:"setup" help:"List, pin and unpin the public keys of the peers."`
	APIKey    apikey.Command     `cmd:"" name:"api-key" group:"setup" help:"Create, list and revoke the API keys of a site."`
	Gates     gates.Command      `cmd:"" group:"setup" help:"List, change and reset the sharing gates of the peers."`
	Policy    policy.Command     `cmd:"" group:"setup" help:"Try and publish rules for all sites, and show which site applies them."`
	Notify    notify.Command     `cmd:"" group:"setup" help:"Show, check and test the targets of notifications."`
	Context   contexts.Command   `cmd:"" group:"setup" help:"Save the addresses of sites, to use them by name."`
	Complete  completion.Command `cmd:"" name:"completion" group:"setup" help:"Print the script that completes commands in a shell."`

	Doctor   doctor.Command   `cmd:"" group:"diagnosis" help:"Examine a site and report problems with their solutions."`
	Problems problems.Command `cmd:"" group:"diagnosis" help:"List the problems of the mesh, and mark one as known."`
	Sites    sites.Command    `cmd:"" group:"diagnosis" help:"List the sites that a site knows, and delete removed ones."`
	Topology topology.Command `cmd:"" group:"diagnosis" help:"Show the mesh as a site sees it."`
	Links    links.Command    `cmd:"" group:"diagnosis" help:"List links, and show the status changes and the availability of one."`
	Audit    audit.Command    `cmd:"" group:"diagnosis" help:"Read and verify the audit log of a site."`
	Probe    probe.Command    `cmd:"" group:"diagnosis" help:"Check the health of a process, and report it by the exit code."`

	Demo     demo.Command     `cmd:"" group:"test" help:"Run a demo of several sites in one process."`
	Simulate simulate.Command `cmd:"" group:"test" help:"Raise the alerts of an attack at a site."`
	Line     line.Command     `cmd:"" group:"test" help:"Interrupt and heal a line of the demo or of auroramesh proxy."`
	Proxy    proxy.Command    `cmd:"" group:"test" help:"Run a proxy between two sites, to interrupt their connection in tests."`
	Drill    drill.Command    `cmd:"" group:"test" help:"Interrupt a link between sites, heal it, and check that no alert is lost."`
	Bench    bench.Command    `cmd:"" group:"test" help:"Measure the performance of the mesh in comparison with its limits."`

	Help    helpCmd          `cmd:"" group:"help" help:"Show the help of a command."`
	Version versionCmd       `cmd:"" group:"help" help:"Print the version."`
	V       kong.VersionFlag `name:"version" help:"Print the version and exit."`

	SiteDir   string `name:"site-dir" placeholder:"DIR" help:"Directory of the site (AURORAMESH_DIR). Default: /etc/auroramesh, or that of the user."`
	NoHeaders bool   `name:"no-headers" help:"Print tables without column names and totals, for scripts."`

	BenchPart bench.WorkerCommand `cmd:"" group:"help" hidden:"" help:"Run a worker process of a benchmark."`
}

// sharingCmd joins the commands of the package sharing with one of the package gates.
type sharingCmd struct {
	Preview sharing.PreviewCommand `cmd:"" help:"Show which peers would get an alert, and why, without storing it."`
	Resume  sharing.ResumeCommand  `cmd:"" help:"Let a site that holds its alerts share them again, after a restore."`
	Gate    gates.ReplaceCommand   `cmd:"" help:"Show or replace the whole gate of a peer. To change single fields, use gates set."`
}

// groups are the headings of the commands in the help.
var groups = kong.Groups{
	"daily": "Daily work:", "site": "Running a site:", "setup": "Site setup:", "diagnosis": "Diagnosis:",
	"test": "Demo and tests:", "help": "Help:",
}

// execute runs the program with arguments and returns the exit code.
func execute(args []string, in io.Reader, out, errs io.Writer) (code int) {
	if err := checkVersion(version); err != nil {
		fmt.Fprintf(errs, "auroramesh: %v\n", err)
		return 1
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	type exit int
	defer func() {
		if e := recover(); e != nil {
			c, ok := e.(exit)
			if !ok {
				panic(e)
			}
			code = int(c)
		}
	}()
	var c cli
	parser, err := kong.New(&c,
		kong.Name("auroramesh"),
		kong.Description("Connects the security operations centres of an organisation: "+
			"each site sees its peers and receives the alerts that they share."),
		kong.ConfigureHelp(helpOptions),
		kong.Help(printHelp), groups, kong.PostBuild(siteflags.AddFlag),
		kong.Writers(out, errs),
		kong.Vars{"version": version},
		kong.Exit(func(c int) { panic(exit(c)) }),
		kong.BindTo(ctx, (*context.Context)(nil)),
	)
	if err != nil {
		panic(err) // a mistake in the struct tags
	}
	env := &program.Env{In: in, Out: out, Err: errs, Version: version}
	if typed := os.Getenv(completion.LineVariable); typed != "" {
		completion.Print(ctx, env, parser.Model.Node, typed)
		return 0
	}
	if len(args) == 0 {
		execute([]string{"--help"}, in, errs, errs)
		return 2
	}
	command, err := parser.Parse(args)
	if err != nil {
		return printError(errs, fault.New(fault.Invalid, "%v", err), slices.Contains(args, "--json"))
	}
	if name, _, _ := strings.Cut(command.Command(), " "); name != "run" && name != "serve" { // they write a log
		program.WarnUnknownVariables(errs, os.Environ())
	}
	if c.SiteDir != "" {
		if err := os.Setenv(sitedir.Variable, c.SiteDir); err != nil {
			return printError(errs, err, false)
		}
	}
	if c.NoHeaders {
		env.Out = output.RowsOnly{Writer: out}
	}
	if err = siteclient.CompleteIDs(ctx, env, command.Selected()); err == nil {
		err = command.Run(env)
	}
	if err != nil {
		if errors.Is(err, context.Canceled) && ctx.Err() != nil {
			return 130
		}
		asJSON := slices.ContainsFunc(command.Flags(), func(f *kong.Flag) bool { return f.Name == "json" && f.Target.Bool() })
		return printError(errs, sitedir.Explain(err), asJSON)
	}
	return 0
}

// printError prints an error and returns the exit code.
func printError(w io.Writer, err error, asJSON bool) int {
	f := fault.Of(err)
	if !asJSON {
		fmt.Fprintf(w, "auroramesh: %v\n", err)
		return f.Code.ExitCode()
	}
	failed := struct {
		Code    fault.Code    `json:"code"`
		Message string        `json:"message"`
		Fields  []fault.Field `json:"fields,omitempty"`
	}{f.Code, err.Error(), f.Fields}
	if err := output.WriteJSON(w, failed); err != nil {
		fmt.Fprintf(w, "auroramesh: %v\n", err)
	}
	return f.Code.ExitCode()
}
