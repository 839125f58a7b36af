package main

import "testing"

func TestQueryListsGroupsExportsAndChangesAlerts(t *testing.T) {
	s := startOpenSite(t)
	s.expect(0, "", `{"title":"Beacon","severity":"high","source":"edr","iocs":["192.0.2.50:4444"],`+
		`"observed_at":"2026-01-31T12:00:00+0100"}
{"title":"Beacon","severity":"critical","source":"edr","iocs":["192.0.2.51:4444"]}
{"title":"Scan","severity":"low","source":"ids","iocs":["198.51.100.1"]}
`, "ingest", "-")
	s.expect(0, "1 of 2 matching alerts: use --all", "", "alerts", "--query", "ioc:192.0.2.0/24", "--limit", "1")
	s.expect(0, "1 of 1 matching alert\n", "", "alerts", "--query", "seen:2026-01-31")
	s.expect(0, "2 of 2 groups, 3 matching alerts", "", "alerts", "--group-by", "title")
	s.expect(2, "one of the fields severity", "", "alerts", "--query", "sev:high")
	s.expect(0, "1 of 1 matching alert", "", "alerts", "--query", "a", "--severity", "high")
	s.expect(2, "2 matching alerts, add --yes", "", "alerts", "set-status-all", "beacon", "resolved")
	s.expect(0, "2 of 2 matching alerts changed", "", "alerts", "set-status-all", "beacon", "resolved", "--yes")
	s.expect(0, "1 of 1 matching alert\n", "", "alerts", "--query", "status:open")
	s.expect(0, "[]", "", "alerts", "export", "--format", "json", "--query", "status:open source:edr")
	s.expect(0, "192.0.2.51", "", "search", "192.0.2.0/24")
}
