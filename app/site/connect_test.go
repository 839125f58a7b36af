package site_test

import (
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/testkit/migrated"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
)

func TestStartRetriesOnlyTimeoutsOfDatabase(t *testing.T) {
	t.Parallel()
	listener, dsn := slowPostgres(t)
	s, err := settings.Load(map[string]string{
		"NATS_URL": natstest.Start(t, "site-a").ClientURL(), "FEDERATION_SITE_ID": "site-a", "DATABASE_URL": dsn,
		"FEDERATION_IDENTITY_DIR": t.TempDir(),
	})
	if err != nil {
		t.Fatal(err)
	}
	c := site.Config{Settings: s, Version: "0.0.1", Log: testlog.Logger(t, "sites"), Functions: []string{"alertquery"}}
	running, err := site.Start(t.Context(), c)
	if err != nil {
		t.Errorf("the start with a slow database failed: %v", err)
	} else {
		stop(t, running)
	}

	if err := listener.Close(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second) // retries would take a minute
	defer cancel()
	if _, err := site.Start(ctx, c); !errors.Is(err, syscall.ECONNREFUSED) || ctx.Err() != nil {
		t.Errorf("the start with a closed port returned %v, want its error before the deadline", err)
	}
}

// slowPostgres starts a proxy for a migrated database that never answers the first connection.
func slowPostgres(t *testing.T) (listener net.Listener, dsn string) {
	t.Helper()
	config, err := pgconn.ParseConfig(migrated.Postgres(t))
	if err != nil {
		t.Fatal(err)
	}
	if listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	forward := func(to io.Writer, from net.Conn) {
		defer from.Close()
		defer context.AfterFunc(t.Context(), func() { from.Close() })()
		if _, err := io.Copy(to, from); err != nil {
			t.Log("a connection of the proxy has ended:", err)
		}
	}
	context.AfterFunc(t.Context(), func() { listener.Close() })
	wg.Go(func() {
		for n := 0; ; n++ {
			client, err := listener.Accept()
			if err != nil {
				return // closed
			}
			if n == 0 {
				wg.Go(func() { forward(io.Discard, client) })
				continue
			}
			network, address := pgconn.NetworkAddress(config.Host, config.Port)
			server, err := net.Dial(network, address)
			if err != nil {
				t.Error(err)
				return
			}
			wg.Go(func() { forward(server, client) })
			wg.Go(func() { forward(client, server) })
		}
	})
	proxy := url.URL{
		Scheme: "postgres", User: url.UserPassword(config.User, config.Password), Host: listener.Addr().String(),
		Path: config.Database, RawQuery: "sslmode=disable&connect_timeout=2",
	}
	return listener, proxy.String()
}
