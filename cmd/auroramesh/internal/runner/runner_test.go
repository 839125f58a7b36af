//go:build unix

package runner_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/runner"
	"github.com/auroramesh/auroramesh/fn"
)

type handler func(context.Context, []byte) ([]byte, error)

func shell(t *testing.T, script string, log io.Writer) *runner.Program {
	t.Helper()
	p, err := runner.New([]string{"sh", "-c", script}, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func pool(t *testing.T, script string) handler {
	p := runner.NewPool(shell(t, "while read -r event; do "+script+"; done", io.Discard))
	t.Cleanup(p.Close)
	return p.Handle
}

// inBothModes runs a test with one process per event and with a pool. The script finds the event in $event.
func inBothModes(t *testing.T, script string, test func(*testing.T, handler)) {
	t.Run("once", func(t *testing.T) { test(t, shell(t, "read -r event; "+script, io.Discard).Handle) })
	t.Run("keep", func(t *testing.T) { test(t, pool(t, script)) })
}

func expectError(t *testing.T, err error, code int, text string) {
	t.Helper()
	if e, ok := errors.AsType[*fn.Error](err); !ok || e.Code != code || !strings.Contains(err.Error(), text) {
		t.Errorf("got %#v (%v), want %d and %q", e, err, code, text)
	}
}

func expectEcho(t *testing.T, h handler) {
	t.Helper()
	if out, err := h(t.Context(), []byte("{\n\"note\":\"x\"}")); err != nil || strings.TrimSpace(string(out)) != `{ "note":"x"}` {
		t.Errorf("got %q, %v", out, err)
	}
}

func TestFailingProgramGetsErrorAndNextEventSucceeds(t *testing.T) {
	const script = `case $event in
		crash) echo no such host >&2; exit 3;;
		final) exit 65;;
		signal) kill -9 $$;;
		garbage) printf 'hello \377\n';;
		array) echo '[]';;
		large) head -c 100000000 /dev/zero;;
		*) echo "$event";;
	esac`
	inBothModes(t, script, func(t *testing.T, h handler) {
		for _, c := range []struct {
			event string
			code  int
			text  string
		}{
			{"crash", 500, "exit status 3; standard error: no such host"},
			{"final", 422, "exit status 65"},
			{"signal", 500, "signal: killed"},
			{"garbage", 422, `invalid output "hello \xff"`},
			{"array", 422, `invalid output "[]"`},
			{"large", 413, "more than 512 KiB"},
		} {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			_, err := h(t.Context(), []byte(c.event))
			runtime.ReadMemStats(&after)
			expectError(t, err, c.code, c.text)
			if n := after.TotalAlloc - before.TotalAlloc; n > 10<<20 {
				t.Errorf("%s: allocated %d bytes", c.event, n)
			}
			expectEcho(t, h)
		}
	})
}

// deadlineContext reports its end as a deadline, so that a test can choose the moment.
type deadlineContext struct{ context.Context }

func (c deadlineContext) Err() error {
	if c.Context.Err() != nil {
		return context.DeadlineExceeded
	}
	return nil
}

func TestHangingProgramBlocksNoOtherAndIsKilledWithItsChildren(t *testing.T) {
	fifo := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	inBothModes(t, `if [ "$event" = hang ]; then sleep 600 >`+fifo+` & wait; fi; echo "$event"`, func(t *testing.T, h handler) {
		ctx, expire := context.WithCancel(t.Context())
		defer expire()
		done := make(chan error)
		go func() {
			_, err := h(deadlineContext{ctx}, []byte("hang"))
			done <- err
		}()
		child, err := os.Open(fifo) // waits for the child
		if err != nil {
			t.Fatal(err)
		}
		defer child.Close()
		expectEcho(t, h)
		expire()
		expectError(t, <-done, 504, "no result within the time limit")
		if _, err := io.ReadAll(child); err != nil { // waits for the end of the child
			t.Error(err)
		}
	})
}

func TestProgramThatDoesNotReadIsKilled(t *testing.T) {
	p := shell(t, "sleep 600", io.Discard)
	for _, h := range []handler{p.Handle, runner.NewPool(p).Handle} {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		_, err := h(ctx, make([]byte, 1<<20))
		cancel()
		expectError(t, err, 504, "time limit")
	}
}

func TestPoolReusesProcessAndRejectsSecondLine(t *testing.T) {
	h := pool(t, `n=$((n+1)); if [ $event = two ]; then printf '{}\n{}\n'; else echo "{\"note\":\"$n\"}"; fi`)
	count := func(want string) {
		t.Helper()
		if out, err := h(t.Context(), []byte("x")); err != nil || string(out) != `{"note":"`+want+`"}` {
			t.Errorf("got %s, %v, want %s", out, err, want)
		}
	}
	count("1")
	count("2")
	_, err := h(t.Context(), []byte("two"))
	expectError(t, err, 422, "several lines")
	count("1")
}

func TestStandardErrorIsLimitedInLogAndError(t *testing.T) {
	var log strings.Builder
	_, err := shell(t, "{ echo first; head -c 5000000 /dev/zero | tr '\\0' x; echo last; } >&2; exit 1", &log).Handle(t.Context(), nil)
	expectError(t, err, 500, "xxlast")
	if text := log.String(); len(err.Error()) > 600 || len(text) > 20_000 || !strings.Contains(text, "line=first") ||
		!strings.Contains(text, "omitted_bytes=") {
		t.Errorf("got an error of %d bytes and a log of %d: %.200s", len(err.Error()), len(text), text)
	}
}

func TestProgramInheritsNoSecretsOfSite(t *testing.T) {
	for _, name := range []string{"AURORAMESH_API_KEY", "AURORAMESH_FUNCTION_CREDS", "DATABASE_URL", "DATABASE_URL_FILE", "NATS_URL"} {
		t.Setenv(name, "secret-of-site")
	}
	t.Setenv("TICKET_TOKEN", "own")
	out, err := shell(t, "env", io.Discard).Output(t.Context(), nil, 1<<20)
	if err != nil || strings.Contains(string(out), "secret-of-site") || !strings.Contains(string(out), "TICKET_TOKEN=own") {
		t.Errorf("the program has the wrong variables, or has failed: %v", err)
	}
}

func TestSecretReachesProgramButNeitherErrorNorLog(t *testing.T) {
	path := filepath.Join(t.TempDir(), "secrets.env")
	if err := os.WriteFile(path, []byte("TOKEN=s3cret/value\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	secrets, err := runner.ReadSecrets(path)
	if err != nil {
		t.Fatal(err)
	}
	for script, want := range map[string]string{
		`echo "401 for $TOKEN and s3cret%2Fvalue" >&2; exit 1`:               "401 for ************ and",
		`printf 'in s3c' >&2; sleep 0.1; echo 'ret/value parts' >&2; exit 1`: "in ************ parts",
		`echo "{\"severity\":\"$TOKEN\"}"`:                                   `invalid severity "************"`,
		`echo "no result $TOKEN"`:                                            "no result ************",
	} {
		var log strings.Builder
		p := shell(t, script, &log)
		p.Secrets = secrets
		_, err := p.Handle(t.Context(), []byte("{}"))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error()+log.String(), "s3c") {
			t.Errorf("%s fails with %v and logs %q, want %q", script, err, log.String(), want)
		}
	}
}
