package enrol

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/internal/mesh/machines"
)

// MachineState is the state of a machine.
type MachineState string

// The states of a machine.
const (
	MachineReady      MachineState = "ready"
	MachineCatchingUp MachineState = "catching up"
	MachineStarting   MachineState = "starting"
	MachineWaiting    MachineState = "waiting"
	MachineFailing    MachineState = "failing"
	MachineAbsent     MachineState = "no answer"
)

// Machine describes a machine of a site.
type Machine struct {
	Name         string       `json:"name"`
	IsOwn        bool         `json:"local"`
	Version      string       `json:"version,omitempty"`
	State        MachineState `json:"state"`
	HasAuthority bool         `json:"has_authority"`
	Detail       string       `json:"detail,omitempty"`
	// Database, Disk and Hub are ok or fails, or empty if that is unknown. A disk can also be low.
	Database string `json:"database,omitempty"`
	Disk     string `json:"disk,omitempty"`
	Hub      string `json:"hub,omitempty"`
}

// Machines asks the machines of a site for their state, through the server of this one.
func (d Dir) Machines(ctx context.Context, s Site, url string) (all []Machine, _ error) {
	nc, err := connectSystem(string(d), string(s.ID), url)
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	x, err := d.exchange(ctx, nc, s.ID)
	current, errReplicas := readReplicas(ctx, x.servers)
	if err := errors.Join(err, errReplicas); err != nil {
		return nil, err
	}
	for _, srv := range x.servers {
		r, hasReport := x.reportOf(srv.name)
		m := Machine{
			Name: machines.HostOf(srv.name), IsOwn: srv.id == nc.id, Version: r.Version, State: MachineReady,
			HasAuthority: r.HasAuthority, Detail: r.Error,
		}
		switch errStreams := checkStreams(ctx, srv, current); {
		case !hasReport && len(x.servers)+len(x.Missing) > 1:
			m.State, m.Detail = MachineStarting, "its NATS server answers, but not its function hubs"
		case hasReport && r.Mesh != s.Mesh:
			m.State, m.Detail = MachineFailing, "it has another primary: give it a new file with auroramesh machines set"
		case r.Error != "":
			m.State = MachineFailing
		case len(x.servers) <= len(x.Missing):
			m.State, m.Detail = MachineFailing, "it has no majority: start the other machines"
		case errStreams != nil:
			m.State, m.Detail = MachineCatchingUp, errStreams.Error()
		}
		all = append(all, m)
	}
	for _, host := range x.Missing {
		all = append(all, Machine{Name: host, State: MachineAbsent})
	}
	return all, nil
}

// CheckReplicas returns an error unless each machine has all data of JetStream.
func (d Dir) CheckReplicas(ctx context.Context, s Site) error {
	nc, err := connectSystem(string(d), string(s.ID), "")
	if err != nil {
		return err
	}
	defer nc.Close()
	x, errServers := d.exchange(ctx, nc, s.ID)
	current, err := readReplicas(ctx, x.servers)
	for _, srv := range x.servers {
		err = errors.Join(err, wrap(checkStreams(ctx, srv, current), srv.name))
	}
	return errors.Join(errServers, unconfirmed(x.Missing), err)
}

// replicas has the servers with a current replica of each stream and consumer, as its leader sees them. The health
// check of NATS does not suffice, because it accepts a minute without a leader.
type replicas map[string][]string

// readReplicas asks the servers up to three times, because a replica is also behind during each write.
func readReplicas(ctx context.Context, servers []system) (replicas, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	all, details := replicas{}, server.JSzOptions{Accounts: true, Streams: true, Consumer: true, Config: true}
	for range 3 {
		for _, srv := range servers {
			var info server.JSInfo
			if err := request(ctx, srv, "JSZ", details, &info); err != nil {
				return nil, fmt.Errorf("reading the streams of %s: %w", srv.name, err)
			}
			for _, account := range info.AccountDetails {
				for _, s := range account.Streams {
					all.addStream(srv.name, s)
				}
			}
		}
		if !slices.ContainsFunc(servers, func(srv system) bool { return all.behind(srv.name) > 0 }) {
			break
		}
	}
	return all, nil
}

func (all replicas) addStream(from string, s server.StreamDetail) {
	if s.Config == nil || s.Config.Replicas <= 1 {
		return
	}
	all.add(from, s.Name, s.Cluster)
	for _, c := range s.Consumer {
		if c.Config != nil && c.Config.Durable != "" && c.Config.Replicas != 1 {
			all.add(from, s.Name+" "+c.Name, c.Cluster)
		}
	}
}

func (all replicas) add(from, name string, c *server.ClusterInfo) {
	current := all[name]
	if c != nil && c.Leader == from {
		current = append(current, from)
		for _, r := range c.Replicas {
			if r.Current && !r.Pending && c.Desired == nil {
				current = append(current, r.Name)
			}
		}
	}
	all[name] = current
}

// behind returns the number of streams and consumers of which a server has no current replica.
func (all replicas) behind(name string) (n int) {
	for _, current := range all {
		if !slices.Contains(current, name) {
			n++
		}
	}
	return n
}

// checkStreams returns an error unless a server has all data, so that another one may stop.
func checkStreams(ctx context.Context, srv system, all replicas) error {
	if n := all.behind(srv.name); n > 0 {
		return fmt.Errorf("%d of %d streams and consumers are behind or have no leader", n, len(all))
	}
	ctx, cancel := context.WithTimeout(ctx, partsTimeout)
	defer cancel()
	var health server.HealthStatus
	if err := request(ctx, srv, "HEALTHZ", nil, &health); err != nil || health.Error == "" {
		return wrap(err, "reading the state of JetStream")
	}
	return errors.New(health.Error)
}
