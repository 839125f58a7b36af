package gateway

import "github.com/auroramesh/auroramesh/shared/federation"

// deliveryDocs documents the schemas of deliveries between sites.
func deliveryDocs() map[string]schemaDocs {
	peer := doc("ID of the peer", pattern(siteIDForm))
	return map[string]schemaDocs{
		"Deliveries": {
			"site_id": thisSiteDoc(), "generated_at": doc("When the response was generated"),
			"deliveries": doc("Two for each peer: outbound and inbound"),
			"backlog":    doc("The stream of this site that holds the alerts for all peers"),
		},
		"DeliveryGap": {
			"from": doc("When the first missing alert was raised"), "until": doc("When the last one was raised"),
			"found_at": doc("When this site found the gap"),
			"closed": doc("Number of the missing closed alerts. This field and open are absent if the peer runs version " +
				"0.5.0 or older; any alert can then be missing"),
			"open": doc("Number of the oldest open alerts, which the peer has not offered because it has too many"),
		},
		"Delivery": {
			"gap": doc("Alerts of the peer that this site has missed in absences beyond the backfill period. " +
				"A gap of closed alerts is shown for 30 days"),
			"peer": peer,
			"direction": doc("outbound: alerts to the peer; inbound: alerts from the peer",
				oneOf([]federation.Direction{federation.Outbound, federation.Inbound})),
			"passed_by": doc("ID of the primary that forwards the alerts; absent if the receiver pulls them from the origin. "+
				"If present, the figures cover the alerts of the last reconciliation and all alerts raised since",
				pattern(siteIDForm)),
			"unreachable_since": doc("Last heartbeat of an unreachable peer, for an inbound delivery. Its last alerts " +
				"are unknown here unless a hub has forwarded them, and the reconciliation holds only up to its time"),
			"proved_until": doc("Alerts that the origin raised before this time, by its clock, and that are not pending are " +
				"confirmed as stored or rejected. Only if the primary forwards the alerts"),
			"reachable": doc("Whether the JetStream of the origin responded or, for inbound alerts that the primary " +
				"forwards, that of the primary"),
			"hold": doc("Why this site sends the peer no alerts for now, e.g. older_peer or rules_lost; absent if it does. "+
				"The alerts that wait count neither as pending nor as lost", length(1, 40)),
			"detail": doc("Why figures are missing, or else why alerts wait; absent if neither is the case"),
			"shared": doc("Number of alerts in the stream of the origin that its gate admits. Null for inbound, because a " +
				"site cannot read the stream of a peer"),
			"acknowledged": doc("How many of the shared alerts the peer has acknowledged, after it stored or rejected them. " +
				"Null for inbound"),
			"refused": doc("How many of the acknowledged alerts the peer rejected, by its inbound gate or as dead letters. An " +
				"alert that is stored later counts until the next reconciliation. Null for inbound"),
			"stored": doc("Outbound: acknowledged minus refused. Inbound: number of alerts of the peer at this site"),
			"pending": doc("Number of alerts that are not acknowledged: not sent yet or in flight. If the primary forwards " +
				"the alerts: not confirmed by a reconciliation yet. Null if the origin is not reachable, and for inbound alerts " +
				"that the primary forwards"),
			"oldest_pending_at": doc("When the oldest pending alert was added to the stream, by the clock of the origin. If " +
				"the primary forwards the alerts: the start of the period in which every reconciliation found missing alerts " +
				"or, if none are missing, when the first alert after the last reconciliation was raised. Null if no alert is " +
				"pending, and for inbound"),
			"oldest_pending_seconds": doc("Time since oldest_pending_at in seconds"),
			"redelivered": doc("How many pending alerts were sent more than once. For a total, see the metric " +
				"aurora_function_messages_redelivered_total of the receiver"),
			"reconciliation": doc("Result of the last reconciliation between the two sites; null if there was none"),
			"last_day": doc("Number of alerts of the last 24 hours, each counted once however often it changed. Both sites " +
				"report the same numbers. Absent before the peer is admitted"),
		},
		"AlertCounts": {
			"since":      doc("Start of the period, a full hour. The time at which the origin raised an alert counts"),
			"shared":     doc("Number of alerts that the outbound gate of the origin admits; null if unknown"),
			"stored":     doc("Number of alerts that the receiver has stored"),
			"refused":    doc("Number of alerts that the receiver rejected, by its inbound gate or as dead letters"),
			"not_shared": doc("Number of alerts that the origin does not share with the receiver, by rule. Absent for inbound"),
		},
		"NotShared": {
			"rule":   doc("Rule of the outbound gate that rejects the alerts", oneOf(federation.SharingRules())),
			"source": doc("Excluded source; only for the rule source"),
			"alerts": doc("Number of alerts"),
		},
		"Reconciliation": {
			"at":       doc("When the reconciliation finished, by the clock of the site that responds"),
			"from":     doc("Start of the compared period, by the clock of the origin"),
			"until":    doc("End of the compared period, exclusive"),
			"compared": doc("Number of alerts that the receiver should have"),
			"lost": doc("How many of these the receiver did not have in the latest version, although they were neither " +
				"pending nor rejected"),
			"resent":     doc("How many lost alerts were sent again. The others had been sent again shortly before"),
			"pending":    doc("Number of alerts that were in flight"),
			"duplicated": doc("Number of surplus rows for the same alert"),
			"refused":    doc("Number of alerts that the receiver permanently rejected"),
			"extra": doc(
				"Number of alerts that the receiver has, but the origin has lost, or has only in an older version. The " +
					"receiver returns them"),
		},
		"DeliveryWatch": {
			"peer": peer, "consumer": doc("Name of the durable consumer in the alert stream"),
			"ack_floor":   doc("Sequence up to which the peer has acknowledged all alerts"),
			"deliveries":  doc("Number of deliveries since the consumer was created, including repeated ones"),
			"waiting":     doc("Number of alerts that were never sent"),
			"under_way":   doc("Number of alerts that were sent but not acknowledged"),
			"moves":       doc("Number of consecutive checks in which the delivery made progress"),
			"moved_at":    doc("When the delivery last made progress or had nothing to send"),
			"stalled_at":  doc("When the delivery stalled; null if it has not"),
			"repairs":     doc("Number of restarts since the delivery stalled"),
			"repaired_at": doc("When the delivery was last restarted"),
		},
		"AlertDeliveries": {
			"alert_id": doc("ID of the alert at this site"), "severity": doc("Severity", oneOf(federation.Severities())),
			"origin_site": doc("ID of the site that raised the alert", pattern(siteIDForm)),
			"deliveries":  doc("One for each peer; empty if the alert came from a peer"),
		},
		"AlertDelivery": {
			"peer": peer,
			"state": doc("kept: not shared, because a gate of this site rejects it; queued: in the outbox or the stream, but "+
				"not confirmed by the peer yet; stored: the peer has stored it; refused: the peer rejected it, by its inbound "+
				"gate or as a dead letter; unknown: the records that show the state have "+
				"expired", oneOf(federation.DeliveryStates())),
			"detail": doc("Explanation of the state"),
		},
		"Backlog": {
			"messages": doc("Number of alerts in the stream, including those that all peers have acknowledged"),
			"bytes":    doc("Size of the stream in bytes"),
			"max_messages": doc("Maximum number of alerts. Above it, alerts are deleted: first those that all peers have, " +
				"then the oldest of the lowest severity"),
			"max_bytes": doc("Maximum size in bytes"),
			"dropped": doc("Total number of alerts of each severity that were deleted before all peers had acknowledged " +
				"them"),
			"dropped_at": doc("When such an alert was last deleted; null if this never happened"),
		},
		"BacklogDrop": {
			"severity": doc("Severity of the alerts", oneOf(federation.Severities())),
			"dropped":  doc("Number of dropped alerts"),
			"total":    doc("Total number of alerts of this severity that were ever dropped"),
		},
	}
}
