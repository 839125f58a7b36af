package site_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/app/site"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/migrated"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestDefaultSettingsContainDefaultStoreLimits(t *testing.T) {
	s, err := settings.Load(map[string]string{"DATABASE_URL": "postgres://u@127.0.0.1:1/d"})
	if err != nil {
		t.Fatal(err)
	}
	if got := site.Limits(s); got != store.DefaultLimits {
		t.Errorf("the limits are %+v, want %+v", got, store.DefaultLimits)
	}
	s.DatabaseURL = "sqlite:" + filepath.Join(t.TempDir(), "x.db")
	st, err := site.OpenStore(t.Context(), s)
	if err != nil {
		t.Fatal(err)
	}
	if err := st.Close(); err != nil {
		t.Error(err)
	}
}

func TestBusyHTTPPortNamesItsSetting(t *testing.T) {
	s, err := settings.Load(map[string]string{
		"NATS_URL": natstest.Start(t, "site-b").ClientURL(), "FEDERATION_SITE_ID": "site-b",
		"HTTP_LISTEN":  strings.TrimPrefix(start(t, "gateway").url, "http://"),
		"DATABASE_URL": "sqlite::memory:", "FEDERATION_IDENTITY_DIR": t.TempDir(),
	})
	if err != nil {
		t.Fatal(err)
	}
	_, err = site.Start(t.Context(), site.Config{
		Settings: s, Version: "0.0.1", Log: testlog.Logger(t, "sites"), Functions: []string{"gateway"},
	})
	if err == nil || !strings.Contains(err.Error(), "change HTTP_LISTEN") {
		t.Errorf("got %v, want an error that names HTTP_LISTEN", err)
	}
}

// certificateFiles writes a certificate for 127.0.0.1 that is valid for ten days, and its key. It returns their paths
// and the certificate authority.
func certificateFiles(t *testing.T) (cert, key string, signer *x509.CertPool) {
	t.Helper()
	a, err := authority.Create(t.TempDir(), "site-a", nil, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := a.ServerPair(time.Now(), 10*24*time.Hour)
	ca, err2 := a.Cert()
	cert, key, signer = filepath.Join(t.TempDir(), "http.crt"), filepath.Join(t.TempDir(), "http.key"), x509.NewCertPool()
	if err := errors.Join(err, err2, a.Close(), os.WriteFile(cert, pair.Cert, 0o600),
		os.WriteFile(key, pair.Key, 0o600)); err != nil {
		t.Fatal(err)
	}
	signer.AppendCertsFromPEM(ca)
	return cert, key, signer
}

func TestOnlyGatewayReportsExpiryOfAPICertificate(t *testing.T) {
	cert, key, signer := certificateFiles(t)
	s, err := settings.Load(map[string]string{
		"NATS_URL": natstest.Start(t, "site-a").ClientURL(), "FEDERATION_SITE_ID": "site-a", "HTTP_LISTEN": "127.0.0.1:0",
		"HTTP_TLS_CERT_FILE": cert, "HTTP_TLS_KEY_FILE": key,
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	for name, want := range map[string]int{"gateway": 1, "deadletters": 0} {
		running, err := site.Start(ctx, site.Config{Settings: s, Version: "0.0.1", Functions: []string{name},
			Log: testlog.Logger(t, "sites")})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { stop(t, running) })
		families, err := running.Metrics().Gather()
		if err != nil {
			t.Fatal(err)
		}
		got := 0
		for _, f := range families {
			if f.GetName() == "aurora_certificate_expiry_timestamp_seconds" {
				got = len(f.GetMetric())
			}
		}
		if got != want {
			t.Errorf("%s reports the expiry of %d certificates, want %d", name, got, want)
		}
		if name != "gateway" {
			continue
		}
		client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: signer}}}
		res, err := client.Get("https://" + running.Addr() + "/health")
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(res.Body)
		if err := errors.Join(err, res.Body.Close()); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(body), cert+" expires in 9 days") {
			t.Errorf("/health says %s", body)
		}
		client.CloseIdleConnections()
	}
}

func TestErrorForMissingNATSFileShowsSetting(t *testing.T) {
	const missing = "missing" // relative, because errors shorten long values
	t.Chdir(t.TempDir())
	for name, s := range map[string]settings.Settings{"NATS_CREDS": {NATSCreds: missing}, "NATS_NKEY": {NATSNkey: missing},
		"NATS_CA": {NATSCA: missing}} {
		if _, err := site.NATSOptions(s); !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "invalid "+name+` "`+missing+`": use `) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestErrorForMissingCertificateShowsSetting(t *testing.T) {
	const missing = "missing.pem" // relative, because errors shorten long values
	t.Chdir(t.TempDir())
	s, err := settings.Load(map[string]string{"HTTP_TLS_CERT_FILE": missing, "HTTP_TLS_KEY_FILE": missing,
		"HTTP_LISTEN": "127.0.0.1:0", "NATS_URL": natstest.Start(t, "site-a").ClientURL()})
	if err != nil {
		t.Fatal(err)
	}
	_, err = site.Start(t.Context(), site.Config{Settings: s, Version: "0.0.1", Functions: []string{"gateway"},
		Log: testlog.Logger(t, "sites")})
	if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), `invalid HTTP_TLS_CERT_FILE "`+missing+`": use `) {
		t.Errorf("the error is %v", err)
	}
}

// A cluster drops requests while it elects its leader. Here a mapping leads one to a subscriber that never answers.
func TestSiteStartsIfJetStreamDropsRequest(t *testing.T) {
	natstest.Long(t)
	srv := natstest.Start(t, "site-a")
	nc := natstest.Bus(t, srv, "site-a", "test").Conn()
	dropped, err := nc.SubscribeSync("dropped")
	request := "$JS.API.STREAM.INFO." + subject.RestrictionStream("site-a")
	if err := errors.Join(err, nc.Flush(), srv.GlobalAccount().AddMapping(request, "dropped")); err != nil {
		t.Fatal(err)
	}
	s, err := settings.Load(map[string]string{
		"NATS_URL": srv.ClientURL(), "FEDERATION_SITE_ID": "site-a",
		"DATABASE_URL": migrated.SQLite(t, filepath.Join(t.TempDir(), "site.db")),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), natstest.Limit)
	defer cancel()
	running, err := site.Start(ctx, site.Config{Settings: s, Version: "0.0.1", Functions: []string{"alertquery"},
		Log: testlog.Logger(t, "sites")})
	if err != nil {
		t.Fatal(err)
	}
	stop(t, running)
	if _, err := dropped.NextMsg(natstest.Limit); err != nil {
		t.Errorf("no request was dropped: %v", err)
	}
}
