//go:build linux

package failover_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// start starts a process, and returns a function that kills it. The end of the test also kills it.
func start(b testing.TB, cmd *exec.Cmd, cloneFlags uintptr) (kill func()) {
	b.Helper()
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Cloneflags: cloneFlags}
	check(b, cmd.Start())
	kill = sync.OnceFunc(func() {
		if err := errors.Join(cmd.Process.Kill(), cmd.Wait()); cmd.ProcessState.Exited() {
			b.Errorf("%s has ended by itself: %v", cmd, err)
		}
	})
	b.Cleanup(kill)
	return kill
}

func check(b testing.TB, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

// namespace is a network namespace without a route to the host. It ends with its processes.
type namespace struct {
	b   testing.TB
	pid string
	env []string
}

func newNamespace(b testing.TB) namespace {
	holder := exec.Command("sleep", "infinity")
	start(b, holder, syscall.CLONE_NEWNET)
	n := namespace{b, strconv.Itoa(holder.Process.Pid), []string{"PATH=" + os.Getenv("PATH")}}
	n.ip("link set lo up")
	return n
}

func (n namespace) command(args ...string) *exec.Cmd {
	cmd := exec.Command("nsenter", append([]string{"--net", "--target", n.pid}, args...)...)
	cmd.Env = n.env
	return cmd
}

// run runs a command that must succeed, and returns its standard output.
func (n namespace) run(args ...string) string {
	n.b.Helper()
	var message bytes.Buffer
	cmd := n.command(args...)
	cmd.Stderr = &message
	out, err := cmd.Output()
	if err != nil {
		n.b.Fatalf("%s: %v: %s", args, err, &message)
	}
	return strings.TrimSpace(string(out))
}

func (n namespace) ip(format string, args ...any) {
	n.b.Helper()
	n.run(strings.Fields("ip " + fmt.Sprintf(format, args...))...)
}

// attach returns a new namespace whose router is n, and its address.
func (n namespace) attach(subnet int) (_ namespace, address string) {
	other := newNamespace(n.b)
	n.ip("link add site%d type veth peer name wan netns %s", subnet, other.pid)
	n.ip("address add 10.0.%d.1/24 dev site%[1]d", subnet)
	n.ip("link set site%d up", subnet)
	other.ip("address add 10.0.%d.2/24 dev wan", subnet)
	other.ip("link set wan up")
	other.ip("route add default via 10.0.%d.1", subnet)
	return other, fmt.Sprintf("10.0.%d.2", subnet)
}

// drop lets the router n silently drop the packets between two addresses, of which one may be "all".
func (n namespace) drop(one, other string) (repair func()) {
	rules := func(verb string) {
		n.ip("rule %s from %s to %s blackhole", verb, one, other)
		n.ip("rule %s from %s to %s blackhole", verb, other, one)
	}
	rules("add")
	return func() { rules("del") }
}

// dial connects to an IP address from within the namespace.
func (n namespace) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = n.within(func() error {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	return conn, err
}

// within calls do in the namespace, so that its sockets and processes belong to it.
func (n namespace) within(do func() error) error {
	runtime.LockOSThread()
	host, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer host.Close()
	inner, err := os.Open("/proc/" + n.pid + "/ns/net")
	if err != nil {
		return err
	}
	defer inner.Close()
	if err := unix.Setns(int(inner.Fd()), unix.CLONE_NEWNET); err != nil {
		return err
	}
	err = do()
	if err := unix.Setns(int(host.Fd()), unix.CLONE_NEWNET); err != nil {
		return err // the thread stays locked, so no other goroutine uses it
	}
	runtime.UnlockOSThread()
	return err
}
