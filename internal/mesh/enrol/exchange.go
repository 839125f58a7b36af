package enrol

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// partsTimeout limits the time in which a machine must write its files, and reload its server.
const partsTimeout = 3 * time.Second

// Report is the answer of a [Member].
type Report struct {
	Server       string `json:"server"`
	Version      string `json:"version"`
	Mesh         string `json:"mesh"`
	HasAuthority bool   `json:"has_authority,omitempty"`
	// Roster is the result with which the machine has applied the roster.
	Roster federation.RosterState `json:"roster"`
	// Error says why its files or its server are not up to date.
	Error string `json:"error,omitempty"`
	// Cut contains the users that it has just disconnected.
	Cut   []string `json:"cut,omitempty"`
	Parts parts    `json:"parts,omitempty"`
}

// Exchanged is the state of the machines of a site after they have exchanged their changes.
type Exchanged struct {
	// Reports lacks a server whose function hubs does not run, or has version 0.5.0 or older.
	Reports []Report
	// Missing contains the machines whose servers do not answer.
	Missing []string

	cut     []string
	servers []system // ordered by name
}

// UnconfirmedError says that a change is in effect, except on the machines that do not answer.
type UnconfirmedError struct{ error }

func (e UnconfirmedError) Unwrap() error { return e.error }

func unconfirmed(hosts []string) error {
	if len(hosts) == 0 {
		return nil
	}
	return UnconfirmedError{fault.New(fault.Unavailable, "no confirmation from %s. A machine applies the change by itself "+
		"when it reaches another one; `auroramesh machines` shows their state", strings.Join(hosts, ", "))}
}

// IsUnconfirmed reports whether an error is an [UnconfirmedError].
func IsUnconfirmed(err error) bool {
	_, ok := errors.AsType[UnconfirmedError](err)
	return ok
}

// exchange gives the newest version of each part to all machines that answer. For a site on one machine, the result
// has only its server.
func (d Dir) exchange(ctx context.Context, nc system, site federation.SiteID) (x Exchanged, err error) {
	c, err := d.Cluster()
	if err != nil || !c.IsActive() || nc.ConnectedClusterName() == "" {
		return Exchanged{servers: []system{nc}}, err
	}
	found, err := machines.Servers(ctx, nc.Conn, "", c.Size())
	if err != nil {
		return x, err
	}
	slices.SortFunc(found, func(a, b server.ServerInfo) int { return strings.Compare(a.Name, b.Name) })
	var names []string
	for _, s := range found {
		x.servers, names = append(x.servers, system{nc.Conn, s.ID, s.Name}), append(names, s.Name)
	}
	x.Missing = c.Missing(site, names)
	// The first request sends the versions, and gets newer parts. The second sends the parts that a machine lacks.
	var others []parts
	for range 2 {
		own, isChanged, err := d.updateParts(others...)
		offer, hasContent := own.forMachines(others...)
		if err != nil || others != nil && !isChanged && !hasContent {
			return x, err
		}
		x.Reports, err = machines.Gather[Report](ctx, nc.Conn, subject.MachineParts, offer, len(found), partsTimeout)
		if err != nil {
			return x, err
		}
		others = []parts{}
		for _, r := range x.Reports {
			others, x.cut = append(others, r.Parts), append(x.cut, r.Cut...)
		}
	}
	return x, nil
}

// AllReport reports whether each server that answers has a report.
func (x Exchanged) AllReport() bool { return len(x.Reports) >= len(x.servers) }

func (x Exchanged) reportOf(server string) (_ Report, ok bool) {
	if i := slices.IndexFunc(x.Reports, func(r Report) bool { return r.Server == server }); i >= 0 {
		return x.Reports[i], true
	}
	return Report{}, false
}

// confirm returns an error unless all other machines have the parts of the one with the server own.
func (x Exchanged) confirm(own system) error {
	missing := slices.Clone(x.Missing)
	for _, s := range x.servers {
		if r, ok := x.reportOf(s.name); r.Error != "" {
			return fault.New(fault.Unavailable, "%s has not applied the change: %s", machines.HostOf(s.name), r.Error)
		} else if !ok && s.id != own.id {
			missing = append(missing, machines.HostOf(s.name))
		}
	}
	return unconfirmed(missing)
}
