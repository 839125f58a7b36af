package target

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"os"
	"slices"
	"strings"
	"time"

	gomail "github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"

	"github.com/auroramesh/auroramesh/internal/kit/cafile"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/internal/kit/textutil"
)

// sendMail sends a message by SMTP to the recipients that do not have it yet.
func (t *Target) sendMail(ctx context.Context, m Message, now time.Time) error {
	msg, err := t.newMail(m, now)
	if err != nil {
		return &SendError{Reason: err.Error()}
	}
	host, port, err := net.SplitHostPort(t.Server)
	if err != nil {
		return mailError("connecting", err)
	}
	ctx, closeConnections := context.WithCancel(ctx)
	defer closeConnections()
	mode := t.TLS
	if mode == "" && port == implicitTLSPort {
		mode = implicitTLS
	}
	c, err := t.openSession(ctx, host, mode)
	if mode != t.TLS && errors.As(err, new(tls.RecordHeaderError)) { // the server greets without TLS
		c, err = t.openSession(ctx, host, startTLS)
	}
	if err != nil {
		err = mailError("connecting", cafile.WithRemedy(err, "ca_file"))
	} else if err = t.authenticate(ctx, c, host); err != nil {
		err = mailError("authentication", err)
	} else {
		err = transfer(c, msg, m.AcceptedBy)
		_ = c.Quit() // its result does not change whether the server has the message
	}
	if failed := new(SendError); errors.As(err, &failed) && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		failed.Reason = fmt.Sprintf("the server did not finish within %s: %s", t.Timeout(), failed.Reason)
	}
	return err
}

// openSession connects, greets the server and starts TLS. The certificate must be valid for host. The parameter mode is
// a value of [Target.TLS]. The connection is closed when ctx ends.
func (t *Target) openSession(ctx context.Context, host, mode string) (*smtp.Client, error) {
	roots, err := cafile.Read(t.CAFile)
	if err != nil {
		return nil, fmt.Errorf("ca_file: %w", err)
	}
	config := &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12, RootCAs: roots}
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", t.Server)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { raw.Close() }) // the library watches ctx only while it dials
	conn, policy := raw, gomail.TLSMandatory
	switch mode {
	case implicitTLS:
		secure := tls.Client(raw, config)
		if err := secure.HandshakeContext(ctx); err != nil {
			raw.Close()
			return nil, err
		}
		conn, policy = secure, gomail.NoTLS
	case noTLS:
		policy = gomail.NoTLS
	}
	options := []gomail.Option{
		gomail.WithDialContextFunc(func(context.Context, string, string) (net.Conn, error) { return conn, nil }),
		gomail.WithTLSPolicy(policy), gomail.WithTimeout(t.Timeout()), gomail.WithHELO(t.greeting(conn)),
		gomail.WithTLSConfig(config),
	}
	client, err := gomail.NewClient(host, options...)
	if err != nil {
		return nil, err
	}
	return client.DialToSMTPClientWithContext(ctx)
}

// authenticate logs in if the target has a username. For a password, it uses LOGIN if the server offers this but not
// PLAIN, and PLAIN otherwise, because some servers accept PLAIN without announcing it in the standard form.
func (t *Target) authenticate(ctx context.Context, c *smtp.Client, host string) error {
	if t.Username == "" {
		return nil
	}
	password, err := textfile.ReadSecret(t.PasswordFile)
	if err != nil {
		return fmt.Errorf("password_file: %w", err)
	}
	if t.TokenURL != "" {
		return t.authenticateWithToken(ctx, c, password)
	}
	_, offer := c.Extension("AUTH")
	if all := strings.Fields(strings.ToUpper(offer)); slices.Contains(all, "LOGIN") && !slices.Contains(all, "PLAIN") {
		return c.Auth(smtp.LoginAuth(t.Username, password, host, false))
	}
	return c.Auth(smtp.PlainAuth("", t.Username, password, host, false))
}

// greeting returns the name of this machine for EHLO. RFC 5321 requires a name with a domain, or else the address.
func (t *Target) greeting(conn net.Conn) string {
	if t.Helo != "" {
		return t.Helo
	}
	if name, err := os.Hostname(); err == nil && strings.Contains(name, ".") && hostName.MatchString(name) {
		return name
	}
	local, ok := conn.LocalAddr().(*net.TCPAddr)
	switch {
	case !ok:
		return "localhost"
	case local.IP.To4() == nil:
		return "[IPv6:" + local.IP.String() + "]"
	}
	return "[" + local.IP.String() + "]"
}

// transfer sends an e-mail to each recipient that the server accepts and that is not in earlier. The method Send of the
// library would send nothing if the server rejects one recipient.
func transfer(c *smtp.Client, msg *gomail.Msg, earlier []string) error {
	from, err := msg.GetSender(false)
	if err == nil {
		err = c.Mail(from)
	}
	if err != nil {
		return mailError("sender "+strings.Trim(from, "<>"), err)
	}
	recipients, err := msg.GetRecipients()
	if err != nil {
		return mailError("to", err)
	}
	accepted := slices.Clone(earlier)
	var reasons []string
	for _, to := range recipients {
		if slices.Contains(accepted, to) {
			continue
		}
		if err := c.Rcpt(to); err != nil {
			reasons = append(reasons, mailError("recipient "+strings.Trim(to, "<>"), err).Reason)
		} else {
			accepted = append(accepted, to)
		}
	}
	if len(accepted) == 0 {
		return &SendError{Reason: strings.Join(reasons, "; ")}
	}
	if len(accepted) > len(earlier) {
		if err := writeData(c, msg); err != nil {
			failed := mailError("message", err)
			failed.Rejected = isPermanent(err)
			return failed
		}
	}
	if len(reasons) > 0 {
		return &RecipientError{
			Reason: strings.Join(reasons, "; ") + "; the other recipients have the message", AcceptedBy: accepted,
		}
	}
	return nil
}

func writeData(c *smtp.Client, msg *gomail.Msg) error {
	w, err := c.Data()
	if err != nil {
		return err
	}
	if _, err := msg.WriteTo(w); err != nil {
		return errors.Join(err, c.Close()) // a further command would end the text, and so send a part of it
	}
	return w.Close()
}

func mailError(step string, err error) *SendError {
	return &SendError{Reason: step + ": " + textutil.Shorten(oneLine(err.Error()), 300)}
}

// isPermanent reports whether err is a reply of the server with a code from 500 to 599.
func isPermanent(err error) bool {
	var reply *textproto.Error
	return errors.As(err, &reply) && reply.Code/100 == 5
}
