// Package run implements "auroramesh run": run the functions of a site.
package run

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/shared/settings"
	"github.com/auroramesh/auroramesh/shared/systemd"
)

// gatewayMemory is the default of GOMEMLIMIT in bytes for a process that runs only the gateway. Without it, the garbage
// of large requests could double the memory that they have reserved, and exceed the 256 MiB of a container.
const gatewayMemory = 180 << 20

// Command contains the flags of "auroramesh run".
type Command struct {
	Functions []string `arg:"" optional:"" name:"function" help:"Functions to run in this process. Default: all."`
	Migrate   bool     `help:"Migrate the database first."`
}

// Help returns the details for --help.
func (Command) Help() string {
	return `Each function may run in several processes, which then share its work. The
settings are environment variables: see ` + "`auroramesh config reference`" + `.

Functions: ` + strings.Join(functions.Names(), ", ") + `.`
}

// Run runs the functions until ctx ends.
func (c Command) Run(ctx context.Context, env *program.Env) error {
	s, err := settings.Load(program.Environ())
	if err != nil {
		return err
	}
	log := newLog(s, env)
	for _, v := range settings.Unknown(program.Environ()) {
		log.Warn("unknown environment variable ignored", "variable", v.Name, "similar_setting", cmp.Or(v.Meant, "none"))
	}
	if slices.Equal(c.Functions, []string{gateway.Name}) && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(gatewayMemory)
	}
	if c.Migrate {
		if _, err := sitestore.Migrate(ctx, s); err != nil {
			return err
		}
	}
	start, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	running, err := site.Start(start, site.Config{Settings: s, Version: env.Version, Functions: c.Functions, Log: log})
	if err != nil {
		return err
	}
	if err := running.Ready(start); err != nil {
		// The functions keep trying, and /health reports the same error.
		log.Warn("process started, but not ready yet", "error", err)
	} else {
		log.Info("functions ready", "site", s.SiteID, "functions", cmp.Or(strings.Join(c.Functions, " "), "all"),
			"api", running.Addr(),
			"version", env.Version)
	}
	if err := systemd.Ready(); err != nil {
		log.Warn("systemd not notified", "error", err)
	}
	<-ctx.Done()
	log.Info("stopping after the work in progress")
	if err := running.Stop(context.Background()); err != nil {
		return errors.Join(errors.New("stopping failed"), err)
	}
	log.Info("stopped")
	return nil
}

// newLog returns a logger that writes to standard error, with the level and the format from the settings.
func newLog(s settings.Settings, env *program.Env) *slog.Logger {
	var level slog.Level
	if err := level.UnmarshalText([]byte(s.LogLevel)); err != nil {
		panic(err) // settings.Load has already checked the level
	}
	o := &slog.HandlerOptions{Level: level}
	if s.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(env.Err, o))
	}
	return slog.New(slog.NewTextHandler(env.Err, o))
}
