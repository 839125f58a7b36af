package bench

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/app/demo"
	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Kinds of workers. A worker is a separate process of this program, so that its processor time and memory can be
// measured.
const (
	serverWorker     = "server"     // a NATS server; the argument is its configuration file
	demoWorker       = "demo"       // the demo; the argument is the number of sites
	siteWorker       = "site"       // all functions of a site; see runSite
	subscriberWorker = "subscriber" // a subscriber that ignores all gossip; the argument is the URL of the NATS server
)

// addresses contains the addresses of a NATS server. A worker writes them as a line of JSON as soon as it is ready.
type addresses struct {
	Client  string `json:"client"`  // URL
	Leaf    string `json:"leaf"`    // host:port; empty if the server accepts no leafnodes
	Gateway string `json:"gateway"` // host:port; empty if the server has no gateway
	Monitor string `json:"monitor"` // URL; empty if the server has no monitoring port
}

// RunWorker runs a worker until its input ends. This happens at the latest when the benchmark exits.
func RunWorker(kind, argument string, in io.Reader, out io.Writer) (err error) {
	var start func(string) (addresses, func() error, error)
	switch kind {
	case serverWorker:
		start = startServer
	case demoWorker:
		start = startDemo
	case subscriberWorker:
		start = startSubscriber
	case siteWorker:
		return runSite(argument, in, out)
	default:
		return fmt.Errorf("invalid worker %q: use %s, %s, %s or %s",
			kind, serverWorker, demoWorker, siteWorker, subscriberWorker)
	}
	where, stop, err := start(argument) // if it fails, the process exits
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	if err := json.NewEncoder(out).Encode(where); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

func startServer(configFile string) (where addresses, stop func() error, err error) {
	o, err := server.ProcessConfigFile(configFile)
	if err != nil {
		return where, nil, fmt.Errorf("reading %s: %w", configFile, err)
	}
	o.NoSigs = true
	s, err := server.NewServer(o)
	if err != nil {
		return where, nil, fmt.Errorf("creating a NATS server: %w", err)
	}
	s.Start()
	if !s.ReadyForConnections(10 * time.Second) {
		return where, nil, errors.New("the NATS server did not start within 10s")
	}
	v, err := s.Varz(nil)
	if err != nil {
		return where, nil, fmt.Errorf("reading the addresses of the NATS server: %w", err)
	}
	where.Client = s.ClientURL()
	if v.LeafNode.Port != 0 {
		where.Leaf = "127.0.0.1:" + strconv.Itoa(v.LeafNode.Port)
	}
	if a := s.GatewayAddr(); a != nil {
		where.Gateway = a.String()
	}
	if a := s.MonitorAddr(); a != nil {
		where.Monitor = "http://" + a.String()
	}
	return where, func() error { s.Shutdown(); s.WaitForShutdown(); return nil }, nil
}

func startDemo(sites string) (where addresses, stop func() error, err error) {
	n, err := strconv.Atoi(sites)
	if err != nil {
		return where, nil, fmt.Errorf("invalid number of sites %q: %w", sites, err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	d, err := demo.Start(ctx, demo.Options{Sites: n, Version: "0.0.0", Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return where, nil, err
	}
	return addresses{Client: d.Sites[0].NATS}, func() error { return stopWithin(stopTimeout, d.Stop) }, nil
}

func startSubscriber(url string) (where addresses, stop func() error, err error) {
	nc, err := nats.Connect(url)
	if err != nil {
		return where, nil, fmt.Errorf("connecting to %s: %w", url, err)
	}
	if _, err := nc.Subscribe(subject.AllHealth, func(*nats.Msg) {}); err != nil {
		return where, nil, fmt.Errorf("subscribing: %w", err)
	}
	if err := nc.Flush(); err != nil {
		return where, nil, fmt.Errorf("subscribing: %w", err)
	}
	return addresses{Client: url}, func() error { nc.Close(); return nil }, nil
}

// runSite runs all functions of a site with the settings in the environment. The first line of input starts a profile,
// the next line ends it, and so on. The names of the profile files begin with the given path. After each line, runSite
// writes the same line of output as when it became ready.
func runSite(profile string, in io.Reader, out io.Writer) (err error) {
	env := map[string]string{}
	for _, pair := range os.Environ() {
		name, value, _ := strings.Cut(pair, "=")
		env[name] = value
	}
	set, err := settings.Load(env)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	s, err := site.Start(ctx, site.Config{Settings: set, Version: "0.0.0", Log: log})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopWithin(stopTimeout, s.Stop)) }()
	if err := s.Ready(ctx); err != nil {
		return err
	}
	confirm := func() error { return json.NewEncoder(out).Encode(addresses{Client: set.NATSURL}) }
	if err := confirm(); err != nil {
		return err
	}
	var end func() error
	for lines := bufio.NewScanner(in); lines.Scan(); {
		if end == nil {
			end, err = startProfile(profile)
		} else {
			err, end = end(), nil
		}
		if err := errors.Join(err, confirm()); err != nil {
			return err
		}
	}
	return nil
}

// stopWithin calls stop with a context that ends after the timeout.
func stopWithin(timeout time.Duration, stop func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return stop(ctx)
}
