package site

import (
	"context"
	"log/slog"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
)

// replicaInfo returns the metric that names the machine of each function of the process.
func replicaInfo(machine string, chosen []functions.Entry) prometheus.Collector {
	info := prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "aurora_replica_info", Help: "The labels name a function of this process and its machine. The value is always 1.",
	}, []string{"function", "machine"})
	for _, e := range chosen {
		info.WithLabelValues(e.Name, strings.ToValidUTF8(machine, "")).Set(1)
	}
	return info
}

// readinessOf returns nil for a site on one machine. st may be nil.
func readinessOf(s settings.Settings, st *store.Store) *machines.Readiness {
	if s.Replicas <= 1 {
		return nil
	}
	r := &machines.Readiness{Size: s.Replicas, Site: s.Identity("").ID, Servers: enrol.Dir(s.Dir).Servers}
	r.Statuses = &machines.Statuses{Size: s.Replicas, Own: machines.Name(s.Machine)}
	if st != nil {
		r.Database = st.Ready
	}
	return r
}

// checkMayCreateKey returns an error if this process lacks the signing key that its site uses elsewhere. The peers
// would reject what it signs with a second one. The only machine of a site replaces a lost key.
func (c Config) checkMayCreateKey(ctx context.Context, st *store.Store, log *slog.Logger) error {
	hasKey := func() bool {
		_, err := identity.Load(c.Settings.IdentityDir)
		return !fault.Is(err, fault.NotFound) // identity.Open reports other errors
	}
	if hasKey() {
		return nil
	}
	if _, err := st.TrustedKey(ctx, c.Settings.Identity("").ID); fault.Is(err, fault.NotFound) {
		return nil
	} else if err != nil {
		return err
	}
	// Another process of this machine may just have created the key.
	if isFurther, err := c.isFurtherMachine(ctx, log); err != nil || !isFurther || hasKey() {
		return err
	}
	return fault.New(fault.NotFound, "%s lacks the signing key of %s: copy %s there from another machine of the site. "+
		"If the key is lost everywhere, run `auroramesh identity create`", c.Settings.IdentityDir, c.Settings.SiteID,
		identity.File)
}

// isFurtherMachine reports whether the settings, the directory or a running function show that the site has another.
func (c Config) isFurtherMachine(ctx context.Context, log *slog.Logger) (bool, error) {
	if c.Settings.Replicas > 1 || c.Settings.Dir != "" && !enrol.Dir(c.Settings.Dir).HasServer() {
		return true, nil
	}
	opts, url, err := c.connection(ctx)
	if err != nil {
		return false, err
	}
	bus, err := function.Connect(ctx, c.Settings.Identity(c.Version), "start", url, log, opts...)
	if err != nil {
		return false, err
	}
	defer bus.Conn().Close()
	_, err = function.Ask(ctx, bus, bus.Site().ID, function.HealthEndpoint(ask.Heartbeat), struct{}{})
	return !fault.Is(err, fault.Unavailable), nil
}
