package peeradmit_test

import (
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/peeradmit"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/stream"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// slowCheck accepts all clients. While it is locked, a reload waits at its check of the connections.
type slowCheck struct {
	sync.Mutex
	account *server.Account
}

func (s *slowCheck) Check(c server.ClientAuthentication) bool {
	s.Lock()
	defer s.Unlock()
	c.RegisterUser(&server.User{Account: s.account})
	return true
}

func TestPeersAreAdmittedDuringReloadOfServer(t *testing.T) {
	t.Parallel()
	check := new(slowCheck)
	options := &server.Options{ServerName: string(own), JetStreamDomain: subject.Domain(own), StoreDir: t.TempDir(),
		CustomClientAuthentication: check}
	if err := options.ProcessConfigString("accounts { SITE { jetstream: enabled } }"); err != nil {
		t.Fatal(err)
	}
	s := natstest.StartOptions(t, options)
	var err error
	if check.account, err = s.LookupAccount("SITE"); err != nil {
		t.Fatal(err)
	}
	st := storetest.Open(t)
	storetest.AddPeer(t, st, own, peer, time.Now())
	bus, asker := natstest.Bus(t, s, own, "peeradmit"), natstest.Bus(t, s, own, "test")
	var attempts atomic.Int64 // each attempt reads the clock before its first request
	now := func() time.Time { attempts.Add(1); return time.Now() }
	r, err := function.Start(peeradmit.New(federation.Gate{MinSeverity: federation.High}, 0, stream.Limits{}, st, bus, now),
		bus, function.NewMetrics(prometheus.NewRegistry()), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the function admits peers", func() bool {
		_, err := function.Ask(t.Context(), asker, own, ask.AdmitPeers, ask.None{})
		return err == nil
	})

	check.Lock()
	reloaded, admitted := make(chan error, 1), make(chan error, 1)
	go func() { reloaded <- s.ReloadOptions(options.Clone()) }()
	natstest.Eventually(t, "JetStream has no responder", func() bool {
		_, err := asker.JetStream().Stream(t.Context(), subject.AlertStream(own))
		return errors.Is(err, nats.ErrNoResponders)
	})
	before := attempts.Load()
	go func() {
		_, err := function.Ask(t.Context(), asker, own, ask.AdmitPeers, ask.None{})
		admitted <- err
	}()
	natstest.Eventually(t, "the first attempt has ended", func() bool {
		return attempts.Load() > before+1 || len(admitted) > 0
	})
	check.Unlock()
	if err := errors.Join(<-reloaded, <-admitted, r.Stop(t.Context())); err != nil {
		t.Error(err)
	}
}
