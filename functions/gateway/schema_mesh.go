package gateway

import (
	"strconv"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// meshDocs documents the schemas of sites and links.
func meshDocs() map[string]schemaDocs {
	linkStatuses := oneOf([]federation.LinkStatus{federation.Healthy, federation.LinkDegraded, federation.Down})
	return map[string]schemaDocs{
		"Agents": {
			"total":  doc("Number of endpoint agents at the site", upTo(federation.MaxAgents)),
			"online": doc("Number of agents that are online; not more than total", upTo(federation.MaxAgents)),
		},
		"ListSite": listDocs("The sites of this page"),
		"ListLink": listDocs("The links of this page"),
		"SharingState": {
			"peers_may_close": doc("FEDERATION_PEERS_MAY_CLOSE of the site; absent if it runs version 0.6.0"),
			"covered_by":      doc("FEDERATION_COVERED_BY of the site"),
			"hold":            doc("Why the site sends no alerts, e.g. rules_lost or no_policy; absent if it shares as usual", length(1, 40)),
		},
		"Site": {
			"sharing": doc("Whether a peer holds its alerts; absent for this site, and for peers of version 0.2.0 or older"),
			"id":      siteIDDoc(), "name": doc("Name of the site"),
			"tier": doc("Tier of the site", oneOf([]federation.Tier{federation.Primary, federation.Secondary})),
			"status": doc("Status, derived from the age of the last heartbeat",
				oneOf([]federation.SiteStatus{federation.Online, federation.SiteDegraded, federation.Offline})),
			"reason": doc("Reason why the site is offline; present only if the site announced its shutdown",
				oneOf([]federation.SiteReason{federation.Leaving})),
			"local":         doc("Whether this is the site that responds"),
			"agents_total":  doc("Number of endpoint agents at the site"),
			"agents_online": doc("Number of agents that are online"),
			"version":       doc("Software version"),
			"exchange": doc("How the site exchanges alerts: direct, or hub if the primary forwards them. Newer versions may " +
				"send other values"),
			"last_heartbeat_at": doc("When the last heartbeat arrived, by the clock of the site that responds; null if none " +
				"has"),
			"first_seen_at": doc("When the first heartbeat arrived"),
			"role":          doc("primary, standby or secondary"),
			"hub":           doc("Site or relay to which the site was last connected; absent for a primary without relays, and if unknown"),
			"revoked":       doc("Present if the authority has revoked the site"),
		},
		"MeshFinding": {
			"kind": doc("no_hub, cut_off, stopped, certificate_expired, revoked, rejected, duplicate, silent, lossy, " +
				"heartbeat_late, delivery_stalled or clock_skew. Newer versions may send other values"),
			"subject": doc("Site or relay that has failed. For no_hub, the hub that this site cannot reach"),
			"link_id": doc("Link that shows the failure"), "affected": doc("Other sites whose links follow that link"),
			"status": doc("How bad it is", linkStatuses), "since": doc("When it began; absent if unknown"),
			"alone": doc("Present if it leaves this site without any peer, so that their state is unknown"),
			"title": doc("What has failed"), "detail": doc("Why, and the effect"), "next_step": doc("What to do"),
		},
		"Topology": {
			"findings": doc("Causes for which links do not work well, worst first"),
			"summary":  doc("State of the mesh in one line"),
			"site_id":  thisSiteDoc(), "generated_at": doc("When the response was generated"),
			"sites": doc("All known sites, including this one"), "links": doc("All links of this site"),
		},
		"Link": {
			"since":   doc("When the link stopped being healthy; absent if it is"),
			"follows": doc("ID of another link whose failure explains the state of this one"),
			"id":      doc("link-<site_a>-<site_b>"), "site_a": doc("First site in alphabetical order", pattern(siteIDForm)),
			"site_b":                doc("Second site", pattern(siteIDForm)),
			"status":                doc("Status, derived from the last heartbeat and the echoes", linkStatuses),
			"last_heartbeat_at":     doc("When the last heartbeat arrived over the link; null if none has"),
			"heartbeat_age_seconds": doc("Age of the last heartbeat in seconds. It is not the latency"),
			"cause":                 doc("Why the link is not healthy; absent if it is", oneOf(federation.Causes())),
			"latency":               doc("Latency measured by this site with echoes to the peer; absent before the first echo"),
			"peer_view": doc("The link as the peer last reported it. If a link fails in one direction only, the two views " +
				"differ"),
			"connection_error": doc("Why this site cannot connect to a hub, or that two machines have connected as the " +
				"peer; absent otherwise. It is more specific than cause"),
		},
		"ConnectionError": {
			"reason": doc("name_not_resolved, refused, timeout, proxy, certificate_expired, certificate_not_yet_valid, " +
				"wrong_name, other_mesh, revoked, duplicate_site, duplicate_peer or other. Newer versions may add values"),
			"address":  doc("Host and port of the hub; absent if the error does not depend on the address"),
			"problem":  doc("The error in words"),
			"solution": doc("The next step"),
			"at":       doc("When the error last occurred"),
		},
		"LinkView": {
			"peer":    doc("Site at the other end of the link, as seen from the site that reports it", pattern(siteIDForm)),
			"status":  doc("Status in this view", linkStatuses),
			"cause":   doc("Why the link is not healthy; absent if it is. Newer versions may send other values"),
			"latency": doc("Latency measured by the reporting site"),
			"at": doc("When the site last reported the link, by its clock. It sends new latency figures only if the loss " +
				"changes by 5 percentage points, or the median by a quarter, 5 ms or the jitter, whichever is the most"),
			"relayed": doc("Present if the primary forwards the alerts of the reporting site to the other end"),
		},
		"Latency": {
			"last_ms":         doc("Round trip of the last echo in milliseconds; null if it was lost"),
			"median_ms":       doc("Median round trip in milliseconds; null if all echoes were lost"),
			"p99_ms":          doc("99th percentile of the round trips in milliseconds"),
			"jitter_ms":       doc("Mean difference between consecutive round trips in milliseconds"),
			"clock_offset_ms": doc("How far the clock of the peer is ahead in milliseconds, accurate to half a round trip"),
			"loss":            doc("Fraction of lost echoes, from 0 to 1"),
			"echoes": doc("Number of echoes in these figures, at most " + strconv.Itoa(federation.EchoWindow) +
				". After an outage, only echoes since the peer became reachable count"),
			"every_seconds": doc("Interval between echoes in seconds; absent if it is one second"),
			"measured_at":   doc("When the last echo was sent"),
		},
		"History": {
			"link_id": doc("ID of the link"),
			"from": doc("Start of the period. It is later than requested if the link was not known before, or if it has too " +
				"many changes to list"),
			"to": doc("End of the period: the current time"),
			"transitions": doc("Changes of the status or its cause, newest first. If a change has the same from and to, only " +
				"the cause changed"),
			"availability":     doc("Fraction of the time in which the link was not down, from 0 to 1"),
			"healthy_seconds":  doc("Time in the status healthy in seconds"),
			"degraded_seconds": doc("Time in the status degraded in seconds"),
			"down_seconds":     doc("Time in the status down in seconds"),
		},
		"Transition": {
			"id": doc("ID of the link or site"), "from": doc("Previous status"), "to": doc("New status"),
			"at":                    doc("When the status changed"),
			"heartbeat_age_seconds": doc("Age of the last heartbeat at that time in seconds"),
			"cause": doc("Why the link is no longer healthy; for a site, that it announced its shutdown",
				oneOf(federation.Causes())),
		},
		"Event": {
			"kind": doc("Kind of the event", oneOf(federation.EventKinds())), "at": doc("When the event happened"),
			"alert": doc("The alert; only in events about alerts"),
			"change": doc("Identifies a change of a case, or a version from the origin of an alert. It is the same if the " +
				"change returns after a restore"),
			"case_id":    doc("ID of the case; only in case-updated"),
			"transition": doc("The status change; only in events about links and sites"),
			"site_id":    doc("ID of the site; only in site-seen"),
			"dropped":    doc("Number of dropped alerts; only in backlog-dropped"),
			"delivery":   doc("The restarted delivery; only in delivery-repaired"),
			"sighting":   doc("The indicator and what a site has found; only in indicator-sighted"),
			"function":   doc("The own function that has made the change; absent if none has"),
		},
	}
}
