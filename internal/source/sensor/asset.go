package sensor

import (
	"slices"
	"strings"
)

// placeholders are the texts that products write for a missing value.
var placeholders = []string{"-", "n/a", "<na>", "(null)", "null", "none", "unknown", "(unknown)", "undefined"}

func isPlaceholder(value string) bool {
	return slices.ContainsFunc(placeholders, func(p string) bool { return strings.EqualFold(p, value) })
}

// systemAccounts are the accounts that every Windows host has. They say nothing about who is affected.
var systemAccounts = []string{"system", "localsystem", "local service", "network service", "anonymous logon"}

// account adds an account to the assets, unless it is one of the operating system.
func (d *draft) account(name string) {
	name = strings.TrimSpace(name)
	user := strings.ToLower(name[strings.LastIndexByte(name, '\\')+1:])
	if user != "" && !isPlaceholder(user) && !slices.Contains(systemAccounts, user) && d.corrects() {
		d.asset(name)
	}
}

// workload adds an asset whose name consists of the fields of a group, such as "payments/api-7". Only the last field is
// required.
func (d *draft) workload(g group, record node) {
	var parts []string
	for i, p := range g {
		if v := p.value(record); v != "" && !isPlaceholder(v) {
			parts = append(parts, v)
		} else if i == len(g)-1 {
			return
		}
	}
	d.asset(strings.Join(parts, "/"))
}
