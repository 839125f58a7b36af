package target_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
)

func TestRetryAfterIsSecondsOrDate(t *testing.T) {
	now := time.Unix(1674087231, 0).UTC().Add(time.Hour) // the clock of the receiver is ahead of the time in send
	for header, want := range map[string]time.Duration{
		"90": 90 * time.Second, "99999999999": time.Hour, "-1": 0, "soon": 0, "2.5": 2500 * time.Millisecond,
		now.Add(90 * time.Second).Format(http.TimeFormat): 90 * time.Second,
		now.Add(48 * time.Hour).Format(http.TimeFormat):   time.Hour,
		now.Add(-time.Minute).Format(http.TimeFormat):     0,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", header)
			w.Header().Set("Date", now.Format(http.TimeFormat))
			w.WriteHeader(http.StatusTooManyRequests)
		}))
		t.Cleanup(server.Close)
		var failed *target.SendError
		if err := send(t, &receiver{Server: server}, "kind: slack", beacon); !errors.As(err, &failed) ||
			failed.RetryAfter != want {
			t.Errorf("%s: got %#v, want a delay of %s", header, err, want)
		}
	}
}

func TestWebhookHasAuthorizationFromFile(t *testing.T) {
	r := newReceiver(t, http.StatusOK)
	if err := send(t, r, "kind: json, secret_file: key, authorization_file: bearer", beacon); err != nil {
		t.Fatal(err)
	}
	if got := r.headers.Get("Authorization"); got != "Bearer s3cret" {
		t.Errorf("got the header %q", got)
	}
}

func TestErrorOmitsTokenThatReceiverRepeats(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = io.WriteString(w, strings.Repeat("no "+req.Header.Get("Authorization"), 20)) // the client may be gone
	}))
	t.Cleanup(server.Close)
	err := send(t, &receiver{Server: server}, "kind: slack, authorization_file: bearer", beacon)
	if err == nil || strings.Contains(err.Error(), "s3") || !strings.Contains(err.Error(), "no Bearer ***") {
		t.Errorf("got %v", err)
	}
}

func TestWebhookTrustsAuthorityInCAFile(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	config, file := ownAuthority(t)
	server.TLS = config
	server.StartTLS()
	t.Cleanup(server.Close)
	if err := send(t, &receiver{Server: server}, "kind: slack", beacon); err == nil || !strings.Contains(err.Error(), "in ca_file") {
		t.Errorf("without the file: got %v, want the remedy", err)
	}
	if err := send(t, &receiver{Server: server}, "kind: slack, ca_file: "+file, beacon); err != nil {
		t.Error(err)
	}
}

// ownAuthority returns the settings of a server on loopback whose certificate no system trusts, and a file with it.
func ownAuthority(t *testing.T) (config *tls.Config, file string) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, c, c, public, private)
	if err != nil {
		t.Fatal(err)
	}
	file = filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: private}}}, file
}
