package linkprobe

import (
	"context"
	"slices"

	"github.com/auroramesh/auroramesh/internal/kit/natsprivate"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

// recordViolations records the sites whose leafnodes used the name of another site, or a subject without permission.
// The certificate of a leafnode proves its site. The server name proves nothing: nats-server accepts any name, and
// closes the existing connection of a server with the same name. names contains the server names of the leafnodes.
func (p prober) recordViolations(ctx context.Context, reports []function.Received[report],
	names []federation.SiteID) error {
	own := p.bus.Site().ID
	links, err := p.store.LinksTo(ctx, own, names)
	if err != nil {
		return err
	}
	known := []federation.SiteID{own}
	for _, l := range links {
		known = append(known, l.Peer(own))
	}
	var all []federation.Violation
	for _, r := range reports {
		site, name := authority.SiteOf(r.Value.Client.User), machines.SiteOf(r.Value.Client.Name)
		if site == "" || !r.Value.isLeafnode() {
			continue
		}
		// The servers of a cluster can have other names than their site. They are no violation.
		if name != site && slices.Contains(known, name) {
			all = append(all, federation.Violation{Site: site, Kind: federation.TakenServerName, Value: string(name),
				Count: 1, At: p.now()})
		}
		if r.Value.Reason == natsprivate.ProtocolViolation {
			all = append(all, federation.Violation{Site: site, Kind: federation.ExceededPermissions, Count: 1, At: p.now()})
		}
	}
	for _, v := range all {
		p.log.WarnContext(ctx, "peer used a name or permission that its certificate does not grant",
			"peer", v.Site, "kind", v.Kind, "value", v.Value)
	}
	return p.store.RecordViolations(ctx, all)
}
