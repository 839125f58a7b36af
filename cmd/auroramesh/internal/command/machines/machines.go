// Package machines implements "auroramesh machines": run a site on several machines, and show their state.
package machines

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Command contains the subcommands of "auroramesh machines".
type Command struct {
	List listCmd `cmd:"" default:"withargs" help:"List each machine with its version and its state."`
	Set  setCmd  `cmd:"" help:"Name all machines of this site, and write a file for each further one."`
}

// Help returns the details for --help.
func (Command) Help() string {
	return `A site on three machines survives the loss of one. It needs PostgreSQL. The site keeps
running, and restarts by itself when the new machines wait. See docs/setup/machines.md.

  auroramesh machines set one.example.org two.example.org three.example.org
  auroramesh join two.example.org.machine && auroramesh serve    # on each further one

The same commands replace a lost machine. The list exits with 5 unless all are ready.`
}

// site is the site on this machine.
type site struct {
	enrol.Site
	dir       enrol.Dir
	cluster   enrol.Cluster
	variables map[string]string
	settings  settings.Settings
}

func openSite() (s site, err error) {
	if s.dir, s.Site, err = sitedir.Open(); err != nil {
		return s, err
	}
	if s.variables, err = sitedir.Read(s.dir); err != nil {
		return s, err
	}
	if s.settings, err = settings.Load(s.variables); err != nil {
		return s, err
	}
	s.cluster, err = s.dir.Cluster()
	return s, err
}

type listCmd struct{ output.JSONFlag }

// Run lists the machines.
func (c listCmd) Run(ctx context.Context, env *program.Env) error {
	s, err := openSite()
	if err != nil {
		return err
	}
	all, err := s.machines(ctx, env.Version)
	if err != nil {
		return err
	}
	slices.SortStableFunc(all, func(a, b enrol.Machine) int {
		return slices.Index(s.cluster.Hosts, a.Name) - slices.Index(s.cluster.Hosts, b.Name)
	})
	if err := s.addParts(ctx, all); err != nil {
		return err
	}
	t := output.NewTable(env.Out, "MACHINE", "VERSION", "STATE", "DATABASE", "DISK", "HUB", "AUTHORITY", "DETAIL")
	var notReady []string
	for _, m := range all {
		name, authority := output.Plain(m.Name), "-"
		if m.State != enrol.MachineReady {
			notReady = append(notReady, name)
		}
		if m.IsOwn {
			name += " *"
		}
		if m.HasAuthority {
			authority = "yes"
		}
		t.Row(name, cmp.Or(output.Plain(m.Version), "-"), string(m.State), cmp.Or(m.Database, "-"), cmp.Or(m.Disk, "-"),
			cmp.Or(m.Hub, "-"), authority, cmp.Or(output.Plain(m.Detail), "-"))
	}
	if t.HideEmptyColumns(); c.JSON {
		err = output.WriteJSON(env.Out, all)
	} else {
		err = t.Print(env.Out)
	}
	if err != nil || notReady == nil {
		return err
	}
	return fault.New(fault.Unavailable, "not ready: %s", strings.Join(notReady, ", "))
}

// machines returns the state of each machine. It dials those that the server of this one cannot ask.
func (s site) machines(ctx context.Context, version string) ([]enrol.Machine, error) {
	all, err := s.dir.Machines(ctx, s.Site, s.settings.NATSURL)
	if err != nil && (!fault.Is(err, fault.Unavailable) || !s.cluster.IsManaged()) {
		return nil, err
	}
	if len(all) == 1 && !s.cluster.IsActive() {
		all[0].Name, all[0].Version = cmp.Or(s.cluster.Own, machines.Name(s.settings.Machine)), version
		all[0].HasAuthority = s.dir.Authority() != ""
	}
	if !s.cluster.IsManaged() {
		return all, nil
	}
	all = slices.DeleteFunc(all, func(m enrol.Machine) bool {
		return m.State == enrol.MachineAbsent || !slices.Contains(s.cluster.Hosts, m.Name)
	})
	for _, host := range s.cluster.Hosts {
		if slices.ContainsFunc(all, func(m enrol.Machine) bool { return m.Name == host }) {
			continue
		}
		m := enrol.Machine{Name: host, IsOwn: host == s.cluster.Own, State: enrol.MachineAbsent}
		switch err := s.dir.ProbeMachine(ctx, s.cluster, host); {
		case err == nil:
			m.State = enrol.MachineWaiting
		case errors.Is(err, machines.ErrRuns):
			m.Detail = "it runs, but this machine has no route to it"
		default:
			m.Detail = fmt.Sprint(err)
		}
		all = append(all, m)
	}
	return all, nil
}
