package site

import (
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/kit/redact"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Dial opens a connection with which a command asks the running site. It tries each server once.
func Dial(s settings.Settings) (*nats.Conn, error) {
	opts, err := NATSOptions(s)
	if err != nil {
		return nil, err
	}
	nc, err := nats.Connect(s.NATSURL, append(opts, nats.Timeout(2*time.Second), nats.NoReconnect(),
		nats.CustomInboxPrefix(subject.LocalInbox(federation.SiteID(s.SiteID))))...)
	if err != nil {
		return nil, fmt.Errorf("connecting to NATS at %s: %w", redact.Secrets(s.NATSURL), err)
	}
	return nc, nil
}
