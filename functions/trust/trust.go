// Package trust manages the pinned public keys of the sites: it lists them with the last rejected message of each site,
// and pins and unpins them. The function runtime verifies the signatures of messages.
//
// It also exchanges the roster with the peers, and enforces the revocations, retirements and rebuilds in it.
package trust

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// New returns the trust function for the site to which bus is connected. It verifies rosters with the certificate in
// caFile. If the path is empty, it keeps no roster.
func New(caFile string, st *store.Store, bus *function.Bus, log *slog.Logger,
	now func() time.Time) function.Function {
	t := trust{caFile, st.MeshTables, st.UpkeepTables, bus, log, now}
	f := function.Function{
		Name:        "trust",
		Description: "Lists, pins and unpins the public keys of the sites, and exchanges the roster.",
		Triggers: []function.Trigger{
			function.Reply(ask.TrustedKeys, t.list),
			function.Reply(ask.PinKey, t.pin),
			function.Reply(ask.UnpinKey, t.unpin),
			function.Reply(admin.RosterCertificates, t.certificates, function.Parallel(1)),
		},
		Checks: []function.Check{{Part: "database", Run: st.Ready}},
	}
	if caFile != "" {
		f.Triggers = append(f.Triggers, t.rosterTriggers()...)
	}
	return f
}

type trust struct {
	caFile string
	store  store.MeshTables
	upkeep store.UpkeepTables
	bus    *function.Bus
	log    *slog.Logger
	now    func() time.Time
}

func (t trust) list(ctx context.Context, _ ask.None) (ask.TrustOverview, error) {
	own := t.bus.Site().ID
	keys, err := t.store.TrustedKeys(ctx, own)
	if err != nil {
		return ask.TrustOverview{}, err
	}
	sites := make([]federation.SiteID, len(keys))
	for i, k := range keys {
		sites[i] = k.Site
	}
	waiting, err := t.store.UnconfirmedKeys(ctx)
	if err != nil {
		return ask.TrustOverview{}, err
	}
	all, err := t.store.KeysOf(ctx, sites)
	for i, k := range keys {
		keys[i].UnconfirmedKey = waiting[k.Site]
		keys[i].FormerKeys = slices.DeleteFunc(all[k.Site], func(key string) bool { return key == k.Key })
	}
	return ask.TrustOverview{SiteID: own, Keys: keys}, err
}

func (t trust) pin(ctx context.Context, k ask.KeyOf) (federation.TrustedKey, error) {
	if err := t.acceptIfRebuilt(ctx, k.Site, k.Key); err != nil {
		return federation.TrustedKey{}, err
	}
	pinned, err := t.store.PinKey(ctx, t.bus.Site().ID, k.Site, k.Key, t.now())
	if err == nil {
		t.log.WarnContext(ctx, "administrator pinned the key of a site", "peer", k.Site, "key", k.Key)
		t.bus.WakeSoon(ask.SiteLog, "exchange") // the logs of the peers are due again
	}
	return pinned, err
}

func (t trust) unpin(ctx context.Context, of ask.TrustOf) (federation.TrustedKey, error) {
	unpinned, err := t.store.UnpinKey(ctx, t.bus.Site().ID, of.Site)
	if err == nil {
		t.log.WarnContext(ctx, "administrator unpinned the key of a site", "peer", of.Site, "key", unpinned.Key)
	}
	return unpinned, err
}
