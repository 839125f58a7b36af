package main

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
	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/shared/settings"
	"github.com/auroramesh/auroramesh/shared/systemd"
)

// gatewayMemory is the default of GOMEMLIMIT in bytes for a process that runs only the gateway. Without it, the garbage
// of large requests could double the memory that they have reserved, and exceed the 256 MiB of a container.
const gatewayMemory = 180 << 20

type runCmd struct {
	Functions []string `arg:"" optional:"" name:"function" help:"Functions to run in this process. Default: all."`
	Migrate   bool     `help:"Migrate the database first."`
}

func (runCmd) Help() string {
	return `Each function may run in several processes, which then share its work. The
settings are environment variables: see ` + "`auroramesh config reference`" + `.

Functions: ` + strings.Join(functions.Names(), ", ") + `.`
}

func (c runCmd) Run(ctx context.Context, io *stdio) error {
	s, err := settings.Load(environ())
	if err != nil {
		return err
	}
	log := newLog(s, io)
	for _, v := range settings.Unknown(environ()) {
		log.Warn("unknown environment variable ignored", "variable", v.Name, "similar_setting", cmp.Or(v.Meant, "none"))
	}
	if slices.Equal(c.Functions, []string{gateway.Name}) && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(gatewayMemory)
	}
	if c.Migrate {
		if _, err := migrate(ctx, s); err != nil {
			return err
		}
	}
	start, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	running, err := site.Start(start, site.Config{Settings: s, Version: version, Functions: c.Functions, Log: log})
	if err != nil {
		return err
	}
	if err := running.Ready(start); err != nil {
		// The functions keep trying, and /health reports the same error.
		log.Warn("process started, but not ready yet", "error", err)
	} else {
		log.Info("functions ready", "site", s.SiteID, "functions", cmp.Or(strings.Join(c.Functions, " "), "all"), "api", running.Addr(),
			"version", version)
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

// environ returns the environment variables of the process.
func environ() map[string]string {
	env := map[string]string{}
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		env[name] = value
	}
	return env
}

// newLog returns a logger that writes to standard error, with the level and the format from the settings.
func newLog(s settings.Settings, io *stdio) *slog.Logger {
	var level slog.Level
	if err := level.UnmarshalText([]byte(s.LogLevel)); err != nil {
		panic(err) // settings.Load has already checked the level
	}
	o := &slog.HandlerOptions{Level: level}
	if s.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(io.err, o))
	}
	return slog.New(slog.NewTextHandler(io.err, o))
}
