package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/fn"
	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const (
	stormGroupFor = time.Second
	// The webhook and the function are slower than the storm, as real ones are, so that a backlog builds up.
	webhookDelay = 200 * time.Millisecond
	callRate     = "10/s"
)

// The receivers of a storm.
const toWebhook, toChat, toFunction = "the webhook", "the chat", "the own function"

// otherTitle finds the titles of [newAlert] in a message.
var otherTitle = regexp.MustCompile(`Beacon to a unique domain x[0-9a-f-]{36}`)

// stormTargets are a webhook, a chat and an own function, which record when alerts arrive.
type stormTargets struct {
	file         string // for NOTIFY_FILE
	server       *httptest.Server
	stopFunction func() error
	isQuick      atomic.Bool // the webhook answers without its delay

	mu       sync.Mutex
	notified map[string]bool                 // IDs of the alerts that the webhook has got
	storedAt map[string]time.Time            // of the critical alerts of other rules, by title
	arrived  map[string]map[string]time.Time // by receiver and title
}

func startStormTargets() (*stormTargets, error) {
	dir, err := os.MkdirTemp("", "auroramesh-bench-")
	if err != nil {
		return nil, fmt.Errorf("creating a directory: %w", err)
	}
	t := &stormTargets{
		file: filepath.Join(dir, "notify.yaml"), notified: map[string]bool{}, storedAt: map[string]time.Time{},
		arrived: map[string]map[string]time.Time{toWebhook: {}, toChat: {}, toFunction: {}},
	}
	t.server = httptest.NewServer(http.HandlerFunc(t.receive))
	targets := fmt.Appendf(nil, `targets:
  webhook: {kind: json, url: "%[1]s/json", secret_file: key, group_for: %[2]s, alerts: {min_severity: high}}
  chat: {kind: slack, url: "%[1]s/chat", group_for: %[2]s, alerts: {min_severity: high}}
`, t.server.URL, stormGroupFor)
	key := []byte("whsec_" + rand.Text() + rand.Text())
	err = errors.Join(os.WriteFile(t.file, targets, 0o600), os.WriteFile(filepath.Join(dir, "key"), key, 0o600))
	if err != nil {
		return nil, errors.Join(err, t.close())
	}
	return t, nil
}

func (t *stormTargets) receive(w http.ResponseWriter, r *http.Request) {
	var message struct {
		Data struct {
			Items []target.Item `json:"items"`
		} `json:"data"`
	}
	body, err := io.ReadAll(r.Body)
	if err := cmp.Or(err, json.Unmarshal(body, &message)); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	if r.URL.Path == "/chat" {
		t.record(toChat, string(body))
		return
	}
	t.record(toWebhook, string(body))
	t.mu.Lock()
	for _, item := range message.Data.Items {
		a := item.Alert
		if t.notified[a.ID] = true; a.Severity == federation.Critical && otherTitle.MatchString(a.Title) {
			t.storedAt[a.Title] = a.CreatedAt
		}
	}
	t.mu.Unlock()
	if !t.isQuick.Load() {
		time.Sleep(webhookDelay)
	}
}

// record stores the first arrival of the alerts of other rules that a text names.
func (t *stormTargets) record(receiver, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, title := range otherTitle.FindAllString(text, -1) {
		if t.arrived[receiver][title].IsZero() {
			t.arrived[receiver][title] = time.Now()
		}
	}
}

// addFunction adds the own function to a site of the mesh in dir, and serves it.
func (t *stormTargets) addFunction(ctx context.Context, dir string, s *servedSite, log *slog.Logger) error {
	credentials := filepath.Join(dir, string(s.id), "functions", "triage.json")
	if _, err := s.run(ctx, "functions", "add", "triage", "--on", "alert", "--rate", callRate); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		ended <- fn.Serve(ctx, fn.Config{CredentialsFile: credentials, Log: log},
			func(_ context.Context, e fn.Event) (fn.Result, error) {
				t.record(toFunction, e.Alert.Title)
				return fn.Result{}, nil
			})
	}()
	t.stopFunction = func() error { stop(); return <-ended }
	return nil
}

// check returns an error unless the webhook has all alerts, and each receiver the critical ones of other rules.
func (t *stormTargets) check(alerts, probes int) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.notified) != alerts || len(t.storedAt) != probes {
		return fmt.Errorf("the webhook has %d of %d alerts, and %d of %d critical ones of other rules", len(t.notified),
			alerts, len(t.storedAt), probes)
	}
	for receiver, arrived := range t.arrived {
		for title := range t.storedAt {
			if arrived[title].IsZero() {
				return fmt.Errorf("%s lacks %q", receiver, title)
			}
		}
	}
	return nil
}

// longestDelays returns, by receiver, the longest time from storing a critical alert to its arrival, less group_for.
func (t *stormTargets) longestDelays() map[string]time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	delays := map[string]time.Duration{}
	for receiver, arrived := range t.arrived {
		for title, storedAt := range t.storedAt {
			if receiver != toFunction {
				storedAt = storedAt.Add(stormGroupFor)
			}
			delays[receiver] = max(delays[receiver], arrived[title].Sub(storedAt))
		}
	}
	return delays
}

func (t *stormTargets) close() (err error) {
	if t.stopFunction != nil {
		err = t.stopFunction()
	}
	t.server.Close()
	return errors.Join(err, os.RemoveAll(filepath.Dir(t.file)))
}
