package notify

import (
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// This file contains the work that each replica does itself, because it must not depend on a tick or on the replica
// that gets an event.

// runLocally sends the pages and the notifications that only this machine can send, until ctx ends. An incident ends if
// its page is not repeated, so this needs no JetStream.
func (n notify) runLocally(ctx context.Context) error {
	for backoff.Sleep(ctx, backoff.Aligned(time.Second)) == nil {
		file, err := n.file.read()
		if err != nil { // watch logs it at a slower pace, and the health of the function shows it
			continue
		}
		for _, t := range file.Sorted() {
			if t.Kind == target.Alertmanager {
				n.startSender(file, t)
			}
		}
		if n.problems.isOverdue(n.startedAt) { // the ticks have gone to other replicas, or there were none
			n.senders.start(readerName, func(ctx context.Context) (bool, error) {
				n.readProblems(ctx, file)
				return false, nil
			})
		}
		if !n.bus.IsAside() && n.hasOwnWork.Swap(false) {
			n.senders.start(senderName, func(ctx context.Context) (bool, error) {
				ctx, cancel := context.WithTimeout(ctx, storeTimeout)
				defer cancel()
				isPending, err := n.send(ctx)
				if isPending || err != nil {
					n.hasOwnWork.Store(true)
				}
				return false, err
			})
		}
	}
	return nil
}

// The names of the two goroutines of [senders] that serve no single target. No target can have such a name.
const readerName, senderName = "/problems", "/all"

var notInConsumer = strings.NewReplacer(".", "-", ":", "-", "*", "-", ">", "-", "/", "-", `\`, "-")

// machineConsumer returns the name of the consumer from which only one machine gets all events.
func machineConsumer(machine string) string {
	return subject.NotifyConsumer + "_" + notInConsumer.Replace(machine)
}

// collectForOwnTargets repeats [notify.collect] for the events that a machine with other targets may have got. The
// database stores each notification once. While this machine is away, its events wait.
func (n notify) collectForOwnTargets(ctx context.Context, events []event) error {
	var writtenAt time.Time
	if info, err := os.Stat(n.file.path); err == nil && info.ModTime().Before(time.Now()) {
		writtenAt = info.ModTime()
	}
	hash := machines.HashOf(n.file.path)
	events = slices.DeleteFunc(slices.Clone(events), func(e event) bool {
		return e.At.Before(writtenAt) || n.statuses.HaveTargets(hash, e.At, time.Now())
	})
	if len(events) == 0 {
		return nil
	}
	defer n.hasOwnWork.Store(true)
	return n.collect(ctx, events)
}
