//go:build linux

package faults_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// effects records what a site sends to the outside about its critical alerts.
type effects struct {
	mu sync.Mutex
	// notified and called have the requests to the target and to the own function, by the ID of their alert.
	notified, called map[string][]effect
}

type effect struct {
	id        string // of the message or the event
	recovered bool
}

func (e *effects) add(to map[string][]effect, alertID string, one effect) {
	e.mu.Lock()
	defer e.mu.Unlock()
	to[alertID] = append(to[alertID], one)
}

// count returns about how many alerts have caused both a notification and a call.
func (e *effects) count() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return min(len(e.notified), len(e.called))
}

// total returns the number of all notifications and calls.
func (e *effects) total() (n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, byAlert := range []map[string][]effect{e.notified, e.called} {
		for _, all := range byAlert {
			n += len(all)
		}
	}
	return n
}

// addTarget starts a webhook, and adds it to the settings of a site that does not run yet.
func (m *mesh) addTarget(n *node) {
	m.t.Helper()
	n.effects = &effects{notified: map[string][]effect{}, called: map[string][]effect{}}
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var message struct {
			Data struct {
				Items []target.Item `json:"items"`
			} `json:"data"`
		}
		if err := json.NewDecoder(r.Body).Decode(&message); err != nil { // the sender was killed
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
		for _, item := range message.Data.Items {
			n.effects.add(n.effects.notified, item.Alert.ID, effect{r.Header.Get("Webhook-Id"), item.Recovered})
		}
	}))
	m.t.Cleanup(hook.Close)
	file := filepath.Join(m.dir, n.id+"-notify.yaml")
	m.fatal(os.WriteFile(file, fmt.Appendf(nil,
		"targets: {pager: {kind: json, url: %q, secret_file: %q, group_for: 1s, alerts: {min_severity: critical}}}",
		hook.URL, file+".secret"), 0o600))
	m.fatal(os.WriteFile(file+".secret", []byte("whsec_"+rand.Text()+rand.Text()[:6]), 0o600))
	n.env = append(n.env, "NOTIFY_FILE="+file)
}

// addFunction adds an own function to a running site, and answers its calls.
func (m *mesh) addFunction(n *node) {
	m.t.Helper()
	nc, err := n.connect(nats.MaxReconnects(-1), nats.ReconnectWait(250*time.Millisecond))
	m.fatal(err)
	m.t.Cleanup(nc.Close)
	handler := micro.HandlerFunc(func(msg micro.Request) {
		var e federation.FunctionEvent
		if json.Unmarshal(msg.Data(), &e) == nil { // otherwise the call counts as missed
			n.effects.add(n.effects.called, e.Alert.ID, effect{e.ID, e.Recovered})
			_ = msg.Respond([]byte("{}")) // the site repeats the call
		}
	})
	// Without a service, the site would report a missing replica after a minute without calls.
	_, err = micro.AddService(nc, micro.Config{Name: "ticket", Version: "1.0.0", Endpoint: &micro.EndpointConfig{
		Subject: subject.Function(federation.SiteID(n.id), "fn", "ticket"), Handler: handler,
	}})
	m.fatal(err)
	natstest.Within(m.t, time.Minute, n.id+" has the function", func() bool {
		_, err := n.api.SaveFunction(m.t.Context(), federation.OwnFunction{
			Name: "ticket", On: []federation.FunctionTrigger{federation.OnAlert}, Query: "severity:critical",
			MaxTLP: federation.TLPRed, TimeoutSeconds: 5,
		})
		return err == nil
	})
}

// missed returns the IDs of the critical alerts without a notification, and of those without a call.
func (m *mesh) missed(n *node) (notifications, calls []string) {
	m.t.Helper()
	ids, err := n.column(m.t.Context(), "SELECT id FROM alerts WHERE severity = 'critical'")
	m.fatal(err)
	n.effects.mu.Lock()
	defer n.effects.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return len(n.effects.notified[id]) > 0 }),
		slices.DeleteFunc(ids, func(id string) bool { return len(n.effects.called[id]) > 0 })
}

// verifyEffects waits until each critical alert of a site has caused a notification and a call, unless the site has
// lost events. A repetition must be recognisable. It returns the number of repeated messages and of repeated calls.
func (m *mesh) verifyEffects(n *node) (messages, calls int) {
	m.t.Helper()
	unsent, uncalled := m.missed(n)
	for end := time.Now().Add(90 * time.Second); len(unsent)+len(uncalled) > 0 && !n.backups.hasLostStreams.Load(); {
		if time.Now().After(end) {
			m.t.Errorf("%s has missed the notifications %v and the calls %v", n.id, unsent, uncalled)
			break
		}
		m.fatal(backoff.Sleep(m.t.Context(), 500*time.Millisecond))
		unsent, uncalled = m.missed(n)
	}
	n.effects.mu.Lock()
	defer n.effects.mu.Unlock()
	repeated := map[string]bool{}
	for id, all := range n.effects.notified {
		for _, e := range all[1:] {
			if repeated[all[0].id] = true; e.id != all[0].id && !e.recovered && !n.backups.hasLostStreams.Load() {
				m.t.Errorf("%s has notified of %s again without saying so: %v", n.id, id, all)
			}
		}
	}
	for id, all := range n.effects.called {
		if calls += len(all) - 1; slices.ContainsFunc(all, func(e effect) bool { return e.id != all[0].id }) {
			m.t.Errorf("%s has called the function for %s with several event IDs: %v", n.id, id, all)
		}
	}
	m.t.Logf("%s: %d alerts notified, %d missed, %d messages repeated; %d called, %d missed, %d repeated; lost streams: %t",
		n.id, len(n.effects.notified), len(unsent), len(repeated), len(n.effects.called), len(uncalled), calls,
		n.backups.hasLostStreams.Load())
	return len(repeated), calls
}
