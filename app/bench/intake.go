package bench

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

var intakes = []Workload{
	intakeWorkload(1, 2_000, atLeast(100)),
	intakeWorkload(32, 20_000, atLeast(1000)),
	intakeWorkload(128, 20_000, atLeast(1000)),
}

func intakeWorkload(connections, n int, goal Goal) Workload {
	return Workload{
		Name: fmt.Sprintf("intake-%d", connections), Unit: requests, Goals: []Goal{goal},
		Does: "POST /api/v1/alerts over " + Counted(connections, "connection") +
			", each request answered after the commit",
		Baseline: "a bare net/http handler with one INSERT … ON CONFLICT per request",
		prepare: func(ctx context.Context, b *testbed) (sides, error) {
			p, err := b.startPair(ctx, pairOptions{})
			if err != nil {
				return sides{}, err
			}
			baseline, err := b.serveIntake()
			if err != nil {
				return sides{}, err
			}
			client := newClient(connections)
			post := func(db database, url string) func(context.Context) (Sample, error) {
				return func(ctx context.Context) (Sample, error) {
					if err := deleteAlerts(ctx, db); err != nil {
						return Sample{}, err
					}
					return load(ctx, connections, b.scaled(n), func(ctx context.Context, _ int) error {
						_, err := raise(ctx, client, url, federation.Medium) // the gate does not share this severity
						return err
					})
				}
			}
			return sides{
				own: post(p.db[primary], p.Sites[0].API), baseline: post(b.baselineDB, baseline.url),
				end: func() error { client.CloseIdleConnections(); return baseline.close() },
			}, nil
		},
	}
}

func newClient(connections int) *http.Client {
	return &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: connections, MaxConnsPerHost: connections}}
}

// raise sends a new alert to the API of a site and returns its ID.
func raise(ctx context.Context, client *http.Client, url string, s federation.Severity) (id string, err error) {
	data, err := json.Marshal(newAlert(s))
	if err != nil {
		return "", fmt.Errorf("encoding an alert: %w", err)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/api/v1/alerts", bytes.NewReader(data))
	if err != nil {
		return "", err
	}
	req.Header.Set("Content-Type", "application/json")
	body, err := do(client, req, http.StatusCreated)
	if err != nil {
		return "", err
	}
	var created struct {
		ID string `json:"id"`
	}
	return created.ID, json.Unmarshal(body, &created)
}

// get requests a URL and discards the response.
func get(ctx context.Context, client *http.Client, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return err
	}
	_, err = do(client, req, http.StatusOK)
	return err
}

// do sends a request and returns the body of the response. It returns an error if the response does not have the wanted
// status.
func do(client *http.Client, req *http.Request, want int) ([]byte, error) {
	res, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err == nil && res.StatusCode != want {
		err = fmt.Errorf("%s %s: %s: %s", req.Method, req.URL, res.Status, body)
	}
	return body, err
}

// httpServer is a running HTTP server on a free port.
type httpServer struct {
	url   string
	close func() error
}

func serve(handler http.HandlerFunc) (httpServer, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return httpServer{}, fmt.Errorf("listening: %w", err)
	}
	srv := &http.Server{Handler: handler, ReadHeaderTimeout: 5 * time.Second}
	ended := make(chan error, 1)
	go func() { ended <- srv.Serve(l) }()
	return httpServer{"http://" + l.Addr().String(), func() error {
		err := srv.Close()
		if end := <-ended; !errors.Is(end, http.ErrServerClosed) {
			err = errors.Join(err, end)
		}
		return err
	}}, nil
}

// serveIntake serves the simplest endpoint for new alerts: it decodes the body, stores one row and returns the alert.
func (b *testbed) serveIntake() (httpServer, error) {
	return serve(func(w http.ResponseWriter, r *http.Request) {
		var n federation.NewAlert
		if err := json.NewDecoder(r.Body).Decode(&n); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		now := time.Now()
		s := sharedAlert(primary, now)
		s.NewAlert = n
		row, err := alertRow(s, now)
		if err == nil {
			_, err = b.baselineDB.Exec(r.Context(), insertAlert, row...)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.WriteHeader(http.StatusCreated)
		_ = json.NewEncoder(w).Encode(s.Received(s.OriginID, now)) // fails if the client has gone
	})
}
