package notify_test

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/notify"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestTargetOfOneMachineGetsEachAlertAlsoAfterItsAbsence(t *testing.T) {
	t.Parallel()
	const target = `%s: {kind: json, url: "%s", secret_file: key, alerts: }`
	common, added := newReceiver(t), newReceiver(t)
	s := newSite(t, "{"+fmt.Sprintf(target, "common", common.URL)+"}")
	edited := &site{file: filepath.Join(filepath.Dir(s.file), "edited.yaml")}
	edited.write(t, "{"+fmt.Sprintf(target+", "+target, "common", common.URL, "added", added.URL)+"}")
	start := func(machine, file string) *function.Bus {
		bus := natstest.Bus(t, s.server, "site-a", "notify")
		natstest.Run(t, bus, notify.New(file, &machines.Statuses{Size: 2, Own: machine}, s.store, bus,
			prometheus.NewRegistry(), slog.New(slog.DiscardHandler), s.now))
		natstest.Eventually(t, machine+" reads the events", func() bool {
			_, err := bus.JetStream().Consumer(t.Context(), subject.EventStream("site-a"), subject.NotifyConsumer+"_"+machine)
			return err == nil
		})
		return bus
	}
	start("one", s.file)
	two := start("two", edited.file)
	s.awaitConsumer(t)
	titles := []string{"first", "second", "third"}
	for _, title := range titles {
		s.raise(t, federation.Critical, title)
	}
	added.await(t, titles...)
	natstest.Eventually(t, "the result is stored", func() bool { return s.state(t, "added").Sent == len(titles) })

	list, err := function.Ask(t.Context(), two, "site-a", ask.NotificationTargets, ask.None{})
	if err != nil || !strings.Contains(strings.Join(list.Warnings, " "), "another machine has other ones") {
		t.Errorf("the state of the targets has the warnings %q: %v", list.Warnings, err)
	}

	two.Conn().Close()
	s.raise(t, federation.Critical, "meanwhile")
	titles = append(titles, "meanwhile")
	common.await(t, titles...)
	start("two", edited.file)
	added.await(t, titles...)
}
