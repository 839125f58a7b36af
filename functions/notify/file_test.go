package notify_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// awaitStatus waits until the list of targets, as JSON, meets a condition.
func awaitStatus(t *testing.T, bus *function.Bus, what string, ok func(status string) bool) {
	t.Helper()
	natstest.Eventually(t, what, func() bool {
		list, err := function.Ask(t.Context(), bus, "site-a", ask.NotificationTargets, ask.None{})
		if err != nil {
			return false
		}
		status, err := json.Marshal(list)
		return err == nil && ok(string(status))
	})
}

func TestInvalidFileIsReportedAndAppliesWhenItsSecretExists(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, "{tickets: "+tickets+"}", r)
	bus := s.start(t)
	awaitStatus(t, bus, "the first version is in force", func(status string) bool {
		return strings.Contains(status, `"name":"tickets"`)
	})
	s.write(t, "{chat: {kind: slack, url: 'htps://chat.example/s3cret', alerts: }}")
	awaitStatus(t, bus, "the status names the invalid field without its value", func(status string) bool {
		return strings.Contains(status, "targets.chat.url") && !strings.Contains(status, "s3cret")
	})
	s.write(t, "{chat: {kind: slack, url_file: chat.url, alerts: }}")
	awaitStatus(t, bus, "the status shows that the second version is not in force", func(status string) bool {
		return strings.Contains(status, `"name":"tickets"`) && strings.Contains(status, "targets.chat.url_file")
	})
	if err := os.WriteFile(filepath.Join(filepath.Dir(s.file), "chat.url"), []byte(r.URL), 0o600); err != nil {
		t.Fatal(err)
	}
	awaitStatus(t, bus, "the second version is in force", func(status string) bool {
		return strings.Contains(status, `"name":"chat"`) && !strings.Contains(status, "warnings")
	})
}

func TestFirstDocumentAppliesAndStatusWarnsOfSecond(t *testing.T) {
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, "{tickets: "+tickets+"}\n---\ntargets: {}", r)
	awaitStatus(t, s.start(t), "the warning", func(status string) bool {
		return strings.Contains(status, "has more than one document")
	})
	s.awaitConsumer(t)
	s.raise(t, federation.High, "one")
	r.await(t, "one")
}

func TestStatusWarnsOfUnknownOrigin(t *testing.T) {
	t.Parallel()
	s := newSite(t, "{chat: {kind: slack, url: URL, alerts: {origins: [local, peer]}}}", newReceiver(t))
	awaitStatus(t, s.start(t), "the warning", func(status string) bool {
		return strings.Contains(status, `unknown site \"peer\" in targets.chat.alerts.origins`) &&
			!strings.Contains(status, `\"local\"`)
	})
}
