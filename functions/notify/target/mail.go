package target

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"mime"
	"mime/quotedprintable"
	"net"
	"net/mail"
	"net/smtp"
	"net/textproto"
	"strconv"
	"strings"
	"time"
)

// checkMail checks the fields of an e-mail target.
func (t *Target) checkMail(add func(field, value, allowed string)) {
	host, port, err := net.SplitHostPort(t.Server)
	if n, notNumber := strconv.Atoi(port); err != nil || host == "" || notNumber != nil || n < 1 || n > 65535 {
		add("server", t.Server, "HOST:PORT of an SMTP server with STARTTLS, such as mail.example:587")
	}
	if _, err := mail.ParseAddress(t.From); err != nil {
		add("from", t.From, "an e-mail address")
	}
	if len(t.To) == 0 {
		add("to", "", "is required: a list of e-mail addresses")
	}
	for _, to := range t.To {
		if _, err := mail.ParseAddress(to); err != nil {
			add("to", to, "an e-mail address")
		}
	}
	if (t.Username == "") != (t.PasswordFile == "") {
		add("password_file", t.PasswordFile, "both username and password_file, or none of them")
	}
}

// sendMail sends a message by SMTP. It requires TLS, and a certificate that is valid for the name of the server.
func (t *Target) sendMail(ctx context.Context, m Message, now time.Time) error {
	failed := func(doing string, err error) error {
		e := &SendError{Reason: doing + ": " + err.Error()}
		if reply, ok := err.(*textproto.Error); ok && doing == "message" { //nolint:errorlint // net/smtp does not wrap it
			e.Permanent = reply.Code/100 == 5
		}
		return e
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", t.Server)
	if err != nil {
		return failed("connecting", err)
	}
	defer conn.Close()
	if deadline, ok := ctx.Deadline(); ok {
		if err := conn.SetDeadline(deadline); err != nil {
			return failed("connecting", err)
		}
	}
	host, _, _ := net.SplitHostPort(t.Server)
	c, err := smtp.NewClient(conn, host)
	if err != nil {
		return failed("connecting", err)
	}
	if ok, _ := c.Extension("STARTTLS"); !ok {
		return &SendError{Reason: "the server " + t.Server + " does not offer STARTTLS"}
	}
	if err := c.StartTLS(&tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}); err != nil {
		return failed("STARTTLS", err)
	}
	if t.Username != "" {
		password, err := readSecret(t.PasswordFile)
		if err != nil {
			return failed("password_file", err)
		}
		if err := c.Auth(smtp.PlainAuth("", t.Username, password, host)); err != nil {
			return failed("authentication", err)
		}
	}
	from, err := mail.ParseAddress(t.From)
	if err != nil {
		return failed("from", err)
	}
	if err := c.Mail(from.Address); err != nil {
		return failed("sender "+from.Address, err)
	}
	var recipients []string
	for _, to := range t.To {
		address, err := mail.ParseAddress(to)
		if err != nil {
			return failed("to", err)
		}
		recipients = append(recipients, address.String())
		if err := c.Rcpt(address.Address); err != nil {
			return failed("recipient "+address.Address, err)
		}
	}
	w, err := c.Data()
	if err == nil {
		_, err = w.Write(mailText(m, from, recipients, now))
	}
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		return failed("message", err)
	}
	_ = c.Quit() // the server has accepted the message
	return nil
}

// mailText returns the header and the body of an e-mail. The message ID is the same in each attempt.
func mailText(m Message, from *mail.Address, to []string, now time.Time) []byte {
	var out bytes.Buffer
	_, domain, _ := strings.Cut(from.Address, "@")
	for _, h := range [][2]string{
		{"Date", now.Format(time.RFC1123Z)}, {"From", from.String()}, {"To", strings.Join(to, ", ")},
		{"Subject", mime.QEncoding.Encode("utf-8", shorten(oneLine(m.title()), 200))},
		{"Message-ID", "<" + m.ID + "@" + domain + ">"},
		{"Auto-Submitted", "auto-generated"}, {"MIME-Version", "1.0"}, {"Content-Type", "text/plain; charset=utf-8"},
		{"Content-Transfer-Encoding", "quoted-printable"},
	} {
		fmt.Fprintf(&out, "%s: %s\r\n", h[0], h[1])
	}
	out.WriteString("\r\n")
	lines := []string{m.title(), ""}
	for _, item := range m.Items {
		lines = append(lines, "- "+item.Text)
		if item.URL != "" {
			lines = append(lines, "  "+item.URL)
		}
	}
	if more := m.more(); more != "" {
		lines = append(lines, more)
	}
	if m.URL != "" {
		lines = append(lines, "", "Queue: "+m.URL)
	}
	text := quotedprintable.NewWriter(&out)
	_, _ = text.Write([]byte(strings.Join(lines, "\r\n") + "\r\n")) // a buffer accepts everything
	_ = text.Close()
	return out.Bytes()
}
