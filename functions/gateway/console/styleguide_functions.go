package console

import (
	"time"

	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// guideFunctions returns the section of the style guide for functions and their results.
func (k *Console) guideFunctions(a federation.Alert) guideSection {
	part := func(name, page, template string, data any) guidePart {
		return guidePart{Name: name, HTML: k.part(page, template, data, true)}
	}
	all := guideStatuses()
	panel := guideAlert(a)
	panel.Results, panel.Calls = guideResults(a.IOCs[0].Value), newCallMenu(a, all)
	panel.placeResults()
	a.Fields, a.Verdicts = panel.Results[0].Fields, panel.IOCs[0].Verdicts
	row := newAlertRow(a, true)
	row.Columns = []string{"team"}
	call := func(state federation.FunctionCallState, problem string) callPage {
		return callPage{Back: "/alerts", FunctionCall: federation.FunctionCall{
			Function: "block", State: state, Error: problem, Result: &federation.FunctionResult{Note: "blocked"},
		}}
	}
	return guideSection{"Functions", false, []guidePart{
		part("results and actions at an alert", "alert", "panel", panel),
		part("a field as a column", "queue", "table",
			queuePage{Columns: row.Columns, Total: "1 alert", Groups: []queueGroup{{Rows: []alertRow{row}}}}),
		part("confirmation without scripts", "call", "live",
			callPage{Back: "/alerts", Question: "Run block for this alert?"}),
		part("running call", "call", "live", call(federation.CallWaiting, "")),
		part("finished call", "call", "live", call(federation.CallSucceeded, "")),
		part("failed call", "call", "live", call(federation.CallFailed, "exit status 1")),
		part("all states", "functions", "live", newFunctionsPage(all)),
		part("a release that waits for an approval", "approval", "live", newApprovalPage(guideReview())),
		part("without own functions", "functions", "live", newFunctionsPage(all[len(all)-1:])),
	}}
}

func guideReview() ask.ReleaseReview {
	file := func(path string, change ask.FileChange, diff string) ask.ReleaseFile {
		return ask.ReleaseFile{Path: path, SHA256: federation.PolicyDigest(nil), Size: 420, Change: change, Diff: diff}
	}
	return ask.ReleaseReview{
		Function: federation.OwnFunction{Name: "triage", From: "site-b",
			Allow: []federation.FunctionRight{federation.MayTriage}},
		Release: federation.FollowedRelease{
			State: federation.ReleaseWaiting, Digest: federation.PolicyDigest(nil), Accepted: "3f2a9c1d07be",
		},
		Person: "Ana", PublishedAt: guideTime,
		Files: []ask.ReleaseFile{
			file("run", ask.FileUnchanged, ""), file("hosts.db", ask.FileAdded, ""), file("old.csv", ask.FileRemoved, ""),
			file("hosts.csv", ask.FileChanged, "--- a\n+++ b\n@@ -1,2 +1,2 @@\n host,team\n-ws-017,sales\n+ws-017,finance\n"),
		},
	}
}

func guideResults(ioc string) []resultRow {
	return []resultRow{
		{StoredResult: federation.StoredResult{
			Function: "owner", At: guideTime, Fields: federation.ResultFields{"team": "finance", "room": "4.12"},
			Links:   []federation.ResultLink{{Title: "ws-017 in the inventory", URL: "https://cmdb.example/ws-017"}},
			Skipped: []string{"the owner was not set, because Ana has chosen one"},
		}},
		{StoredResult: federation.StoredResult{
			Function: "reputation", IOC: ioc, At: guideTime, Report: `{"reports": 12, "first_seen": "2026-02-27"}`,
			Verdicts: []federation.Verdict{
				{Value: ioc, Level: federation.VerdictMalicious, Text: "12 reports"},
				{Value: "203.0.113.9", Level: federation.VerdictSuspicious, Text: "the domain resolves to it"},
				{Value: "ws-017", Level: federation.VerdictSafe}, {Value: "AS64496", Level: federation.VerdictInfo},
			},
		}},
	}
}

func guideStatuses() []federation.FunctionStatus {
	onAlert := []federation.FunctionTrigger{federation.OnAlert}
	onDemand := []federation.FunctionTrigger{federation.OnDemand}
	earlier := guideTime.Add(-time.Hour)
	all := []federation.FunctionStatus{
		{Definition: &federation.OwnFunction{Name: "block", Description: "Blocks an address", On: onDemand, Confirm: true}},
		{
			Definition: &federation.OwnFunction{Name: "feed", EverySeconds: 300}, Replicas: 1, Calls: 40, Errors: 5,
			DeadLetters: 1, LastError: "exit status 1", LastErrorAt: &guideTime, LastSuccessAt: &earlier,
		},
		{
			Definition: &federation.OwnFunction{Name: "owner", Description: "Finds the team of a host", On: onAlert,
				Query: "severity:>=medium", From: "site-b"},
			Release: new(guideReview().Release), Versions: "3f2a9c1d07be",
			Replicas: 2, PerMinute: 118, Calls: 52_310, Withheld: 4, LastSuccessAt: &guideTime,
		},
		{
			Definition: &federation.OwnFunction{Name: "reputation", On: append(onAlert, onDemand...), MaxTLP: "green"},
			Replicas:   1, PerMinute: 4, Waiting: 1240, WaitingSince: &earlier, Expired: 12, LastSuccessAt: &guideTime,
		},
	}
	for i := range all {
		all[i].Name, all[i].Description = all[i].Definition.Name, all[i].Definition.Description
		all[i].Assess(guideTime)
	}
	return append(all, federation.FunctionStatus{
		Name: ask.Invoke, Description: "Calls the own functions.", State: federation.FunctionOK, Replicas: 1, PerMinute: 2.5,
		Calls: 1893,
	})
}
