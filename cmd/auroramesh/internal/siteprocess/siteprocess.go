// Package siteprocess runs functions of a site in the process of a command, until a signal ends it.
package siteprocess

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/shared/settings"
	"github.com/auroramesh/auroramesh/shared/systemd"
)

// Configure returns the configuration with the settings in the variables, and with a log on standard error.
func Configure(env *program.Env, variables map[string]string) (site.Config, error) {
	s, err := settings.Load(variables)
	if err != nil {
		return site.Config{}, err
	}
	log := newLog(s, env)
	for _, v := range settings.Unknown(variables) {
		log.Warn("unknown environment variable ignored", "variable", v.Name, "similar_setting", cmp.Or(v.Meant, "none"))
	}
	return site.Config{Settings: s, Version: env.Version, Log: log}, sitedir.Export(variables)
}

// Run runs the functions until ctx ends. It calls started when they are ready, or have tried for a minute.
func Run(ctx context.Context, c site.Config, started func(*site.Site)) error {
	start, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	running, err := site.Start(start, c)
	if err != nil {
		return err
	}
	if err := running.Ready(start); err != nil {
		// The functions keep trying, and /health reports the same error.
		c.Log.Warn("process started, but not ready yet", "error", err)
	} else {
		c.Log.Info("functions ready", "site", c.Settings.SiteID, "functions", cmp.Or(strings.Join(c.Functions, " "), "all"),
			"api", running.Addr(), "version", c.Version)
	}
	started(running)
	if err := systemd.Ready(); err != nil {
		c.Log.Warn("systemd not notified", "error", err)
	}
	<-ctx.Done()
	c.Log.Info("stopping after the work in progress")
	if err := running.Stop(context.Background()); err != nil {
		return errors.Join(errors.New("stopping failed"), err)
	}
	c.Log.Info("stopped")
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
