//go:build linux

package faults_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/auroramesh/auroramesh/functions"
	natsconf "github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
)

// node is a site with its NATS server, its database and four processes of functions, two of which run alertsink.
type node struct {
	id       string
	dir      string // from init or join; empty with the development configuration
	natsFile string // name of the NATS configuration
	env      []string
	ports    ports
	api      *apiclient.Client
	line     *linkproxy.Proxy // to the primary; nil at the primary
	database *program         // nil: SQLite
	cluster  postgrestest.Cluster
	dsn      string
	nats     *program
	exchange atomic.Value // exchange mode, a federation.Exchange
	bare     atomic.Bool  // the NATS server runs without JetStream
	storeDir string
	ballast  string // file that fills the disk of JetStream; empty if the site has no small disk
	front    *program
	sinks    []*program
	rest     *program
	backups  backups
	effects  *effects
	// parts has a lock per part of the site, because a fault can take longer than planned.
	parts sync.Map
}

type ports struct{ api, nats, leaf, monitor int }

// functions returns the processes of the site that run functions.
func (n *node) functions() []*program { return append([]*program{n.front, n.rest}, n.sinks...) }

// everything returns all processes of the site except for the database.
func (n *node) everything() []*program { return append([]*program{n.nats}, n.functions()...) }

func each(ps []*program, do func(*program) error) error {
	var failed []error
	for _, p := range ps {
		failed = append(failed, do(p))
	}
	return errors.Join(failed...)
}

func start(p *program) error { p.start(); return nil }

// facing lists the functions of the front process. The last process runs all functions except for these and alertsink.
var facing = []string{"gateway", "alertintake", "alertquery", "topologyquery"}

func (n *node) others(without []string) []string {
	var names []string
	if n.dir != "" && hub(n) {
		names = append(names, "authority")
	} else if n.dir != "" {
		names = append(names, "hubs")
	}
	for _, name := range functions.Names() {
		if name != "alertsink" && !slices.Contains(facing, name) && !slices.Contains(without, name) {
			names = append(names, name)
		}
	}
	return names
}

// taken contains the ports that freePort has returned, because tests create several meshes at the same time.
var taken sync.Map

// freePort returns a free port below the range from which the system assigns ports, so that it is still free when a
// killed program is started again.
func freePort(next func(int) int) (int, error) {
	for range 200 {
		port := 20_000 + next(10_000)
		if _, given := taken.LoadOrStore(port, true); given {
			continue
		}
		l, err := net.Listen("tcp", address(port))
		if err != nil {
			continue
		}
		return port, l.Close()
	}
	return 0, errors.New("no port from 20000 to 29999 is free")
}

func address(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// config returns the name and the text of the configuration of the NATS server. Without a directory of the site, this is
// the development configuration with the names, ports and store of this site.
func (n *node) config(hub string) (name, text string, err error) {
	if n.dir != "" {
		return n.deployedConfig()
	}
	file, changes := natsconf.DevHub, map[string]string{
		"127.0.0.1:4222": address(n.ports.nats), "127.0.0.1:7422": address(n.ports.leaf), "data/site-a/jetstream": n.storeDir,
	}
	if n.line != nil {
		file, changes = natsconf.DevLeaf, map[string]string{
			"127.0.0.1:4223": address(n.ports.nats), "127.0.0.1:7422": hub, "data/site-b/jetstream": n.storeDir,
			"server_name: site-b": "server_name: " + n.id, "domain: site-b": "domain: " + n.id,
		}
	}
	text, err = replaced(file, changes)
	return "nats.conf", text, err
}

// replaced returns a configuration with some texts replaced. It returns an error if one of them is missing.
func replaced(file string, changes map[string]string) (string, error) {
	for was, is := range changes {
		if !strings.Contains(file, was) {
			return "", fmt.Errorf("the NATS configuration does not contain %q", was)
		}
		file = strings.ReplaceAll(file, was, is)
	}
	return file, nil
}

// configure writes the configurations of the NATS server with and without JetStream.
func (n *node) configure(dir, hub string) error {
	name, file, err := n.config(hub)
	if err != nil {
		return err
	}
	n.natsFile = name
	for name, changes := range map[string]map[string]string{
		// JetStream rejects a stream whose limit exceeds the size of the disk, which is small.
		n.natsFile:  {"jetstream {\n": "jetstream {\n  max_file_store: 8GB\n"},
		"bare.conf": {"jetstream {\n": "jetstream {\n  enabled: false\n", "    jetstream: enabled\n": ""},
	} {
		text, err := replaced(file, changes)
		if err != nil {
			return err
		}
		text += "\nhttp: \"" + address(n.ports.monitor) + "\"\n"
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// serve returns the command of the NATS server.
func (n *node) serve(binary, dir string) func() *exec.Cmd {
	return func() *exec.Cmd {
		name := n.natsFile
		if n.bare.Load() {
			name = "bare.conf"
		}
		return exec.Command(binary, "-c", filepath.Join(dir, name))
	}
}

// run returns the command of a process with the given functions.
func (n *node) run(binary string, names ...string) func() *exec.Cmd {
	return func() *exec.Cmd {
		cmd := exec.Command(binary, append([]string{"run"}, names...)...)
		cmd.Env = append(slices.Clip(n.env), fmt.Sprint("FEDERATION_EXCHANGE=", n.exchange.Load()))
		return cmd
	}
}
