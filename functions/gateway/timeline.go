package gateway

import (
	"context"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const alertTimelinePath = alertPath + "/timeline"

func (g *gateway) registerTimeline(api huma.API) {
	op := operation(http.MethodGet, alertTimelinePath, "get-alert-timeline", tagAlerts, "Show the timeline of an alert",
		"Returns the notes, owners, files and status changes of an alert at all sites, in the same order at every site. If they are "+
			"too large for one response, the oldest are missing.", http.StatusNotFound)
	forward(g, api, op, ask.Timeline, alertInPath)

	op = operation(http.MethodPost, alertTimelinePath, "add-to-alert-timeline", tagAlerts,
		"Write a note, attach a file or choose an owner",
		"Adds an entry to the timeline of an alert. It goes to the sites that have the alert, and the timeline says "+
			"at which it is pending. Entries about an alert whose "+
			"label forbids sharing stay at this site. Without authentication, the name in the header Aurora-Person counts as "+
			"not verified.", http.StatusNotFound, http.StatusConflict)
	op.Parameters = alertInPath.params()
	op.DefaultStatus = http.StatusCreated
	registerBody(api, op, func(ctx context.Context, in *body[ask.TimelineInput]) (*answer[ask.TimelineEntry], error) {
		entry := ask.NewTimelineEntry{AlertID: in.text("id"), Input: in.Value}
		if err := entry.Validate(); err != nil {
			return nil, err
		}
		return reply(g.appendTimeline(ctx, entry))
	}, map[string]*huma.Example{
		"note": {
			Summary: "Write a note", Value: ask.TimelineInput{Kind: federation.EntryNote, Text: "The host is isolated."},
		},
		"assign": {Summary: "Assign the alert to yourself", Value: ask.TimelineInput{Kind: federation.EntryOwner}},
		"evidence": {Summary: "Attach a file that was uploaded with POST /api/v1/files", Value: ask.TimelineInput{
			Kind: federation.EntryEvidence, File: &federation.EvidenceBody{
				Name: "beacon.pcap", SHA256: exampleSHA256, Size: 18_204, Text: "The traffic of ws-1",
			},
		}},
	})
}

// timelineDocs documents the schemas of timelines.
func timelineDocs() map[string]schemaDocs {
	owner := schemaDocs{
		"person":   doc("Name of the owner", length(1, ask.MaxOwner)),
		"site_id":  siteIDDoc(),
		"verified": doc("Whether the person who chose the owner had signed in"),
		"since":    doc("When the owner was chosen, by the clock of that site"),
		"entry_id": doc("ID of the entry that chose the owner", length(36, 36)),

		"closed_at_site_id": doc("The site of the owner, if the alert is closed there", length(0, 63)),
	}
	return map[string]schemaDocs{
		"Owner": owner,
		"File":  {"sha256": sha256Doc(), "size": doc("Size in bytes", upTo(federation.MaxFile))},
		"AwayOrigin": {
			"rebuilt": doc("Whether the origin was rebuilt after it had raised the alert, and so does not have it"),
			"site_id": siteIDDoc(),
			"link_status": doc("Status of the link to the origin. It is missing if the origin is no known site",
				oneOf([]federation.LinkStatus{federation.LinkDegraded, federation.Down})),
			"last_heartbeat_at": doc("When the last heartbeat of the origin arrived"),
			"reached_site_ids":  doc("The reachable sites that get new entries without the origin"),
			"excluded_site_ids": doc("The other reachable sites, with which entries cross only through the origin"),
		},
		"AlertTimeline": {
			"origin_away":      doc("The site that raised the alert, while this site has no healthy link to it"),
			"delayed_site_ids": doc("The sites that lack an entry of this site, and to which it has no healthy link"),
			"pending_unknown":  doc("Whether the lists of sites are missing, because the function sitelog did not answer"),
			"items":            doc("The entries, oldest first"),
			"truncated":        doc("Whether the oldest entries are missing, because they do not fit in one response"),
			"owners": doc("The people who work on the alert. There is more than one if several sites chose an owner during an " +
				"outage"),
		},
		"TimelineInput": {
			"kind": doc("note, owner to choose the person who works on the alert, or evidence to attach a file",
				oneOf([]federation.EntryKind{federation.EntryNote, federation.EntryOwner, federation.EntryEvidence})),
			"id": doc("A new UUID that the client chose. A second request with the same ID adds no second entry",
				length(0, 36)),
			"text": doc("Text of a note", length(1, federation.MaxNote)),
			"owner": doc("Name of the new owner. Without it, you become the owner; with an empty name, the alert has none",
				length(0, ask.MaxOwner)),
			"file":           doc("The attached file"),
			"take_over":      doc("Replace another owner. Otherwise the response has the status 409"),
			"this_site_only": doc("Keep the entry at this site"),
		},
		"TimelineEntry": {
			"id": doc("ID of the entry, the same at every site", length(36, 36)), "site_id": siteIDDoc(),
			"kind": doc("Kind of the entry, e.g. note, owner, evidence or status. Newer versions can add kinds",
				length(1, 40)),
			"about":    doc("The alert (alert/SITE/ID, with its origin and its ID there) or the case (case/ID)", length(0, 200)),
			"order":    doc("Place in the timeline. Entries with the same order were written without knowing of each other"),
			"at":       doc("When the entry was written, by the clock of its site"),
			"person":   doc("Who wrote the entry", length(0, ask.MaxOwner)),
			"verified": doc("Whether this person had signed in"),
			"tlp":      doc("Label of the entry. With amber+strict or red, it stays at its site", oneOf(federation.TLPs())),
			"body": doc("The content, e.g. text of a note; owner and replaces of an owner; name, sha256, size and text of evidence; from, to and "+
				"reason of a status change",
				anyValue),
			"key":                doc("Public key of the site that signed the entry", length(0, 56)),
			"signature":          doc("Signature of the entry", length(0, 100)),
			"before_rebuild":     doc("Whether the site of the entry was rebuilt since. It then does not have this timeline"),
			"void":               doc("Whether the entry does not count, because another hand-over of the case has replaced that to its site"),
			"pending_unknown":    doc("Whether pending_site_ids is missing, because the function sitelog did not answer"),
			"also_by_site_ids":   doc("The other sites at which the same own function has written the same note"),
			"pending_site_ids":   doc("In a timeline, for an entry of this site: the sites that have not read it yet"),
			"warnings":           doc("Why the new owner cannot act. Only in the response to an assignment"),
			"file_missing":       doc("Whether the file of the evidence is still at another site"),
			"signature_verified": doc("Whether the signature fits a known key of the site"),
		},
	}
}

func sha256Doc() schemaOption { return doc("SHA-256 of the file", pattern("^[0-9a-f]{64}$")) }
