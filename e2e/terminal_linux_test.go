package e2e_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// terminal opens a pseudo-terminal: each end reads the output of the other.
func terminal(t *testing.T) (person, program *os.File) {
	t.Helper()
	person, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	fd := int(person.Fd())
	if err := unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0); err != nil { // unlocks the other end
		t.Fatal(err)
	}
	n, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err != nil {
		t.Fatal(err)
	}
	program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", n), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	return person, program
}

// onTerminal runs the command with standard input and standard error on a terminal. It types the answer as soon as the
// command asks for confirmation, and returns the text on the terminal.
func onTerminal(t *testing.T, site, answer string, args ...string) (code int, shown string) {
	t.Helper()
	path := sitetest.Program(t)
	person, program := terminal(t)
	screen := &written{}
	var reading sync.WaitGroup
	reading.Go(func() { _, _ = io.Copy(screen, person) }) // ends with an error as soon as no program has the terminal
	c := exec.CommandContext(t.Context(), path, args...)
	c.Env = append(os.Environ(), "NO_COLOR=1", "AURORA_API="+site)
	c.Stdin, c.Stderr = program, program
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true} // so that Ctrl-C interrupts it
	if err := errors.Join(c.Start(), program.Close()); err != nil {
		t.Fatal(err)
	}
	if answer != "" {
		natstest.Eventually(t, "the command asks for confirmation",
			func() bool { return strings.HasSuffix(screen.String(), "Continue? [y/N] ") })
		if _, err := person.WriteString(answer); err != nil {
			t.Fatal(err)
		}
	}
	var exit *exec.ExitError
	if err := c.Wait(); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	reading.Wait()
	if err := person.Close(); err != nil {
		t.Fatal(err)
	}
	return c.ProcessState.ExitCode(), strings.ReplaceAll(screen.String(), "\r\n", "\n")
}

func TestSharingGateCommandAsksBeforeRemovingRestrictions(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 1})
	of := ask.GateOf{Peer: "site-b", Direction: federation.Outbound}
	for name, c := range map[string]struct {
		answer, flags string
		code          int
		severity      federation.Severity
		shown         string
	}{
		"no": {
			answer: "n\n", code: 1, severity: federation.Critical, shown: "auroramesh: cancelled, nothing was changed\n",
		},
		"only Enter": {
			answer: "\n", code: 1, severity: federation.Critical, shown: "auroramesh: cancelled, nothing was changed\n",
		},
		"Ctrl-D": {
			answer: "\x04", code: 1, severity: federation.Critical, shown: "auroramesh: cancelled, nothing was changed\n",
		},
		"Ctrl-C":      {answer: "\x03", code: 130, severity: federation.Critical},
		"yes":         {answer: "y\n", severity: federation.High},
		"--yes":       {flags: "--yes", severity: federation.High, shown: "--min-severity critical (becomes high)\n"},
		"keeps all":   {flags: "--min-severity=critical", severity: federation.Critical},
		"reset":       {answer: "n\n", flags: "--reset", code: 1, severity: federation.Critical},
		"reset --yes": {flags: "--reset --yes", severity: federation.High},
	} {
		m.setGate(t, 0, of.Peer, of.Direction, federation.GateSetting{MinSeverity: federation.Critical})
		args := append([]string{"sharing", "gate", "site-b"}, strings.Fields(c.flags)...)
		if !strings.Contains(c.flags, "--reset") {
			args = append(args, "--strip-iocs=ip")
		}
		code, shown := onTerminal(t, m.Sites[0].API, c.answer, args...)
		if code != c.code || !strings.Contains(shown, c.shown) || c.answer == "" && strings.Contains(shown, "Continue?") {
			t.Errorf("%s: ended with %d:\n%s", name, code, shown)
		}
		all, err := m.api[0].SharingGates(t.Context())
		if err != nil || len(all.Gates) == 0 && c.severity != federation.High || len(all.Gates) > 0 &&
			all.Gates[0].MinSeverity != c.severity {
			t.Errorf("%s: the gates are %+v, %v", name, all.Gates, err)
		}
	}
}
