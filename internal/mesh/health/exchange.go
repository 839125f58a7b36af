package health

import (
	"context"
	"fmt"
	"slices"

	"github.com/auroramesh/auroramesh/internal/mesh/relaymode"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// exchange checks that FEDERATION_EXCHANGE has the intended effect at this site. It does not report peers that exchange
// alerts directly or have their own gate, because an operator has chosen that.
func (p *probe) exchange(ctx context.Context) ([]problem, error) {
	if !p.Settings.Enabled {
		return nil, nil
	}
	own := p.Settings.Identity("")
	if is := p.Settings.Primary; own.Tier == federation.Primary && is != "" && is != string(own.ID) {
		return found(fmt.Sprintf("FEDERATION_SITE_TIER is primary, but FEDERATION_PRIMARY is %s", is),
			"Set FEDERATION_SITE_TIER=secondary and restart the functions. If this site is the new primary, change "+
				"FEDERATION_PRIMARY at every site."), nil
	}
	routes, err := p.Store.Routes(ctx, own)
	if err != nil {
		return nil, err
	}
	gates, err := p.Store.Gates(ctx, own.ID, federation.Outbound, p.Settings.Gate())
	if err != nil {
		return nil, err
	}
	m := relaymode.Mesh{Own: own, Sites: routes.Sites, Gates: gates, At: p.Now(),
		Patience: p.Settings.Thresholds().Degraded}
	for _, s := range m.Sites {
		running := s.LastHeartbeatAt != nil && p.Now().Sub(*s.LastHeartbeatAt) < p.Settings.Thresholds().Down
		if s.ID == m.Own.ID && s.Exchange != m.Own.Exchange && running {
			return found(fmt.Sprintf("FEDERATION_EXCHANGE is %s in these settings, but the running functions use %s",
				m.Own.Exchange, s.Exchange),
				"Set the same value for every process of the site, then restart its functions."), nil
		}
	}
	if m.Own.Exchange != federation.ExchangeHub {
		return nil, nil
	}
	if m.Own.Tier == federation.Primary {
		return otherPrimaries(m), nil
	}
	return notRelayed(m), nil
}

// primaries returns the IDs of all other sites with the tier primary.
func primaries(m relaymode.Mesh) []string {
	var all []string
	for _, s := range m.Sites {
		if s.ID != m.Own.ID && s.Tier == federation.Primary {
			all = append(all, string(s.ID))
		}
	}
	return all
}

const (
	noEffect   = "FEDERATION_EXCHANGE=hub has no effect: "
	onePrimary = "Only one site may be the primary. Set FEDERATION_SITE_TIER=secondary at all others and restart their " +
		"functions. To ignore a site that claims to be one, set FEDERATION_PRIMARY to the ID of the primary at every site."
)

// otherPrimaries reports all other primaries. If there are any, no primary forwards alerts.
func otherPrimaries(m relaymode.Mesh) []problem {
	others := primaries(m)
	if len(others) == 0 {
		return nil
	}
	return found(noEffect+"there are other primaries ("+list(others)+"), so none forwards alerts", onePrimary)
}

// notRelayed reports the reason if the primary does not forward the alerts of this secondary. It does not report an
// offline or older primary, or a site without peers, because other checks report them.
func notRelayed(m relaymode.Mesh) []problem {
	hub, ok := m.Hub()
	switch all := primaries(m); {
	case len(all) > 1:
		return found(noEffect+"there are several primaries ("+list(all)+"), so none forwards alerts", onePrimary)
	case !ok && slices.ContainsFunc(m.Sites, func(s federation.Site) bool { return s.ID != m.Own.ID }):
		return found(noEffect+"no peer is a primary",
			"Set FEDERATION_SITE_TIER=primary at the primary and restart its functions, or set FEDERATION_EXCHANGE=direct here.")
	case !ok || hub.Status == federation.Offline || m.Gates.For(hub.ID).IsForOlderPeer():
		return nil
	case hub.Exchange != federation.ExchangeHub:
		return found(fmt.Sprintf("%sthe primary %s (version %q) exchanges directly", noEffect, hub.ID, hub.Version),
			fmt.Sprintf("At %s, set FEDERATION_EXCHANGE=hub and restart the functions.", hub.ID))
	case m.Gates.Default.OwnCopy():
		return found(fmt.Sprintf(
			"%sthe gate of policy %d needs a copy of each alert for each peer, and the primary makes none", noEffect,
			m.Gates.Default.Policy().Number),
			"Publish a policy whose gate has only min_severity, or set FEDERATION_EXCHANGE=direct here.")
	case m.Gates.Own(hub.ID):
		return found(fmt.Sprintf("%sthe primary %s has its own outbound gate here, so it may not forward alerts",
			noEffect, hub.ID),
			fmt.Sprintf("Return to the default gate: auroramesh gates reset %s. "+
				"If the primary needs its own gate, set FEDERATION_EXCHANGE=direct here.", hub.ID))
	case !slices.Contains(hub.PassesFor, m.Own.ID):
		return found(fmt.Sprintf("%sthe primary %s does not forward the alerts of this site yet", noEffect, hub.ID),
			fmt.Sprintf("Wait for two heartbeats. If it still does not, run auroramesh doctor at %s and check the log of "+
				"peeradmit "+
				"there.", hub.ID))
	}
	return nil
}
