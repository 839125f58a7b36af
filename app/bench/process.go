package bench

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

// process is a child process: this program with other arguments, or a baseline program.
type process struct {
	cmd    *exec.Cmd
	in     io.WriteCloser
	out    *bufio.Reader
	stderr tail
}

// tail is a writer that keeps only the last tailSize bytes.
type tail struct {
	mu   sync.Mutex
	text []byte
	copy io.Writer // gets the whole text; may be nil
}

const tailSize = 1000

// Write implements [io.Writer].
func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, p...)
	t.text = t.text[max(0, len(t.text)-tailSize):]
	if t.copy != nil {
		return t.copy.Write(p)
	}
	return len(p), nil
}

// copyTo also writes all further text to w.
func (t *tail) copyTo(w io.Writer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.copy = w
}

// stderrError returns the last part of the standard error output as an error, or nil if there is no output.
func (p *process) stderrError() error {
	p.stderr.mu.Lock()
	defer p.stderr.mu.Unlock()
	if len(p.stderr.text) == 0 {
		return nil
	}
	return errors.New(strings.TrimSpace(string(p.stderr.text)))
}

// startSelf starts this program with other arguments. Its settings come only from env.
func startSelf(ctx context.Context, env []string, args ...string) (*process, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("finding this program: %w", err)
	}
	return startProcess(ctx, env, self, args...)
}

// startProcess starts a program and kills it when ctx ends.
func startProcess(ctx context.Context, env []string, program string, args ...string) (p *process, err error) {
	p = &process{cmd: exec.Command(program, args...)} //nolint:gosec // this program itself, or one that it has built
	p.cmd.Env = append([]string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + os.Getenv("HOME"), "TMPDIR=" + os.TempDir(), "NO_COLOR=1",
	}, env...)
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p.out, p.cmd.Stderr = bufio.NewReader(out), &p.stderr
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("starting %s: %w", strings.Join(args, " "), err)
	}
	context.AfterFunc(ctx, func() { _ = p.cmd.Process.Kill() }) // fails if the process has already ended
	return p, nil
}

// startWorker starts a worker and waits until it is ready.
func startWorker(ctx context.Context, env []string, kind, argument string) (*process, addresses, error) {
	p, err := startSelf(ctx, env, "bench-part", kind, argument)
	if err != nil {
		return nil, addresses{}, err
	}
	where, err := p.readAddresses()
	if err != nil {
		return nil, addresses{}, errors.Join(fmt.Errorf("starting the worker %s: %w", kind, err), p.stop(), p.stderrError())
	}
	return p, where, nil
}

// readAddresses waits until a worker is ready, and returns the addresses that the worker then writes.
func (p *process) readAddresses() (where addresses, err error) {
	line, err := p.out.ReadBytes('\n')
	if err != nil {
		return where, err
	}
	return where, json.Unmarshal(line, &where)
}

// toggleProfile starts or ends the profile of a [siteWorker].
func (p *process) toggleProfile() error {
	if _, err := fmt.Fprintln(p.in); err != nil {
		return err
	}
	_, err := p.readAddresses()
	return err
}

// stop closes the input of the process and interrupts it. After stopTimeout it kills the process and returns an error.
func (p *process) stop() error {
	if p == nil { // it has not started
		return nil
	}
	_ = p.in.Close()
	_ = p.cmd.Process.Signal(os.Interrupt) // fails if the process has already ended
	_ = p.resume()                         // a suspended process cannot end
	done := make(chan struct{})
	go func() { _ = p.cmd.Wait(); close(done) }() // the exit code does not matter
	select {
	case <-done:
		return nil
	case <-time.After(stopTimeout):
		err := p.cmd.Process.Kill()
		<-done
		return errors.Join(fmt.Errorf("a process of the benchmark did not stop within %s and was killed", stopTimeout), err)
	}
}

// kill sends SIGKILL and waits for the end of the process.
func (p *process) kill() error {
	err := p.cmd.Process.Kill()
	_ = p.cmd.Wait() // always reports the signal
	return err
}

// suspend sends SIGSTOP.
func (p *process) suspend() error { return p.cmd.Process.Signal(syscall.SIGSTOP) }

// resume sends SIGCONT.
func (p *process) resume() error { return p.cmd.Process.Signal(syscall.SIGCONT) }

// cpuTime returns the processor time that the running threads of the process have used so far.
func (p *process) cpuTime() (time.Duration, error) {
	threads, err := filepath.Glob(p.procFile("task/*/schedstat"))
	if err != nil || len(threads) == 0 {
		return 0, errors.Join(errors.New("the processor time of a process can only be read on Linux"), err)
	}
	var sum time.Duration
	for _, t := range threads {
		text, err := os.ReadFile(t)
		if errors.Is(err, os.ErrNotExist) {
			continue // the thread has ended
		}
		if err != nil {
			return 0, fmt.Errorf("reading the processor time: %w", err)
		}
		first, _, _ := strings.Cut(string(text), " ")
		ns, err := strconv.ParseInt(first, 10, 64)
		if err != nil {
			return 0, fmt.Errorf("reading the processor time: %w", err)
		}
		sum += time.Duration(ns)
	}
	return sum, nil
}

// cpuShare returns how much of a core the process uses during d, in percent.
func (p *process) cpuShare(ctx context.Context, d time.Duration) (float64, error) {
	before, err := p.cpuTime()
	if err != nil {
		return 0, err
	}
	started := time.Now()
	if err := backoff.Sleep(ctx, d); err != nil {
		return 0, err
	}
	elapsed := time.Since(started)
	after, err := p.cpuTime()
	return 100 * float64(after-before) / float64(elapsed), err
}

// residentMemory returns the memory of the process in megabytes.
func (p *process) residentMemory() (float64, error) {
	text, err := os.ReadFile(p.procFile("statm"))
	if err != nil {
		return 0, fmt.Errorf("reading the memory of a process: %w", err)
	}
	fields := strings.Fields(string(text))
	if len(fields) < 2 {
		return 0, fmt.Errorf("reading the memory of a process: %q", text)
	}
	pages, err := strconv.ParseFloat(fields[1], 64)
	return pages * float64(os.Getpagesize()) / 1e6, err
}

func (p *process) id() string { return strconv.Itoa(p.cmd.Process.Pid) }

func (p *process) procFile(name string) string { return filepath.Join("/proc", p.id(), name) }

// traffic has the counters of a NATS server since its start.
type traffic struct {
	In      int64 `json:"in_msgs"`
	InBytes int64 `json:"in_bytes"`
	Leaves  int   `json:"leafnodes"`
}

// traffic reads the counters of a [serverWorker].
func (a addresses) traffic(ctx context.Context) (t traffic, err error) {
	err = readCounters(ctx, a.Monitor+"/varz", &t)
	return t, err
}

// readCounters decodes the JSON at a monitoring URL of a NATS server into counters.
func readCounters(ctx context.Context, url string, counters any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return fmt.Errorf("reading the counters of the NATS server: %w", err)
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(counters)
}
