package functions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/alecthomas/kong"

	"github.com/auroramesh/auroramesh/app/fncreds"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/cortex"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/follower"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/runner"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/fn"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// programFlags say how a program gets its events.
type programFlags struct {
	Keep    bool          `xor:"mode" help:"Keep the program running. It reads one line per event, and answers with one line."`
	Cortex  string        `xor:"mode" placeholder:"FILE" help:"Run the Cortex analyzer with this definition, once per fitting IOC."`
	Config  string        `placeholder:"FILE" help:"JSON object with the settings of the analyzer, such as its API key."`
	Cache   time.Duration `default:"1h" placeholder:"TIME" help:"Time for which an answer of the analyzer is used again (default ${default})."`
	Secrets string        `placeholder:"FILE" help:"File with lines such as TOKEN=value. They become variables of the program, and their values are hidden in errors and logs."`
}

type handler func(ctx context.Context, event []byte) ([]byte, error)

// prepared is a program that is ready for events.
type prepared struct {
	handle handler
	stop   func()   // ends its processes
	files  []string // that decide its version
}

// prepare returns the program for a command line.
func (f programFlags) prepare(command []string, log *slog.Logger) (prepared, error) {
	var wrong fault.Fields
	if f.Cortex == "" && len(command) == 0 {
		wrong.Add("command", "", "is required after --, as in: -- ./owner.py")
	}
	if f.Cortex == "" && f.Config != "" {
		wrong.Add("config", f.Config, "only together with --cortex")
	}
	if f.Cache < 0 {
		wrong.Add("cache", f.Cache.String(), "a duration such as 1h, or 0 for no cache")
	}
	if err := wrong.Err("the arguments are not valid"); err != nil {
		return prepared{}, err
	}
	secrets, err := runner.ReadSecrets(f.Secrets)
	if err != nil {
		return prepared{}, err
	}
	var analyzer cortex.Definition
	var dir string
	if f.Cortex != "" {
		if analyzer, err = cortex.Read(f.Cortex, f.Config); err == nil && len(command) == 0 {
			command, dir, err = analyzer.CommandLine()
		}
		if err != nil {
			return prepared{}, err
		}
	}
	p, err := runner.New(command, log)
	if err != nil {
		return prepared{}, err
	}
	p.Dir, p.Secrets = dir, secrets
	ready := prepared{handle: p.Handle, stop: func() {}, files: p.Files()}
	switch {
	case f.Keep:
		pool := runner.NewPool(p)
		ready.handle, ready.stop = pool.Handle, pool.Close
	case f.Cortex != "":
		ready.handle = cortex.New(analyzer, analyzer.InJobDirectory(command, p.Output), f.Cache).Handle
		ready.files = append(ready.files, f.Cortex)
	}
	return ready, nil
}

// splitAtDashes splits the last arguments of the command line into those before and those after --.
func splitAtDashes(parsed *kong.Context, args []string) (before, after []string) {
	dashes := slices.Index(parsed.Args, "--")
	if dashes < 0 {
		return args, nil
	}
	after = parsed.Args[dashes+1:]
	return args[:max(0, len(args)-len(after))], after
}

type runCmd struct {
	siteclient.Flags
	programFlags
	Creds          string   `env:"AURORAMESH_FUNCTION_CREDS" placeholder:"FILE" help:"Credentials file from functions add (${env}). Default: the one in the directory of the site."`
	URL            string   `name:"url" env:"AURORAMESH_FUNCTION_URL" placeholder:"URL" help:"Address of the NATS server (${env}). Default: the one in the credentials."`
	Site           string   `env:"AURORAMESH_FUNCTION_SITE" placeholder:"ID" help:"ID of a site whose NATS server needs no credentials (${env}). Use it with --url."`
	ProgramVersion string   `env:"AURORAMESH_FUNCTION_VERSION" placeholder:"VERSION" help:"Version of the program (${env}). Default: a digest of the files in the command."`
	Name           string   `arg:"" help:"Name of the function."`
	Command        []string `arg:"" optional:"" help:"Program and its arguments, after --. Default: the release that the site has accepted."`
}

func (*runCmd) Help() string {
	return `The program gets the event on standard input, and prints its result to standard output. Its standard error goes to the
log. After an exit code other than 0, the site tries the event again, except after 65. Start the command several times
for several replicas. With --creds it needs no API key, and runs on any machine that reaches the NATS server.

The log gets up to 16 KiB of standard error per call, and its end is part of the error. At the time limit, the program
is killed. Except on Windows, so are its children, also after a normal end. It inherits the environment without the
settings of the site, PGPASSWORD and AURORAMESH_*.

Without a command, the replica runs the release that the site has accepted, and switches to each later one after the
running calls. It writes the files below TMPDIR, which must allow programs.

Use --keep if starting the program takes too long. The program must then print and flush exactly one line per event.
There is one process per parallel call, and a process that fails is replaced.

With --cortex, the taxonomies of the analyzer become verdicts, and its full answer the report. If it reports an error
for only some IOCs, their verdicts contain it. check_tlp and max_tlp apply, and the TLP also counts as PAP. Each replica
has its own cache. The rate of the function counts events, not IOCs.

Examples:
  auroramesh functions run owner -- ./owner.py
  auroramesh functions run owner --secrets owner.env
  auroramesh functions run owner --keep --creds owner.json --url tls://hub.example.org:4222 -- ./owner.py
  auroramesh functions run abuse --cortex AbuseIPDB/AbuseIPDB.json --config abuse.json`
}

// Run runs a replica until ctx ends.
func (c *runCmd) Run(ctx context.Context, env *program.Env, parsed *kong.Context) error {
	if err := federation.CheckFunctionName(c.Name); err != nil {
		return err
	}
	before, command := splitAtDashes(parsed, c.Command)
	if len(before) > 0 {
		return fault.New(fault.Invalid, "unexpected argument %q: put the command after --, as in: -- ./owner.py", before[0])
	}
	log := slog.New(slog.NewTextHandler(env.Err, nil))
	config := fn.Config{CredentialsFile: c.Creds, Name: c.Name, Site: c.Site, URL: c.URL, Log: log}
	if len(command) == 0 && c.Cortex == "" && c.Config == "" && !c.Keep {
		return c.followReleases(ctx, env, config)
	}
	p, err := c.prepare(command, log.With("function", c.Name))
	if err != nil {
		return err
	}
	defer p.stop()
	if config.Version = c.ProgramVersion; c.ProgramVersion == "" {
		if config.Version, err = fn.VersionOf(p.files...); err != nil {
			return fmt.Errorf("%w; name the version with --program-version", err)
		}
	}
	if err := c.findSite(ctx, env, &config); err != nil {
		return err
	}
	return fn.ServeJSON(ctx, config, p.handle)
}

// followReleases runs the release that the site has accepted.
func (c *runCmd) followReleases(ctx context.Context, env *program.Env, config fn.Config) error {
	if c.ProgramVersion != "" {
		return badfield.Error("the arguments are not valid", "program-version", c.ProgramVersion,
			"only together with a command after --")
	}
	secrets, err := runner.ReadSecrets(c.Secrets)
	if err != nil {
		return err
	}
	if err := c.findSite(ctx, env, &config); err != nil {
		return err
	}
	return follower.Run(ctx, config, secrets)
}

// findSite completes a configuration with the demo or the site on this machine, unless the flags name a site.
func (c *runCmd) findSite(ctx context.Context, env *program.Env, config *fn.Config) error {
	if c.Creds != "" || c.Site != "" {
		return nil
	}
	client, err := c.Client(env)
	if err != nil {
		return err
	}
	at := locate(ctx, c.Flags, client)
	switch {
	case at.unknown != nil:
		return fault.New(fault.NotFound, "found neither a demo nor the credentials of %s (%s): use --creds with the file "+
			"that `auroramesh functions add` has created on the machine of the site, or --dir on that machine",
			c.Name, withoutAdvice(at.unknown))
	case at.dir != "":
		config.CredentialsFile = fncreds.Paths(at.dir, c.Name).Credentials
		if _, err := os.Stat(config.CredentialsFile); errors.Is(err, fs.ErrNotExist) {
			return fault.New(fault.NotFound, "%s has no credentials in %s: create them with `%s`, or use --creds", c.Name,
				config.CredentialsFile, commandLine(c.Flags, "add "+c.Name+" --on TRIGGER"))
		}
		return nil
	}
	// Without credentials, only the site can detect a misspelled name.
	f, err := client.Function(ctx, c.Name)
	config.Site, config.URL, config.Description = at.demoSite, cmp.Or(c.URL, at.demoURL), f.Description
	return err
}
