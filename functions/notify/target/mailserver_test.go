package target_test

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/testkit/testprogram"
)

// python is the interpreter for which Debian installs the package python3-aiosmtpd.
const python = "/usr/bin/python3"

// startAiosmtpd runs testdata/smtpd.py on a listener, which it closes. It returns the file for the received message.
func startAiosmtpd(t *testing.T, l net.Listener, mode string) (received string) {
	t.Helper()
	defer l.Close()
	_, certificate := trustedCertificate(t)
	socket, err := l.(*net.TCPListener).File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	received = filepath.Join(t.TempDir(), "received")
	var output bytes.Buffer
	cmd := exec.Command(python, "testdata/smtpd.py", mode, certificate, received)
	cmd.ExtraFiles, cmd.Stdout, cmd.Stderr = []*os.File{socket}, &output, &output
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stdin.Close()
		if err := cmd.Wait(); err != nil || t.Failed() {
			t.Errorf("aiosmtpd ended with %v: %s", err, &output)
		}
	})
	return received
}

func TestMailArrivesAtRealServer(t *testing.T) {
	if out, err := exec.Command(python, "-c", "import aiosmtpd").CombinedOutput(); err != nil {
		testprogram.Missing(t, "aiosmtpd", fmt.Errorf("install python3-aiosmtpd: %w: %s", err, out))
	}
	tokens := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		const want = "client_id=app&client_secret=s3cret&grant_type=client_credentials&" +
			"scope=https%3A%2F%2Foutlook.office365.com%2F.default"
		if err := r.ParseForm(); err != nil || r.PostForm.Encode() != want {
			t.Errorf("the request for a token is %v, %v", r.PostForm, err)
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"token_type":"Bearer","expires_in":3599,"access_token":"t0ken"}`)
	}))
	defer tokens.Close()
	oauth := "username: mailbox, password_file: password, client_id: app, token_url: '" + tokens.URL + "'"
	for _, c := range []struct {
		name, mode, fields string
		onPort465          bool
	}{
		{"STARTTLS", "starttls", login, false},
		{"implicit TLS", "implicit", login + ", tls: implicit", false},
		{"XOAUTH2", "starttls", oauth, false},
		{"port 465", "implicit", login, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			if c.onPort465 {
				target.UseAsPort465(t, l)
			}
			received := startAiosmtpd(t, l, c.mode)
			err = mailTarget(t, l.Addr().String(), c.fields).Send(t.Context(), beaconMessage(t), noon)
			if err == nil || !strings.Contains(err.Error(), "b@example.org: 550") {
				t.Fatalf("got %v, want an error about the second recipient", err)
			}
			text, err := os.ReadFile(received)
			if err != nil {
				t.Fatal(err)
			}
			header, body := readMail(t, string(text))
			if header.Get("Delivered-To") != "ada@example.org" || !strings.Contains(body, "Critical: Beacon") {
				t.Errorf("got the message %s", text)
			}
		})
	}
}
