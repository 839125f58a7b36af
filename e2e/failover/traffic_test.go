//go:build linux

package failover_test

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// traffic raises alerts, and checks that each accepted one arrives once.
type traffic struct {
	*lab
	mu       sync.Mutex
	raised   int
	accepted map[string]time.Time       // by title, when the request began
	notified map[string]map[string]bool // by title, the IDs of the messages
	rejected []error
	// notifiedAt has the time of the first notification, by title.
	notifiedAt map[string]time.Time
}

var loadTitle = regexp.MustCompile(`load-\d+-end`)

// newTraffic lets a site that has not started yet notify each alert.
func newTraffic(h *host) *traffic {
	tr := &traffic{lab: h.lab, accepted: map[string]time.Time{}, notified: map[string]map[string]bool{}}
	tr.notifiedAt = map[string]time.Time{}
	target := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil { // the sender was killed
			return
		}
		tr.mu.Lock()
		defer tr.mu.Unlock()
		for _, title := range loadTitle.FindAllString(string(body), -1) {
			tr.notified[title][r.Header.Get("Webhook-Id")] = true
			tr.notifiedAt[title] = cmp.Or(tr.notifiedAt[title], time.Now())
		}
	}))
	check(h.t, errors.Join(target.Listener.Close(), h.router.within(func() (err error) {
		target.Listener, err = net.Listen("tcp", routerAddress+":0")
		return err
	})))
	target.Start()
	h.t.Cleanup(target.Close)
	env, targets := filepath.Join(h.dir, "site.env"), filepath.Join(h.dir, "notify.yaml")
	h.write(filepath.Join(h.dir, "hook.secret"), "whsec_"+base64.StdEncoding.EncodeToString([]byte(rand.Text())))
	h.write(targets, "targets:\n  hook: {kind: json, url: '"+target.URL+"', secret_file: hook.secret, alerts: {min_severity: critical}}\n"+
		h.moreTargets)
	h.write(env, h.read(env)+"NOTIFY_FILE="+targets+"\n")
	return tr
}

// notifiedEvery is the number of alerts of which one is critical. More would be notified as a summary.
const notifiedEvery = 20

// raise raises one alert, and records the result.
func (tr *traffic) raise(api *apiclient.Client) (isAccepted bool) {
	tr.mu.Lock()
	a := federation.NewAlert{Title: fmt.Sprintf("load-%d-end", tr.raised), Source: "test", Severity: federation.High}
	if tr.raised%notifiedEvery == 0 {
		a.Severity, tr.notified[a.Title] = federation.Critical, map[string]bool{}
	}
	tr.raised++
	tr.mu.Unlock()
	began := time.Now()
	ctx, cancel := context.WithTimeout(tr.t.Context(), 20*time.Second)
	defer cancel()
	_, err := api.RaiseRecord(ctx, a)
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if err == nil {
		tr.accepted[a.Title] = began
	} else {
		tr.rejected = append(tr.rejected, fmt.Errorf("at %s: %w", began.Format(time.StampMilli), err))
	}
	return err == nil
}

// run raises an alert per pause through each client, until stop is called.
func (tr *traffic) run(pause time.Duration, clients ...*apiclient.Client) (stop func()) {
	ctx, cancel := context.WithCancel(tr.t.Context())
	var all sync.WaitGroup
	all.Go(func() {
		for backoff.Sleep(ctx, pause) == nil {
			for _, api := range clients {
				all.Go(func() { tr.raise(api) })
			}
		}
	})
	stop = func() { cancel(); all.Wait() }
	tr.t.Cleanup(stop)
	return stop
}

// arrives waits until the sites have all alerts that were accepted so far, and these are notified. It returns the
// alerts of all sites.
func (tr *traffic) arrives(sites ...*apiclient.Client) (stored []federation.Alert) {
	tr.t.Helper()
	tr.mu.Lock()
	wanted := slices.Collect(maps.Keys(tr.accepted))
	tr.mu.Unlock()
	for i, api := range sites {
		found := map[string]federation.Alert{}
		tr.await(func() error {
			list, err := apiclient.All(tr.t.Context(), func(ctx context.Context, p ask.Page) (ask.List[federation.Alert], error) {
				return api.Alerts(ctx, ask.AlertFilter{Page: p})
			})
			for _, a := range list.Items {
				check(tr.t, expect(nil, cmp.Or(found[a.Title].ID, a.ID) == a.ID, "site %d has %s twice", i, a.Title))
				found[a.Title] = a
			}
			missing := slices.DeleteFunc(slices.Clone(wanted), func(title string) bool { return found[title].ID != "" })
			return expect(err, len(missing) == 0, "site %d lacks %d alerts", i, len(missing))
		})
		stored = slices.AppendSeq(stored, maps.Values(found))
	}
	tr.await(func() error {
		tr.mu.Lock()
		defer tr.mu.Unlock()
		for _, title := range wanted {
			if ids := tr.notified[title]; ids != nil && len(ids) != 1 {
				return fmt.Errorf("%s is in %d notifications, want one", title, len(ids))
			}
		}
		return nil
	})
	return stored
}

// flows checks that each site accepts an alert, and that all alerts arrive.
func (tr *traffic) flows(sites ...*apiclient.Client) {
	tr.t.Helper()
	for _, api := range sites {
		tr.await(func() error { return expect(nil, tr.raise(api), "a site accepts no alert") })
	}
	tr.arrives(sites...)
}

// longestNotification returns the longest delay in seconds of the notification about a request since a time.
func (tr *traffic) longestNotification(since time.Time) (longest float64) {
	const groupFor = 5 * time.Second // the default
	tr.mu.Lock()
	defer tr.mu.Unlock()
	for title, at := range tr.notifiedAt {
		if began := tr.accepted[title]; began.After(since) {
			longest = max(longest, (at.Sub(began) - groupFor).Seconds())
		}
	}
	return longest
}
