package output

import (
	"io"
	"slices"
	"strconv"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// WriteSites writes sites as a table. It has a column for the exchange mode if a site uses relay mode.
func WriteSites(w io.Writer, sites []federation.Site) error {
	head := []string{"SITE", "STATUS", "TIER", "AGENTS", "VERSION", "LAST HEARTBEAT"}
	relayMode := slices.ContainsFunc(sites, func(s federation.Site) bool { return s.Exchange == federation.ExchangeHub })
	if relayMode {
		head = append(head, "EXCHANGE")
	}
	t := NewTable(w, append(head, "NAME")...)
	for _, s := range sites {
		id := string(s.ID)
		if s.Local {
			id += " *"
		}
		status := Plain(string(s.Status))
		if s.Reason != "" {
			status += " (" + Plain(string(s.Reason)) + ")"
		}
		if s.Sharing != nil && s.Sharing.Hold != "" {
			status += " (holds its alerts)"
		}
		agents := strconv.Itoa(s.AgentsOnline) + "/" + strconv.Itoa(s.AgentsTotal)
		row := []string{Plain(id), status, Plain(string(s.Tier)), agents, Short(s.Version, 20), Stamp(s.LastHeartbeatAt)}
		if relayMode {
			row = append(row, Plain(string(s.Exchange.OrDefault())))
		}
		t.Row(append(row, Short(s.Name, 60))...)
	}
	return t.Print(w)
}
