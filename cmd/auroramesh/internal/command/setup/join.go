package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/archive"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteflags"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxTokenFile is the number of bytes that join reads from a file with a token.
const maxTokenFile = 1 << 20

// JoinCommand contains the flags of "auroramesh join".
type JoinCommand struct {
	Token  string            `arg:"" help:"Token that auroramesh invite has printed, a file that contains it, or - for standard input. With --follow, the fingerprint. For a further machine of a site, its file from auroramesh machines set."`
	Follow federation.SiteID `placeholder:"SITE_ID" help:"Prepare this site for the standby as its next primary. auroramesh promote --prepare prints the whole command."`
	siteflags.AddressFlags
	Once      bool   `help:"Do nothing, and read no token, if the site is already part of a mesh. For a step before each start, as on Kubernetes."`
	LeaveMesh bool   `help:"Join although the site is part of another mesh."`
	Proxy     string `placeholder:"URL" help:"HTTP proxy for the link, such as http://USER:PASSWORD@proxy:3128. Default: HTTPS_PROXY, unless NO_PROXY names the hubs."`

	LeafnodeListen string `placeholder:"HOST:PORT" help:"Address at which a standby, or a further machine of a hub, accepts the other sites. Default: 0.0.0.0:7422."`

	PolicyPublisher federation.SiteID `placeholder:"SITE_ID" help:"Apply the policies of this site, which can also mute alerts. Default: ask on a terminal, and otherwise change nothing."`
}

// Help returns the details for --help.
func (JoinCommand) Help() string {
	return `The site creates its own keys, and gets a certificate from the primary. An existing
site with the same ID keeps its data. If the command is interrupted, run it again.

If the mesh has a policy publisher, the command names it. It sets this publisher only
after your confirmation, or with --policy-publisher.

  auroramesh join TOKEN
  auroramesh serve`
}

// Run makes this site a secondary.
func (c JoinCommand) Run(ctx context.Context, env *program.Env) error {
	if c.Follow != "" && c.PolicyPublisher != "" {
		return fault.New(fault.Invalid, "--policy-publisher needs a token: with --follow, set %s in %s instead",
			enrol.PublisherSetting, enrol.EnvFile)
	}
	if c.Follow != "" {
		return c.follow(ctx, env)
	}
	if skip, err := c.isSkipped(env); err != nil || skip {
		return err
	}
	if archive.IsArchive(c.Token) || strings.HasSuffix(c.Token, archive.MachineSuffix) {
		return c.joinMachines(ctx, env)
	}
	token, err := c.readToken(ctx, env)
	if err != nil {
		return err
	}
	// serve would reject the directory, and --once would then ignore the right token.
	if id := os.Getenv("FEDERATION_SITE_ID"); c.Once && id != "" && id != string(token.Site) {
		return fault.New(fault.Conflict, "the token is for the site %s, but FEDERATION_SITE_ID is %q: correct this "+
			"setting, or use a token from `auroramesh invite %[2]s`", token.Site, id)
	}
	dir, err := sitedir.Find()
	if err != nil {
		return err
	}
	was, err := dir.Read()
	if err != nil {
		return err
	}
	o := enrol.JoinOptions{
		Layout: c.Layout(dir, was), LeaveMesh: c.LeaveMesh, StandbyListen: c.LeafnodeListen,
		PrepareDatabase: func(isRebuilt bool) error { return prepareDatabase(ctx, dir, token, isRebuilt) },
	}
	if o.Proxies, err = c.proxies(env, token.Hubs); err != nil {
		return err
	}
	if was.ID != "" {
		s, err := settingsOf(dir)
		if err != nil {
			return err
		}
		o.IdentityDir = s.IdentityDir
	}
	before, err := settingsBeforeJoin(dir, was, token.Site, o.Layout.Database)
	if err != nil {
		return err
	}
	if o.HasNoHistory, err = hasNoHistory(ctx, before); err != nil {
		return err
	}
	publisher := federation.SiteID(before.PolicyPublisher)
	if !dir.HasJoined(token, was) {
		if o.PolicyPublisher, err = c.choosePublisher(ctx, env, token.PolicyPublisher, publisher); err != nil {
			return err
		}
	}
	hosts, err := was.Hosts()
	if err != nil {
		return err
	}
	slow := time.AfterFunc(2*time.Second, func() {
		fmt.Fprintf(env.Err, "Waiting for %s at %s.\n", token.Primary, output.Plain(strings.Join(token.Hubs, ", ")))
	})
	joined, err := dir.Join(ctx, token, o, time.Now())
	slow.Stop()
	switch {
	case err != nil:
		return err
	case !joined:
		fmt.Fprintf(env.Out, "%s has already joined with this token. Nothing was changed: its settings are in %s.\n",
			token.Site, dir)
		printPublisher(env, dir, token, publisher)
		return nil
	}
	fmt.Fprintf(env.Out, "%s has joined the mesh of %s. Its directory is %s.\n", token.Site, token.Primary, dir)
	printProxy(env, dir)
	printPublisher(env, dir, token, cmp.Or(o.PolicyPublisher, publisher))
	warnOfUsedPorts(env, was, o.Layout)
	if err := printStandby(env, dir); err != nil {
		return err
	}
	if o.HasNoHistory {
		if err := printRebuild(env, dir, token); err != nil {
			return err
		}
	} else if was.ID != "" {
		fmt.Fprintln(env.Out, "It keeps its data and its signing key. After an attack, rebuild it on a clean machine instead.")
	}
	printStart(env, dir, was)
	return errors.Join(warnOfLostHosts(env, dir, hosts), updateFunctions(env, dir, was))
}

// printStandby prints the addresses of a site that has become the standby.
func printStandby(env *program.Env, dir enrol.Dir) error {
	listen, err := dir.StandbyListen()
	if err != nil || listen == "" {
		return err
	}
	r, err := dir.Roster("")
	if err == nil {
		fmt.Fprintf(env.Out, "It is the standby, and listens for sites at %s. Let them reach it at %s.\n", listen,
			r.Standby.Address)
	}
	return err
}

// isSkipped reports whether --once leaves the site as it is, and prints a notice if so.
func (c JoinCommand) isSkipped(env *program.Env) (bool, error) {
	if !c.Once {
		return false, nil
	}
	dir, err := sitedir.Find()
	if err != nil {
		return false, err
	}
	isInMesh, err := dir.IsInMesh()
	if isInMesh {
		fmt.Fprintf(env.Out, "The site in %s is already part of a mesh. Nothing was changed.\n", dir)
	}
	return isInMesh, err
}

// readToken returns the token in the argument, in the file that it names, or on standard input.
func (c JoinCommand) readToken(ctx context.Context, env *program.Env) (enrol.Token, error) {
	in := env.In
	switch {
	case c.Token == "-" && output.IsTerminal(in):
		line, err := prompt.ReadLine(ctx, env, "Token: ")
		if err != nil {
			return enrol.Token{}, err
		}
		return enrol.ParseToken(line)
	case c.Token == "-":
	case fingerprintForm.MatchString(c.Token) && !exists(c.Token):
		return enrol.Token{}, fault.New(fault.Invalid, "this is a fingerprint, not a token: add --follow SITE_ID")
	case !exists(c.Token) && strings.ContainsAny(c.Token, "./") && !strings.Contains(c.Token, enrol.TokenPrefix):
		return enrol.Token{}, fault.New(fault.NotFound, "the file %s with the token does not exist", c.Token)
	case !exists(c.Token):
		return enrol.ParseToken(c.Token)
	default:
		f, err := os.Open(c.Token)
		if err != nil {
			return enrol.Token{}, fmt.Errorf("reading the token: %w", err)
		}
		defer f.Close()
		in = f
	}
	text, err := io.ReadAll(io.LimitReader(in, maxTokenFile))
	if err == nil {
		text, err = textfile.Decode(text)
	}
	if err != nil {
		return enrol.Token{}, fmt.Errorf("reading the token: %w", err)
	}
	if len(text) == 0 {
		return enrol.Token{}, fault.New(fault.Invalid, "%s is empty: it must contain the output of `auroramesh invite`",
			c.Token)
	}
	return enrol.ParseToken(string(text))
}

func settingsOf(dir enrol.Dir) (settings.Settings, error) {
	variables, err := sitedir.Read(dir)
	if err != nil {
		return settings.Settings{}, err
	}
	return settings.Load(variables)
}

// prepareDatabase migrates the database, lets a rebuilt site hold its alerts, and pins the signing key of the primary.
func prepareDatabase(ctx context.Context, dir enrol.Dir, t enrol.Token, isRebuilt bool) error {
	s, err := settingsOf(dir)
	if err == nil {
		_, err = sitedb.Migrate(ctx, s, nil)
	}
	if err == nil {
		err = sitedb.With(ctx, s, func(st *store.Store) error {
			if isRebuilt {
				if _, err := st.SetHold(ctx, federation.HoldRebuilt, true, time.Now()); err != nil {
					return err
				}
			}
			_, err := st.PinKey(ctx, federation.SiteID(s.SiteID), t.Primary, t.PrimaryKey, time.Now())
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("preparing the database: %w. Correct this, and run the same command again", err)
	}
	return nil
}
