package serve

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/kit/natslog"
	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
	"github.com/auroramesh/auroramesh/shared/fault"
)

var errNATS = errors.New("the NATS server failed")

// serverOptions reads the configuration of the NATS server of a site.
func serverOptions(s enrol.Site) (*server.Options, error) {
	opts, err := server.ProcessConfigFile(s.NATSFile)
	if err != nil {
		return nil, fault.New(fault.Invalid, "the configuration of the NATS server is not valid: %v", err)
	}
	return opts, nil
}

// startNATS starts the NATS server of a site with the files in its directory. A value from reload reloads them. If
// the server fails later, it calls fail with an error that wraps errNATS. link receives the errors in its log.
func startNATS(s enrol.Site, log *slog.Logger, fail func(error), link *uplink,
	reload <-chan os.Signal) (srv *server.Server, stop func(), err error) {
	sitesFile := filepath.Join(filepath.Dir(s.NATSFile), nats.AccessFile)
	sites, err := os.ReadFile(sitesFile)
	if err != nil {
		return nil, nil, fmt.Errorf("reading the list of sites: %w", err)
	}
	opts, err := serverOptions(s)
	if err != nil {
		return nil, nil, err
	}
	// The server opens its data before its port, and two servers would damage the data.
	if err := checkFree(opts.Host, opts.Port); err != nil {
		return nil, nil, err
	}
	opts.NoSigs = true
	if link.gaveUp || link.waits {
		disableRemotes(opts)
	}
	// The server would not open existing streams whose limits exceed the free space, which is usual after a full disk.
	isUnlimited := opts.JetStreamMaxStore <= 0 && hasStreams(opts.StoreDir)
	if isUnlimited {
		opts.JetStreamMaxStore = 1 << 50
	}
	running, end := context.WithCancel(context.Background())
	defer func() {
		if err != nil {
			end()
		}
	}()
	if err := link.pacer.Apply(running, opts); err != nil {
		return nil, nil, err
	}
	if srv, err = hubdial.NewServer(opts); err != nil {
		return nil, nil, fmt.Errorf("creating the NATS server: %w", err)
	}
	var fatal atomic.Pointer[error]
	onFatal := func(line string) {
		err := fmt.Errorf("%w: %s", errNATS, line)
		fatal.CompareAndSwap(nil, &err)
		fail(err)
	}
	logger := natslog.Logger{Log: log, Warnings: slog.LevelInfo, Skip: repeated(), OnFatal: onFatal,
		OnError: link.onError, OnNotice: link.pacer.OnNotice}
	srv.SetLoggerV2(logger, false, opts.Trace, false)
	srv.Start()
	if isUnlimited {
		opts.JetStreamMaxStore = -1 // as in the file, or each reload would fail; JetStream keeps its own copy
	}
	for fatal.Load() == nil && !srv.ReadyForConnections(100*time.Millisecond) {
		if !srv.Running() {
			fatal.CompareAndSwap(nil, &errNATS)
		}
	}
	if err := fatal.Load(); err != nil {
		srv.Shutdown()
		return nil, nil, *err
	}
	now, err := os.ReadFile(sitesFile)
	// A command can have changed the list while the server could not answer it.
	isOutdated := err != nil || !bytes.Equal(now, sites)
	var reloading sync.WaitGroup
	reloading.Go(func() {
		if isOutdated {
			reloadNATS(srv, log)
		}
		for {
			select {
			case <-reload:
				reloadNATS(srv, log)
			case <-running.Done():
				return
			}
		}
	})
	return srv, func() {
		end()
		reloading.Wait()
		srv.Shutdown()
		srv.WaitForShutdown()
	}, nil
}

func reloadNATS(srv *server.Server, log *slog.Logger) {
	if err := srv.Reload(); err != nil {
		log.Error("failed to reload the NATS server", "error", err)
		return
	}
	log.Info("NATS server reloaded")
}

// repeated returns a function that reports whether a line of the log is of a frequent kind, within a minute after the
// last such line that it let through. A revoked site and a route are dialled twice per second, and a stopping member of
// a cluster reports each consumer.
func repeated() func(line string) bool {
	kinds := []string{
		natsprivate.AuthenticationError, natsprivate.RouteFailed, natsprivate.StoreClosed, natsprivate.NoQuorum,
		natsprivate.FallingBehind,
	}
	logged := make([]atomic.Int64, len(kinds))
	return func(line string) bool {
		i := slices.IndexFunc(kinds, func(kind string) bool {
			return strings.Contains(line, kind) || hubdial.IsRejection(line)
		})
		if i < 0 {
			return false
		}
		now, last := time.Now().Unix(), logged[i].Load()
		return now-last < 60 || !logged[i].CompareAndSwap(last, now)
	}
}

// checkFree returns an error if the server could not listen for clients.
func checkFree(host string, port int) error {
	address := net.JoinHostPort(host, strconv.Itoa(max(port, 0)))
	l, err := net.Listen("tcp", address)
	if err != nil {
		return fault.New(fault.Conflict, "the NATS server cannot listen at %s (%v). If this site runs already, stop it. "+
			"Otherwise, change the port in AURORA_CLIENT_LISTEN in site.conf and in NATS_URL in site.env", address, err)
	}
	return l.Close()
}
