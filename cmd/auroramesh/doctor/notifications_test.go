package doctor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store/notifydb"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestFailingTargetOfNotificationsIsReported(t *testing.T) {
	file, now := filepath.Join(t.TempDir(), "notify.yaml"), time.Now()
	if err := os.WriteFile(file, []byte("targets: {chat: {kind: slack, url: 'https://chat.example', alerts: }}"),
		0o600); err != nil {
		t.Fatal(err)
	}
	p := &probe{Config: config(settings.Settings{NotifyFile: file}), store: storetest.Open(t)}
	if got := notifications(t.Context(), p); len(got) != 0 {
		t.Errorf("before a failure: %+v", got)
	}
	if err := p.store.AddNotifications(t.Context(), []federation.Notification{{Target: "chat", At: now}}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := p.store.NextNotifications(t.Context(), "chat", "msg_1", now,
		notifydb.NotificationLimits{Before: now, First: 1}); err != nil {
		t.Fatal(err)
	}
	if err := p.store.FinishAttempt(t.Context(), "chat", "msg_1", now,
		func(s *federation.NotificationTarget) notifydb.NotificationOutcome {
			s.FailingSince, s.Error = &now, "the receiver answered 403"
			return notifydb.NotificationOutcome{HoldUntil: now.Add(time.Hour)}
		}); err != nil {
		t.Fatal(err)
	}
	got := notifications(t.Context(), p)
	if len(got) != 1 || !strings.Contains(got[0].Problem, "for chat fail") || !strings.Contains(got[0].Problem, "403") {
		t.Errorf("after a failure: %+v", got)
	}
}

func TestSecondDocumentInFileOfTargetsIsReported(t *testing.T) {
	const text = "targets: {chat: {kind: slack, url: 'https://chat.example', alerts: }}\n---\ntargets: {}"
	file := filepath.Join(t.TempDir(), "notify.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	p := &probe{Config: config(settings.Settings{NotifyFile: file}), store: storetest.Open(t)}
	got := notifications(t.Context(), p)
	if len(got) != 1 || !strings.Contains(got[0].Problem, "more than one document") {
		t.Errorf("got %+v", got)
	}
}
