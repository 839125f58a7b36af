package machines

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"
)

// StatusInterval is the time between two statuses of a machine.
const StatusInterval = 2 * time.Second

// statusLifetime is the time after which a silent machine counts as absent. One status may be missing.
const statusLifetime = 2*StatusInterval + time.Second

// Check is the result of a check of a machine: [Works], the cause of a failure, or empty if the machine has no such
// part.
type Check string

// Works is the result of a successful check.
const Works Check = "ok"

// Fails reports whether the check has failed.
func (c Check) Fails() bool { return c != "" && c != Works }

// Status says which work a machine can do.
type Status struct {
	Machine string `json:"machine"`
	Version string `json:"version,omitempty"`
	// Database is its connection to the database, Streams its JetStream, and Hub its leafnode.
	Database Check `json:"database,omitempty"`
	Streams  Check `json:"streams,omitempty"`
	Hub      Check `json:"hub,omitempty"`
	// Functions are those that take work there.
	Functions []string `json:"functions,omitempty"`
	// Targets is the [HashOf] its file with the targets of notifications.
	Targets string `json:"targets,omitempty"`
}

// IsBetterThan reports whether a machine has a part that the other one lacks for its work. It is false for all machines
// if the database or the hub itself has failed.
func (s Status) IsBetterThan(o Status) bool {
	return s.Database == Works && (o.Database.Fails() || o.Hub.Fails() && s.Hub == Works)
}

// HashOf returns a text that differs if the content of two files does, or if only one of them can be read.
func HashOf(path string) string {
	text, err := os.ReadFile(path)
	return fmt.Sprintf("%t %x", err == nil, sha256.Sum256(text))
}

// Statuses has the last status of each machine of a site. It is safe for concurrent use.
type Statuses struct {
	// Size is the number of machines with a NATS server, and Own is the name of this machine.
	Size int
	Own  string

	mu    sync.Mutex
	heard map[string]heard // by machine
}

type heard struct {
	Status
	at           time.Time
	targetsSince time.Time // since when each status has had these targets
}

// Note stores a status that has just arrived.
func (all *Statuses) Note(s Status, now time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.heard == nil {
		all.heard = map[string]heard{}
	}
	maps.DeleteFunc(all.heard, func(_ string, h heard) bool { return now.Sub(h.at) > statusLifetime })
	h := heard{s, now, now}
	if last, ok := all.heard[s.Machine]; ok && last.Targets == s.Targets {
		h.targetsSince = last.targetsSince
	}
	all.heard[s.Machine] = h
}

func (all *Statuses) present(now time.Time) []heard {
	all.mu.Lock()
	defer all.mu.Unlock()
	isOld := func(h heard) bool { return now.Sub(h.at) > statusLifetime }
	return slices.DeleteFunc(slices.Collect(maps.Values(all.heard)), isOld)
}

// HasBetter reports whether another machine runs a function, and is better than this one.
func (all *Statuses) HasBetter(own Status, function string, now time.Time) bool {
	return slices.ContainsFunc(all.present(now), func(h heard) bool {
		return h.Machine != own.Machine && h.IsBetterThan(own) && slices.Contains(h.Functions, function)
	})
}

// WithoutStreams returns the machines whose JetStream has failed. Their servers still answer.
func (all *Statuses) WithoutStreams(now time.Time) (names []string) {
	for _, h := range all.present(now) {
		if h.Streams.Fails() {
			names = append(names, h.Machine)
		}
	}
	return names
}

// HaveTargets reports whether all machines are known to have had the targets with a hash since a time.
func (all *Statuses) HaveTargets(hash string, since, now time.Time) bool {
	present := all.present(now)
	return len(present) >= all.Size && !slices.ContainsFunc(present, func(h heard) bool {
		return h.Targets != hash || h.targetsSince.After(since)
	})
}
