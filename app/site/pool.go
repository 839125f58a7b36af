package site

import (
	"time"

	"github.com/auroramesh/auroramesh/functions"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/sqldb"
)

// connections contains the number of connections to PostgreSQL for the functions that need more or fewer than
// [defaultConnections]. Two replicas of the functions in [functions.All], and one of the others, must fit into the 97
// connections that a default server gives to its users. The functions with one connection run only short statements.
var connections = map[string]int{
	"alertquery": 4, "alertintake": 3, "alertsink": 3,
	"backlog": 1, "deliverywatch": 1, "healthsink": 1, "linkprobe": 1, "notify": 1,
	"sharing": 1, "sources": 1, "staleness": 1, "trust": 1, "authority": 1, "hubs": 1, "renewal": 1,
}

const defaultConnections = 2

// limitsFor returns the limits of the database for a process that runs the chosen functions. Unless the settings name
// a size, the pool has only as many connections as these functions need.
func limitsFor(s settings.Settings, chosen []functions.Entry) sqldb.Limits {
	limits, needed := Limits(s), 0
	for _, e := range chosen {
		if n, ok := connections[e.Name]; ok {
			needed += n
		} else if !e.Stateless {
			needed += defaultConnections
		}
	}
	if !s.DatabaseMaxOpenSet && limits.MaxOpen == store.DefaultLimits.MaxOpen && needed < limits.MaxOpen {
		limits.MaxOpen, limits.ReadyWhenBusy = needed, true
	}
	// In a storm, a whole site would otherwise open several connections per second, each a new process of the server.
	if d := store.DefaultLimits; !s.DatabaseMaxIdleSet && limits.MaxIdle == d.MaxIdle && needed >= d.MaxOpen {
		limits.MaxIdle = d.MaxOpen
	}
	if s.Replicas > 1 { // a lost machine can have several transactions that get a lock one after the other
		limits.Hanging = 5 * time.Second
	}
	return limits
}
