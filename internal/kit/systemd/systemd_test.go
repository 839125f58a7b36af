//go:build linux

package systemd_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/systemd"
)

// The test program runs as the process of a unit if this variable contains the address at which it listens.
const envListen = "SYSTEMD_TEST_LISTEN"

func TestMain(m *testing.M) {
	if address := os.Getenv(envListen); address != "" {
		os.Exit(answerOnce(address))
	}
	os.Exit(m.Run())
}

// answerOnce sends its name to one client and ends.
func answerOnce(address string) int {
	l, err := systemd.Listen(address)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	if err := systemd.Ready(); err != nil {
		return 2
	}
	c, err := l.Accept()
	if err != nil {
		return 3
	}
	if _, err := io.WriteString(c, os.Getenv("SYSTEMD_TEST_NAME")); err != nil {
		return 4
	}
	if c.Close() != nil || l.Close() != nil {
		return 5
	}
	return 0
}

// unit starts processes as systemd does and keeps the socket that they pass to it.
type unit struct {
	notify *net.UnixConn
	socket *os.File
}

func newUnit(t *testing.T) *unit {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	c, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return &unit{notify: c}
}

func (u *unit) start(t *testing.T, name, listen string) *exec.Cmd {
	t.Helper()
	// The shell has the process ID that the program gets.
	cmd := exec.Command("sh", "-c", `LISTEN_PID=$$ exec "$0"`, os.Args[0])
	cmd.Env = append(os.Environ(), envListen+"="+listen, "SYSTEMD_TEST_NAME="+name, "NOTIFY_SOCKET="+u.notify.LocalAddr().String())
	if u.socket != nil {
		cmd.Env, cmd.ExtraFiles = append(cmd.Env, "LISTEN_FDS=1"), []*os.File{u.socket}
	}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Process.Kill() })
	if err := u.notify.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	for {
		message, rights := make([]byte, 100), make([]byte, 100)
		n, r, _, _, err := u.notify.ReadMsgUnix(message, rights)
		if err != nil {
			t.Fatal(err)
		}
		switch string(message[:n]) {
		case "READY=1":
			return cmd
		case "FDSTORE=1":
			u.socket = os.NewFile(uintptr(descriptor(t, rights[:r])), "kept")
			t.Cleanup(func() { u.socket.Close() })
		default:
			t.Fatalf("%s sent %q", name, message[:n])
		}
	}
}

func descriptor(t *testing.T, rights []byte) int {
	t.Helper()
	messages, err := syscall.ParseSocketControlMessage(rights)
	if err != nil || len(messages) != 1 {
		t.Fatalf("%d control messages, %v", len(messages), err)
	}
	fds, err := syscall.ParseUnixRights(&messages[0])
	if err != nil || len(fds) != 1 {
		t.Fatalf("descriptors %v, %v", fds, err)
	}
	return fds[0]
}

func dial(t *testing.T, address string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func answer(t *testing.T, c net.Conn) string {
	t.Helper()
	text, err := io.ReadAll(c)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func freeAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

func TestClientThatConnectsDuringRestartIsAnswered(t *testing.T) {
	u, address := newUnit(t), freeAddress(t)
	first := u.start(t, "first", address)
	if got := answer(t, dial(t, address)); got != "first" {
		t.Errorf("got %q from the first process", got)
	}
	if err := first.Wait(); err != nil {
		t.Fatal(err)
	}
	waiting := dial(t, address) // no process runs
	u.start(t, "second", address)
	if got := answer(t, waiting); got != "second" {
		t.Errorf("got %q, want the answer of the second process", got)
	}
}

func TestListenUsesChangedAddress(t *testing.T) {
	u, address := newUnit(t), freeAddress(t)
	first := u.start(t, "first", address)
	answer(t, dial(t, address))
	if err := first.Wait(); err != nil {
		t.Fatal(err)
	}
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	u.start(t, "second", "0.0.0.0:"+port) // the previous socket has the same port
	if got := answer(t, dial(t, address)); got != "second" {
		t.Errorf("got %q", got)
	}
}
