package site

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/auroramesh/auroramesh/internal/mesh/certificate"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// NATSOptions returns the connection options for the credentials and the certificate authority in the settings.
func NATSOptions(s settings.Settings) ([]nats.Option, error) {
	var opts []nats.Option
	if s.NATSCreds != "" {
		if _, err := os.Stat(s.NATSCreds); err != nil {
			return nil, unusableFile("NATS_CREDS", s.NATSCreds, "the path of a credentials file", err)
		}
		opts = append(opts, nats.UserCredentials(s.NATSCreds))
	}
	if s.NATSNkey != "" {
		key, err := nats.NkeyOptionFromSeed(s.NATSNkey)
		if err != nil {
			return nil, unusableFile("NATS_NKEY", s.NATSNkey, "the path of a file with the seed of an nkey", err)
		}
		opts = append(opts, key)
	}
	if s.NATSCA != "" {
		if _, err := certificate.Expiry(s.NATSCA); err != nil {
			return nil, unusableFile("NATS_CA", s.NATSCA, "the path of a file with certificates in PEM", err)
		}
		opts = append(opts, nats.RootCAs(s.NATSCA))
	}
	return opts, nil
}

// connection returns the options and the URL with which the functions connect to NATS.
func (c Config) connection(ctx context.Context) (opts []nats.Option, url string, err error) {
	if c.Server == nil {
		opts, err = NATSOptions(c.Settings)
		url, hasLocal := machines.LocalFirst(ctx, c.Settings.NATSURL)
		if hasLocal { // the loss of another machine then affects no connection
			opts = append(opts, nats.DontRandomize())
		} else if c.Settings.Replicas > 1 {
			opts = append(opts, nats.PingInterval(3*time.Second))
		}
		return opts, url, err
	}
	opts, err = NATSOptions(settings.Settings{NATSNkey: c.Settings.NATSNkey})
	// No network can lose such a connection, so frequent pings would only wake the process.
	return append(opts, nats.InProcessServer(c.Server), nats.PingInterval(nats.DefaultPingInterval)), nats.DefaultURL, err
}

// unusableFile returns the error for a setting whose file cannot be used.
func unusableFile(setting, path, allowed string, err error) error {
	var wrong fault.Fields
	wrong.Add(setting, path, allowed+": "+err.Error())
	return wrong.Err("the settings are not valid")
}

// OpenStore opens the database of a site with the limits and the publisher of policies from its settings.
func OpenStore(ctx context.Context, s settings.Settings) (*store.Store, error) {
	return openStore(ctx, s, Limits(s))
}

func openStore(ctx context.Context, s settings.Settings, limits sqldb.Limits) (*store.Store, error) {
	st, err := store.OpenWithin(ctx, s.DatabaseURL, limits)
	if err != nil {
		return nil, err
	}
	st.FollowPolicy(federation.SiteID(s.PolicyPublisher), s.PolicyMayWiden)
	return st, nil
}

// Limits returns the limits for the database from the settings.
func Limits(s settings.Settings) sqldb.Limits {
	seconds := func(n int) time.Duration { return time.Duration(n) * time.Second }
	return sqldb.Limits{
		MaxOpen: s.DatabaseMaxOpen, MaxIdle: s.DatabaseMaxIdle,
		MaxLifetime: seconds(s.DatabaseLifetimeSeconds), MaxIdleTime: seconds(s.DatabaseIdleSeconds),
		Statement: seconds(s.DatabaseStatementSeconds), Lock: seconds(s.DatabaseLockSeconds),
	}
}

// localFunctions send no requests to peers. A peer could not answer them.
var localFunctions = []string{
	"access", "alertintake", "alertquery", "alertrelay", "backlog", "deadletters", "deliverywatch", "healthsink", "hubs",
	"indicators", "notify", "retention", "sharing", "sources", "staleness",
}

// inboxOf returns the option that saves a subscription at each peer, if a function can do without it.
func inboxOf(site federation.SiteID, function string) []nats.Option {
	if slices.Contains(localFunctions, function) {
		return []nats.Option{nats.CustomInboxPrefix(subject.LocalInbox(site))}
	}
	return nil
}
