package console

import (
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// guideWork returns the sections of the style guide for the queue and for alerts.
func (k *Console) guideWork(alerts []federation.Alert) []guideSection {
	part := func(name, page, template string, data any) guidePart {
		return guidePart{Name: name, HTML: k.part(page, template, data, true)}
	}
	alerts[0].Owners = []federation.Owner{{Person: "Ana", Site: "site-00"}}
	alerts[3].Title = "invoice_\u202efdp.exe"
	oldest := guideTime.Add(-42 * time.Minute)
	counts := ask.WorkSummary{}
	for i, s := range federation.Severities() {
		counts.Items = append(counts.Items, federation.WorkCounts{
			Severity: s, Open: 12 * (i + 1), Oldest: &oldest, OldestID: alerts[0].ID,
		})
	}
	var rows, readOnly []alertRow
	page := federation.QueryPage{Severities: map[federation.Severity]int{}}
	for _, a := range alerts {
		rows, readOnly = append(rows, newAlertRow(a, true)), append(readOnly, newAlertRow(a, false))
		page.Severities[a.Severity] += 12
	}
	rows[1].Indicator = "203.0.113.0/24"
	rows[2].Case = &federation.RelatedCase{Title: "Beacons from the finance network"}
	queue := queuePage{Base: k.Base, Work: workFigures(counts, "1", queueRequest{}, guideTime), Total: "180 alerts",
		Groups: groupBySeverity(rows, page, queueRequest{}), NextHref: "/alerts", ChangeHref: "/alerts/matching"}
	reading, byRule := queue, queue
	reading.Groups, reading.ChangeHref = groupBySeverity(readOnly, page, queueRequest{}), ""
	byRule.Groups = []queueGroup{{Rows: []alertRow{newFoldRow(rows[0], alertrule.Fold{
		Alerts: 154, Examples: alerts[:1], Spread: alertrule.Spread{Assets: 120, IOCs: 1},
	}, queueRequest{}, guideTime), rows[1]}}}
	searched, filtered := queuePage{Query: "203.0.113.99", Searched: "203.0.113.99"}, queuePage{Query: "owner:me"}
	partial := queuePage{SearchedTo: &oldest, OlderHref: "/alerts"}
	return []guideSection{
		{"Alerts", false, []guidePart{
			part("figures above the queue", "queue", "work", queue),
			part("by severity", "queue", "table", queue),
			{"read-only access", "", k.part("queue", "table", reading, false)},
			part("by rule", "queue", "table", byRule),
			part("no open alerts", "queue", "table", queuePage{Base: k.Base}),
			part("search without a result", "queue", "table", searched),
			part("filters without a result", "queue", "table", filtered),
			part("search without a result so far", "queue", "table", partial),
			part("query with a hint", "queue", "hints", queuePage{Hints: []string{"All terms must match."}}),
			part("invalid query", "queue", "table", queuePage{Invalid: "Instead of “owner:”, query needs a value."}),
			part("keyboard shortcuts", "queue", "keys", queuePage{}),
			part("campaigns", "campaigns", "live", campaignsPage{
				CampaignList: ask.CampaignList{Items: guideCampaigns(), Since: oldest},
			}),
			part("no campaigns", "campaigns", "live", campaignsPage{}),
		}},
		{"Result of a change", true, []guidePart{
			part("changed", "outcome", "live", outcomePage{Text: "3 alerts marked as resolved."}),
			part("partly changed", "outcome", "live", outcomePage{Text: "2 alerts marked as resolved. 1 alert not changed:",
				Failed: []ask.AlertUpdated{{ID: alerts[0].ID, Problem: "Ben has changed the status to escalated."}}}),
		}},
		{"Alert", false, []guidePart{part("panel", "alert", "panel", guideAlert(alerts[0]))}},
	}
}

func guideAlert(a federation.Alert) alertPage {
	p := alertPage{alertRow: newAlertRow(a, true), Me: "Ana", Records: 3}
	if a.Origin != nil {
		p.Away = a.Origin.SiteName + ", which raised the alert, is unreachable. Notes, files and owners still reach Site 3."
	}
	p.Related = federation.Related{
		Values: []federation.RelatedValue{{Kind: federation.Asset, Value: "ws-017", Alerts: 3, FalsePositive: 1}},
		Cases:  []federation.RelatedCase{{ID: a.ID, Title: "Beacons from the finance network"}},
		Alerts: []federation.RelatedAlert{{
			ID: a.ID, Title: "Port scan", Severity: federation.Low, Status: federation.FalsePositive, CreatedAt: guideTime,
			Person: "Ana", Reason: "our own scanner", LastSeenAt: guideTime,
		}},
		Unlisted: map[federation.Severity]int{federation.Low: 1, federation.Info: 1},
	}
	for i, ioc := range a.IOCs {
		p.IOCs = append(p.IOCs, iocRow{IOC: ioc, Sites: []string{"Site 1", "Site 2"}[:2*(i%2)], Alerts: 6 * (i % 2)})
	}
	var records []federation.Occurrence
	for i := range 3 {
		records = append(records, federation.Occurrence{Number: i + 1, At: guideTime.Add(time.Duration(i*i) * time.Minute),
			AffectedAssets: a.AffectedAssets})
	}
	p.Hosts = hostsOf(a.AffectedAssets, records)
	p.Entries = []entryRow{
		{At: guideTime, Person: "Mara", Verified: true, Site: "Site 1", Text: "The same beacon here."},
		{At: guideTime, Person: "Ana", Verified: true, Text: "The traffic of the first host.",
			File: newFileLink(federation.EvidenceBody{Name: "beacon.pcap", SHA256: strings.Repeat("0", 64), Size: 18_204})},
		{At: guideTime, Person: "Tom", What: "status: triaged → new", Text: "Not the red team."},
		{At: guideTime, Person: "Tom", Text: "The user is on leave.", IsLocal: true},
	}
	for _, s := range federation.DeliveryStates() {
		row := newSharedRow(federation.AlertDelivery{State: s, Detail: "as reported by the peer"})
		row.Name = "Site 1"
		p.Deliveries = append(p.Deliveries, row)
	}
	return p
}

func guideCampaigns() []ask.Campaign {
	return []ask.Campaign{
		{Kind: "ip", Value: "203.0.113.7", Sites: []federation.SiteID{"site-00", "site-01", "site-02"}, Alerts: 7,
			First: guideTime.Add(-time.Hour), Last: guideTime},
		{Kind: federation.Technique, Value: "T1071.001", Sites: []federation.SiteID{"site-00", "site-01"}, Alerts: 19,
			First: guideTime.Add(-20 * time.Hour), Last: guideTime},
	}
}
