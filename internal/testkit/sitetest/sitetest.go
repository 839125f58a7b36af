// Package sitetest builds the programs of a site, and runs them as processes of a test. Package meshtest uses it to run
// whole sites.
package sitetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/localpostgres"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
	"github.com/auroramesh/auroramesh/internal/testkit/testpostgres"
)

// Timeout is the time after which a test stops waiting for a condition. It suits a machine that is busy with other
// work.
const Timeout = 2 * time.Minute

// Process is a program that runs until the test ends, unless it is stopped before.
type Process struct {
	name  string
	cmd   *exec.Cmd
	log   testlog.Log
	ended chan struct{}
	err   error // set before ended is closed
}

// Start runs a program with the given environment. Its output goes to a log that a failed test keeps. dir and name
// identify this log, so a program that is started again continues it.
func Start(t testing.TB, dir, name string, env []string, program string, args ...string) *Process {
	t.Helper()
	//nolint:gosec // the test names the program
	p := &Process{
		name: name, cmd: exec.Command(program, args...), log: testlog.Open(t, filepath.Join(dir, name)),
		ended: make(chan struct{}),
	}
	p.cmd.Env, p.cmd.Stdout, p.cmd.Stderr = env, p.log.File, p.log.File
	p.cmd.SysProcAttr = endWithTests()
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		p.err = p.cmd.Wait()
		close(p.ended)
	}()
	t.Cleanup(func() { p.Kill(t) })
	return p
}

// Name returns the name that Start was given.
func (p *Process) Name() string { return p.name }

// Pid returns the ID of the process.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Log returns the output of the process, and of earlier ones with the same directory and name.
func (p *Process) Log(t testing.TB) string {
	t.Helper()
	return p.log.Text(t)
}

// Ended reports whether the process has ended, and with which error.
func (p *Process) Ended() (bool, error) {
	select {
	case <-p.ended:
		return true, p.err
	default:
		return false, nil
	}
}

// Signal sends a signal. A process that has ended already is no error.
func (p *Process) Signal(t testing.TB, s syscall.Signal) {
	t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		t.Errorf("sending %v to %s: %v", s, p.name, err)
	}
}

// Kill ends the process at once and waits until it has ended.
func (p *Process) Kill(t testing.TB) {
	t.Helper()
	p.Signal(t, syscall.SIGKILL)
	<-p.ended
}

// Wait waits until the process has ended. The test fails if the process ended with an error.
func (p *Process) Wait(t testing.TB) {
	t.Helper()
	select {
	case <-p.ended:
		if p.err != nil {
			t.Errorf("%s ended with: %v", p.name, p.err)
		}
	case <-time.After(Timeout):
		t.Errorf("%s does not end", p.name)
	}
}

// Stop ends several processes at the same time, as a service manager does. The test fails if one of them ends with an
// error.
func Stop(t testing.TB, processes ...*Process) {
	t.Helper()
	for _, p := range processes {
		p.Signal(t, syscall.SIGTERM)
	}
	for _, p := range processes {
		p.Wait(t)
	}
}

// Settings returns the settings in site.env of a site directory, as NAME=VALUE. Unless the file says otherwise, the
// API needs no key.
func Settings(t testing.TB, dir string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, "site.env"))
	if err != nil {
		t.Fatal(err)
	}
	env := []string{"HTTP_AUTH=none"}
	for line := range strings.Lines(string(text)) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), "=")
		if ok && !strings.HasPrefix(name, "#") {
			env = append(env, name+"="+strings.Trim(value, "'"))
		}
	}
	return env
}

// Setting returns the value of one setting in env, or "" if it is missing.
func Setting(env []string, name string) string {
	for _, pair := range env {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}

// Try runs a command to its end and returns its standard output.
func Try(t testing.TB, env []string, program string, args ...string) ([]byte, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...) //nolint:gosec // the test names the program
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr = append([]string{"HOME=" + t.TempDir()}, env...), &stderr // a later HOME wins
	out, err := cmd.Output()
	if err != nil {
		return out, fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, stderr.Bytes())
	}
	if stderr.Len() > 0 { // a warning can explain a later failure
		_, err = fmt.Fprintf(testlog.Open(t, "commands"), "%s %s: %s", time.Now().UTC().Format(time.RFC3339Nano),
			strings.Join(args[:min(len(args), 1)], ""), stderr.Bytes())
	}
	return out, err
}

// Command is [Try] for a command that must succeed.
func Command(t testing.TB, env []string, program string, args ...string) []byte {
	t.Helper()
	out, err := Try(t, env, program, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// Database runs a PostgreSQL server until the test ends and returns its address. It skips the test if PostgreSQL is not
// installed.
func Database(t testing.TB) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Timeout)
	defer cancel()
	server, err := localpostgres.Run(ctx, "fsync=off", "max_connections=200")
	testpostgres.Check(t, err)
	t.Cleanup(func() {
		if err := server.Stop(); err != nil {
			t.Error(err)
		}
	})
	return server.DSN()
}

var (
	portsMu  sync.Mutex
	nextPort = 20_000 + os.Getpid()%5000
	// reservations has a socket for each port that this program has taken. They end with the program.
	reservations []net.PacketConn
)

// reserve reports whether a port is free, and keeps other test programs from taking it before its site listens.
// The reservation is the port with the same number for UDP.
func reserve(port int) bool {
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	reservation, err := net.ListenPacket("udp", address)
	if err != nil {
		return false
	}
	reservations = append(reservations, reservation)
	l, err := net.Listen("tcp", address)
	return err == nil && l.Close() == nil
}

// FreeAddress returns a free address of loopback.
func FreeAddress(t testing.TB) string {
	t.Helper()
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(FreePorts(t, 1)))
}

// FreePorts returns the first of n consecutive free ports of loopback. They are below the range from which Linux takes
// ports for outgoing connections, so that they are still free when a program that was killed starts again.
func FreePorts(t testing.TB, n int) int {
	t.Helper()
	portsMu.Lock()
	defer portsMu.Unlock()
	for found := 0; nextPort < 32_000; {
		isFree := reserve(nextPort)
		nextPort++
		if !isFree {
			found = 0
			continue
		}
		if found++; found == n {
			return nextPort - n
		}
	}
	t.Fatalf("no %d consecutive ports up to 31999 are free", n)
	return 0
}

// StartNATS runs the NATS server of a site or relay directory with one of the configuration files in it, and returns
// when the server accepts connections.
func StartNATS(t testing.TB, dir, conf string) *Process {
	t.Helper()
	p := Start(t, dir, "nats-server", nil, NATSServer(t), "-c", filepath.Join(dir, conf))
	address := strings.TrimPrefix(Setting(Settings(t, dir), "NATS_URL"), "tls://")
	plaintest.Within(t, Timeout, "the NATS server of "+dir+" accepts connections", func() bool {
		c, err := net.Dial("tcp", address)
		if err != nil {
			return false
		}
		return c.Close() == nil
	})
	return p
}
