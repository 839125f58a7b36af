package target

import (
	"fmt"
	"net"
	"net/mail"
	"regexp"
	"strconv"
	"strings"
	"time"

	gomail "github.com/wneessen/go-mail"

	"github.com/auroramesh/auroramesh/internal/kit/textutil"
)

// Values of [Target.TLS].
const (
	startTLS    = "starttls"
	implicitTLS = "implicit" // from the first byte
	noTLS       = "none"
)

// implicitTLSPort is the port on which servers expect [implicitTLS]. Tests change it.
var implicitTLSPort = "465"

var hostName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9.-]{0,252}$`)

// checkMail checks the fields of an e-mail target.
func (t *Target) checkMail(add func(field, value, allowed string)) {
	host, port, err := net.SplitHostPort(t.Server)
	if n, notNumber := strconv.Atoi(port); err != nil || host == "" || notNumber != nil || n < 1 || n > 65535 {
		add("server", t.Server, "HOST:PORT of an SMTP server, such as mail.example:587")
	}
	switch t.TLS {
	case "", startTLS, implicitTLS:
	case noTLS:
		if host != "localhost" && !net.ParseIP(host).IsLoopback() {
			add("tls", t.TLS, "starttls or implicit; none is only for a server on this machine, such as localhost:25")
		}
	default:
		add("tls", t.TLS, "starttls, implicit or none")
	}
	if t.Helo != "" && !hostName.MatchString(t.Helo) {
		add("helo", t.Helo, "a host name, such as soc-a.example")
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
	t.checkOAuth(add)
}

// newMail returns the e-mail for a message. Its Message-ID is the same in each attempt.
func (t *Target) newMail(m Message, now time.Time) (*gomail.Msg, error) {
	msg := gomail.NewMsg(gomail.WithNoDefaultUserAgent())
	if err := msg.From(t.From); err != nil {
		return nil, fmt.Errorf("from: %w", err)
	}
	if err := msg.To(t.To...); err != nil {
		return nil, fmt.Errorf("to: %w", err)
	}
	from := msg.GetFrom()[0].Address
	msg.SetMessageIDWithValue(m.ID + from[strings.LastIndex(from, "@"):])
	msg.SetDateWithValue(now)
	msg.Subject(textutil.Shorten(oneLine(m.title()), 200))
	msg.SetGenHeader("Auto-Submitted", "auto-generated")

	lines := []string{m.title(), ""}
	for _, item := range m.Items {
		lines = append(lines, "- "+defangURLs(item.Text))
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
	msg.SetBodyString(gomail.TypeTextPlain, strings.Join(lines, "\r\n")+"\r\n")
	return msg, nil
}
