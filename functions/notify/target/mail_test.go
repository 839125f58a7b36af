package target_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"mime/quotedprintable"
	"net"
	"net/http/httptest"
	"net/mail"
	"net/textproto"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// trustedCertificate returns a certificate for 127.0.0.1 that the test trusts, and a file with it and its key. Go reads
// the trusted certificates only once, so each call returns the same one.
func trustedCertificate(t *testing.T) (config *tls.Config, file string) {
	t.Helper()
	if runtime.GOOS == "darwin" || runtime.GOOS == "windows" {
		t.Skip("Go reads SSL_CERT_FILE only on other systems")
	}
	web := httptest.NewTLSServer(nil) // only for its certificate
	web.Close()
	private, err := x509.MarshalPKCS8PrivateKey(web.TLS.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	file = filepath.Join(t.TempDir(), "server.pem")
	if err := os.WriteFile(file, append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SSL_CERT_FILE", file)
	return web.TLS, file
}

// mailbox is an SMTP server that serves one connection at a time.
type mailbox struct {
	withoutTLS   bool
	onPort465    bool
	replies      map[string]string // by command; they replace the usual ones
	confirmAfter time.Duration

	commands []string
	message  string
}

// send sends a message to the mailbox. The parameter fields has further fields of the target.
func (m *mailbox) send(t *testing.T, fields string, message target.Message) error {
	t.Helper()
	certificate, _ := trustedCertificate(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if m.onPort465 {
		target.UseAsPort465(t, l)
	}
	ended := make(chan struct{})
	defer func() { _ = l.Close(); <-ended }()
	go func() {
		defer close(ended)
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			m.serve(conn, certificate)
			conn.Close()
		}
	}()
	return mailTarget(t, l.Addr().String(), fields).Send(t.Context(), message, noon)
}

func (m *mailbox) serve(conn net.Conn, certificate *tls.Config) {
	c := textproto.NewConn(conn)
	reply := func(text string) { _ = c.PrintfLine("%s", text) } // the client may be gone
	reply("220 test")
	for {
		line, err := c.ReadLine()
		if err != nil {
			return
		}
		m.commands = append(m.commands, line)
		switch verb, _, _ := strings.Cut(line, " "); {
		case m.replies[line] != "":
			reply(m.replies[line])
		case verb == "EHLO" && !m.withoutTLS:
			reply("250-test\r\n250-AUTH CRAM-MD5 LOGIN PLAIN\r\n250 STARTTLS")
		case verb == "STARTTLS":
			reply("220 go ahead")
			c = textproto.NewConn(tls.Server(conn, certificate))
		case verb == "AUTH":
			reply("235 welcome")
		case verb == "DATA":
			reply("354 send it")
			data, err := io.ReadAll(c.DotReader())
			if err != nil {
				return
			}
			m.message = string(data)
			<-time.After(m.confirmAfter)
			reply("250 accepted")
		case verb == "QUIT":
			reply("221 bye")
			return
		default:
			reply("250 ok")
		}
	}
}

const login = "username: soc, password_file: password"

// mailTarget returns a target with two recipients.
func mailTarget(t *testing.T, server, fields string) *target.Target {
	t.Helper()
	f, err := target.Read(write(t, "targets: {x: {kind: mail, server: '"+server+"', from: soc@example.org, "+
		"to: [Ada <ada@example.org>, b@example.org], alerts: , "+fields+"}}"))
	if err != nil {
		t.Fatal(err)
	}
	return f.Targets["x"]
}

// beaconMessage returns a message about the alert beacon.
func beaconMessage(t *testing.T) target.Message {
	t.Helper()
	f := &target.File{Console: "https://soc-a.example"}
	one, err := f.AlertNotification(&target.Target{}, "site-a", federation.NotifyAlert, beacon.Alert("id-1", noon), noon)
	if err != nil {
		t.Fatal(err)
	}
	message, err := f.NewMessage(federation.Identity{ID: "site-a", Name: "Zürich\r\nBcc: evil@example.org"},
		federation.NotificationMessage{
			ID: "msg_1", Count: 1, At: noon, First: []federation.Notification{one},
			Groups: []federation.NotificationGroup{{Kind: federation.NotifyAlert, Label: "critical", Count: 1}},
		})
	if err != nil {
		t.Fatal(err)
	}
	return message
}

// readMail returns the header and the decoded body of an e-mail.
func readMail(t *testing.T, text string) (mail.Header, string) {
	t.Helper()
	got, err := mail.ReadMessage(strings.NewReader(text))
	if err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	body, err := io.ReadAll(quotedprintable.NewReader(got.Body))
	if err != nil {
		t.Fatalf("%v: %s", err, text)
	}
	return got.Header, string(body)
}

func TestMailIsSentWithTLS(t *testing.T) {
	var m mailbox
	if err := m.send(t, login, beaconMessage(t)); err != nil {
		t.Fatal(err)
	}
	header, body := readMail(t, m.message)
	if header.Get("Message-ID") != "<msg_1@example.org>" || header.Get("Bcc") != "" ||
		header.Get("Auto-Submitted") != "auto-generated" || !strings.Contains(body, "Critical: Beacon") {
		t.Errorf("got the message %s", m.message)
	}
	if all := strings.Join(m.commands, "\n"); m.commands[1] != "STARTTLS" ||
		!strings.HasPrefix(m.commands[3], "AUTH PLAIN") || strings.Count(all, "RCPT TO:<") != 2 {
		t.Errorf("got the commands\n%s", all)
	}
}

func TestMailIsSentWithoutTLSOnlyIfTargetSaysSo(t *testing.T) {
	m := mailbox{withoutTLS: true}
	if err := m.send(t, login, beaconMessage(t)); err == nil || !strings.Contains(err.Error(), "STARTTLS") ||
		len(m.commands) != 1 {
		t.Errorf("got %v, and the server got %q", err, m.commands)
	}
	if err := m.send(t, "tls: none", beaconMessage(t)); err != nil || m.message == "" {
		t.Errorf("with tls: none, got %v, and the server got %q", err, m.commands)
	}
}

func TestMailUsesSTARTTLSIfServerOnPort465GreetsWithoutTLS(t *testing.T) {
	m := mailbox{onPort465: true}
	if err := m.send(t, "", beaconMessage(t)); err != nil || !slices.Contains(m.commands, "STARTTLS") {
		t.Errorf("got %v and the commands %q", err, m.commands)
	}
}

func TestMailUsesPlainIfServerAnnouncesNoMechanism(t *testing.T) {
	m := mailbox{replies: map[string]string{"EHLO soc-a.example": "250-test\r\n250-AUTH=PLAIN\r\n250 STARTTLS"}}
	err := m.send(t, login+", helo: soc-a.example", beaconMessage(t))
	if err != nil || !strings.HasPrefix(m.commands[3], "AUTH PLAIN") {
		t.Errorf("got %v and the commands %q", err, m.commands)
	}
}

func TestGreetingHasFullName(t *testing.T) {
	for fields, want := range map[string]string{"": ".", "helo: soc-a.example": "EHLO soc-a.example"} {
		var m mailbox
		if err := m.send(t, fields, beaconMessage(t)); err != nil || !strings.Contains(m.commands[0], want) {
			t.Errorf("%q: got %v and the commands %q", fields, err, m.commands)
		}
	}
}

func TestMailHasNoForeignLinks(t *testing.T) {
	var m mailbox
	message := beaconMessage(t)
	message.Items[0].Text += " www.evil.example evil.example/login cmd.exe"
	if err := m.send(t, "", message); err != nil {
		t.Fatal(err)
	}
	_, body := readMail(t, m.message)
	if strings.Contains(body, "evil.example") || !strings.Contains(body, "http[://]evil[.]example") ||
		!strings.Contains(body, "cmd.exe") || !strings.Contains(body, "https://soc-a.example/alerts/id-1") {
		t.Errorf("got %s", body)
	}
}

func TestRejectedRecipientDoesNotStopMailToOthers(t *testing.T) {
	m := mailbox{replies: map[string]string{"RCPT TO:<ada@example.org>": "550 no such user"}}
	err := m.send(t, "", beaconMessage(t))
	var partial *target.RecipientError
	if !errors.As(err, &partial) || !strings.Contains(err.Error(), "ada@example.org") ||
		m.message == "" {
		t.Errorf("got %v, and the server got %q", err, m.commands)
	}
}

func TestRetryOfMailGoesOnlyToRecipientsWithoutIt(t *testing.T) {
	first, message := mailbox{replies: map[string]string{"RCPT TO:<ada@example.org>": "452 full"}}, beaconMessage(t)
	var partial *target.RecipientError
	if err := first.send(t, "", message); !errors.As(err, &partial) || first.message == "" {
		t.Fatalf("got %v, and the server got %q", err, first.commands)
	}
	var second mailbox
	message.AcceptedBy = partial.AcceptedBy
	err := second.send(t, "", message)
	if all := strings.Join(second.commands, "\n"); err != nil || second.message == "" ||
		!strings.Contains(all, "<ada@example.org>") || strings.Contains(all, "<b@example.org>") {
		t.Errorf("got %v, and the server got %q", err, second.commands)
	}
}

func TestOnlyRejectionOfContentIsBlamedOnMail(t *testing.T) {
	for want, replies := range map[bool]map[string]string{
		true:  {"DATA": "554 looks like spam"},
		false: {"RCPT TO:<ada@example.org>": "550 no relay", "RCPT TO:<b@example.org>": "550 no relay"},
	} {
		m := mailbox{replies: replies}
		var failed *target.SendError
		if err := m.send(t, "", beaconMessage(t)); !errors.As(err, &failed) || failed.Rejected != want {
			t.Errorf("%v: got %#v", replies, err)
		}
	}
}

func TestMailWaitsForSlowConfirmation(t *testing.T) {
	plaintest.Long(t)
	m := mailbox{confirmAfter: 12 * time.Second}
	if err := m.send(t, "", beaconMessage(t)); err != nil {
		t.Error(err)
	}
}
