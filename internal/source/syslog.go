package source

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"slices"
	"strconv"

	"github.com/auroramesh/auroramesh/internal/kit/cafile"
	"github.com/auroramesh/auroramesh/internal/kit/certfile"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/internal/source/syslog"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// syslogConfig returns the listener of the source, without TLS.
func (s Source) syslogConfig(wrong *fault.Fields) (c syslog.Config) {
	u, err := url.Parse(s.Syslog)
	if err != nil {
		u = &url.URL{}
	}
	c.Network, c.Address = map[string]string{"udp": "udp", "tcp": "tcp", "tls": "tcp"}[u.Scheme], u.Host
	if port, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || port == 0 || c.Network == "" ||
		s.Syslog != u.Scheme+"://"+u.Host {
		wrong.Add("syslog", s.Syslog, "udp://, tcp:// or tls:// with an address and a port, such as tcp://0.0.0.0:5514")
		return c
	}
	for _, text := range s.Allow {
		network, err := netip.ParsePrefix(text)
		if address, addressErr := netip.ParseAddr(text); addressErr == nil {
			network, err = address.Prefix(address.BitLen())
		}
		if c.Allow = append(c.Allow, network); err != nil {
			wrong.Add("allow", text, "an address, or a network such as 10.0.0.0/8")
		}
	}
	address, err := netip.ParseAddr(u.Hostname())
	isLocal := err == nil && address.IsLoopback() || u.Hostname() == "localhost"
	if len(s.Allow) == 0 && s.ClientCAFile == "" && !isLocal {
		wrong.Add("allow", "", "is required, because each sender can raise alerts: list their networks, such as [10.0.0.0/8]")
	}
	switch isTLS := u.Scheme == "tls"; {
	case isTLS && (s.CertFile == "" || s.KeyFile == ""):
		wrong.Add("cert_file", "", "is required for tls://, together with key_file")
	case !isTLS && s.CertFile+s.KeyFile+s.ClientCAFile != "":
		wrong.Add("syslog", s.Syslog, "tls:// with cert_file, key_file and client_ca_file")
	}
	return c
}

// Listen starts the listener of a syslog source. For dropped, see [syslog.Config].
func (s Source) Listen(ctx context.Context, log *slog.Logger, dropped func(n int)) (_ *syslog.Listener, err error) {
	c := s.syslogConfig(new(fault.Fields)) // Read has checked it
	c.Dropped = dropped
	if c.TLS, err = s.serverTLS(log); err != nil {
		return nil, err
	}
	return syslog.Listen(ctx, c)
}

// serverTLS returns the TLS configuration of the listener, or nil if it has none.
func (s Source) serverTLS(log *slog.Logger) (c *tls.Config, err error) {
	if s.CertFile == "" {
		return c, nil
	}
	files, err := certfile.Open(s.CertFile, s.KeyFile, log)
	if err != nil {
		return nil, err
	}
	c = files.Config()
	// Most senders never read. If one closes its connection with an unread ticket, its system discards its last messages.
	if c.SessionTicketsDisabled = true; s.ClientCAFile != "" {
		c.ClientAuth = tls.RequireAndVerifyClientCert
		if c.ClientCAs, err = cafile.Read(s.ClientCAFile); err != nil {
			return nil, fmt.Errorf("reading client_ca_file: %w", err)
		}
	}
	return c, nil
}

// ConvertMessage converts a message of a syslog source.
func (s Source) ConvertMessage(m syslog.Message, o sensor.Options) sensor.Record {
	if m.Err != nil {
		return sensor.Record{Refused: m.Err, Text: string(m.Text)}
	}
	isWanted := func(text string) bool { return bytes.Contains(m.Text, []byte(text)) }
	if len(s.Only) > 0 && !slices.ContainsFunc(s.Only, isWanted) {
		return sensor.Record{Skipped: "a message without a text of the list only"}
	}
	r := sensor.Convert(m.Text, o)
	if lacksIdentity(r) { // with an ID, it counts once even if storing it is repeated
		r.Alert.ExternalID = "syslog:" + rand.Text()
	}
	return r
}

// lacksIdentity reports whether a record is an alert that the site would not recognise if it arrived again.
func lacksIdentity(r sensor.Record) bool {
	return r.Alert != nil && r.Alert.ExternalID == "" && r.Alert.ObservedAt == nil
}
