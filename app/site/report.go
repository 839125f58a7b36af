package site

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/mesh/health"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/source"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// speak answers for the machine of the process until stop is called. At a site on several machines, it also runs w.
// key is the signing key of the site, or nil.
func (w *statusWatch) speak(ctx context.Context, key *identity.Identity) (stop func(context.Context) error, _ error) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	site, startedAt, done := w.bus.Site().ID, time.Now(), make(chan struct{})
	handlers := map[string]nats.MsgHandler{
		machines.RunningSubject(site): func(msg *nats.Msg) {
			var q machines.RunningQuery
			own := machines.RunningQuery{Machine: machines.Name(w.Settings.Machine), Dir: w.Settings.Dir}
			if json.Unmarshal(msg.Data, &q) == nil && q == own && subject.IsInbox(msg.Reply, site) {
				_ = w.bus.Publish(ctx, msg.Reply, w.runningSettings()) // fails only without a connection, which the bus logs
			}
		},
	}
	if w.statuses != nil {
		w.own.Store(&machines.Status{Machine: w.statuses.Own, Version: w.Version})
		handlers[machines.StatusSubject(site)] = func(msg *nats.Msg) {
			var s machines.Status
			if json.Unmarshal(msg.Data, &s) == nil && s.Machine != "" {
				w.statuses.Note(s, time.Now())
			}
		}
		handlers[machines.ReportSubject(site)] = func(msg *nats.Msg) {
			if subject.IsInbox(msg.Reply, site) {
				_ = w.bus.Publish(ctx, msg.Reply, w.report(key, startedAt)) // as above
			}
		}
	}
	go func() {
		defer close(done)
		if w.statuses != nil {
			w.run(ctx)
		}
	}()
	var subs []*nats.Subscription
	stop = func(context.Context) (failed error) {
		cancel()
		<-done
		for _, sub := range subs {
			if err := sub.Unsubscribe(); !errors.Is(err, nats.ErrConnectionClosed) {
				failed = errors.Join(failed, err)
			}
		}
		return failed
	}
	for subj, handle := range handlers {
		sub, err := w.bus.Conn().Subscribe(subj, handle)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("subscribing to %s: %w", subj, err), stop(ctx))
		}
		subs = append(subs, sub)
	}
	return stop, nil
}

func (c Config) runningSettings() machines.Running {
	r := machines.Running{Settings: c.Settings.Effective()}
	if c.Reread == nil {
		return r
	}
	variables, err := c.Reread()
	if err != nil {
		return r // the command that asks has read the same file, and reports its error
	}
	if next, err := settings.Load(variables); err == nil {
		r.Pending = c.Settings.Differences(next)
	}
	return r
}

// report returns the report of a process that has started at a time with a signing key, which may be nil.
func (w *statusWatch) report(key *identity.Identity, startedAt time.Time) machines.Report {
	r := machines.Report{Status: *w.own.Load(), Values: w.Settings.Shared(), Since: map[string]time.Time{}}
	if key != nil {
		r.Values["the signing key"] = key.Key()
	}
	for name := range r.Values {
		r.Since[name] = startedAt
	}
	for name, path := range sharedFiles(w.Settings) {
		r.Values[name], r.Since[name] = machines.HashOf(path), startedAt
		if info, err := os.Stat(path); err == nil {
			r.Since[name] = info.ModTime()
		}
	}
	const mappings = "INGEST_MAPPINGS_DIR"
	r.Values[mappings], r.Since[mappings] = hashOfDir(w.Settings.Mappings, startedAt)
	var err error
	if r.Disks, err = health.Disks(w.Settings); err != nil {
		w.log.Warn("failed to check the disks", "error", err)
	}
	return r
}

// sharedFiles returns the paths of the files that all machines must share, by a description.
func sharedFiles(s settings.Settings) map[string]string {
	all := map[string]string{"the text of NOTIFY_FILE": s.NotifyFile, "the text of SOURCES_FILE": s.SourcesFile}
	if targets, err := target.Read(s.NotifyFile); err == nil {
		maps.Copy(all, targets.SharedFiles())
	}
	if sources, err := source.Read(s.SourcesFile); err == nil {
		maps.Copy(all, sources.SharedFiles())
	}
	return all
}

// hashOfDir returns a text that differs if the files in two directories do, and the time of their last change.
func hashOfDir(dir string, startedAt time.Time) (_ string, changedAt time.Time) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return "", startedAt
	}
	var hashes []string
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		info, err := os.Stat(path)
		if err != nil || info.IsDir() || strings.HasPrefix(e.Name(), ".") {
			continue
		}
		if hashes = append(hashes, e.Name()+" "+machines.HashOf(path)); info.ModTime().After(changedAt) {
			changedAt = info.ModTime()
		}
	}
	return strings.Join(hashes, ", "), changedAt
}
