package site

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/settings"
)

// Configure returns the configuration with the settings in the variables, and with a log that writes to w.
func Configure(variables map[string]string, version string, w io.Writer) (Config, error) {
	s, err := settings.Load(variables)
	if err != nil {
		return Config{}, err
	}
	log := newLog(s, w)
	for _, v := range settings.Unknown(variables) {
		log.Warn("unknown environment variable ignored", "site", s.SiteID, "variable", v.Name,
			"similar_setting", cmp.Or(v.Meant, "none"))
	}
	return Config{Settings: s, Version: version, Log: log}, nil
}

// Run runs the functions until ctx ends. It calls started when they are ready, or have tried for a minute.
func Run(ctx context.Context, c Config, started func(*Site)) error {
	log := c.Log.With("site", c.Settings.SiteID)
	start, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	running, err := Start(start, c)
	if err != nil {
		return err
	}
	if err := running.Ready(start); err != nil {
		// The functions keep trying, and /health reports the same error.
		log.Warn("process started, but not ready yet", "error", err)
	} else {
		log.Info("functions ready", "functions", cmp.Or(strings.Join(c.Functions, " "), "all"),
			"api", running.Addr(), "version", c.Version)
	}
	started(running)
	<-ctx.Done()
	log.Info("stopping after the work in progress")
	if err := running.Stop(context.Background()); err != nil {
		return errors.Join(errors.New("stopping failed"), err)
	}
	log.Info("stopped")
	return nil
}

// newLog returns a logger that has the level and the format from the settings.
func newLog(s settings.Settings, w io.Writer) *slog.Logger {
	var level slog.Level
	if err := level.UnmarshalText([]byte(s.LogLevel)); err != nil {
		panic(err) // settings.Load has already checked the level
	}
	o := &slog.HandlerOptions{Level: level}
	if s.LogFormat == "json" {
		return slog.New(slog.NewJSONHandler(w, o))
	}
	return slog.New(slog.NewTextHandler(w, o))
}
