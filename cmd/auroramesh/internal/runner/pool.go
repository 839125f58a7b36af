package runner

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/fn"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// stopDelay is the time that a process has to end after its input or output was closed.
const stopDelay = 2 * time.Second

// Pool keeps the processes of a program running. A process reads one line per event, and answers with one line. The
// pool starts another process if all are busy, and replaces one that has failed.
type Pool struct {
	program *Program

	mu   sync.Mutex
	idle []*process
}

// NewPool returns a pool without processes.
func NewPool(p *Program) *Pool { return &Pool{program: p} }

// Handle sends an event to a process and returns its answer.
func (p *Pool) Handle(ctx context.Context, event []byte) ([]byte, error) {
	proc, err := p.acquire()
	if err != nil {
		return nil, notStarted(err)
	}
	out, err := proc.exchange(ctx, event)
	if err != nil {
		proc.stop()
		return nil, withTail(err, proc.stderr.finish())
	}
	proc.stderr.finish()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, proc)
	return out, nil
}

// acquire returns an idle process or a new one.
func (p *Pool) acquire() (*process, error) {
	for proc := p.pop(); proc != nil; proc = p.pop() {
		select {
		case _, isOpen := <-proc.lines:
			// An additional line would become the result of the next event.
			p.program.log.Warn("replacing an idle process", "has_ended", !isOpen, "has_printed", isOpen)
			proc.stop()
		default:
			return proc, nil
		}
	}
	return p.program.start()
}

// pop removes the process that was used last from the idle ones. It returns nil if there is none.
func (p *Pool) pop() (proc *process) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := len(p.idle) - 1; last >= 0 {
		proc, p.idle = p.idle[last], p.idle[:last]
	}
	return proc
}

// Close closes the input of all idle processes, and kills those that do not end.
func (p *Pool) Close() {
	var all sync.WaitGroup
	for proc := p.pop(); proc != nil; proc = p.pop() {
		all.Go(func() {
			proc.stdin.Close()
			proc.awaitEnd()
			proc.stop()
		})
	}
	all.Wait()
}

// process is a running program.
type process struct {
	stdin  io.WriteCloser
	stdout *os.File
	stderr *errorLog
	lines  chan line // closed at the end of the output
	kill   func()
	ended  chan struct{}
	err    error // of the process, once it has ended
}

// line is a line of the output, or the reason why it is not a result.
type line struct {
	data []byte
	err  error
}

func (p *Program) start() (*process, error) {
	// The pipe of StdoutPipe would be closed when the process ends, possibly before its last line was read.
	stdout, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer w.Close()
	ctx, kill := context.WithCancel(context.Background())
	proc := &process{
		stdout: stdout, stderr: &errorLog{log: p.log, secrets: p.Secrets}, lines: make(chan line), kill: kill,
		ended: make(chan struct{}),
	}
	cmd := p.command(ctx, proc.stderr)
	cmd.Stdout = w
	if proc.stdin, err = cmd.StdinPipe(); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		kill()
		return nil, errors.Join(err, stdout.Close())
	}
	go func() {
		proc.err = p.wait(cmd)
		close(proc.ended)
	}()
	go proc.read(ctx)
	return proc, nil
}

// read sends the lines of the output to p.lines until the output or ctx ends.
func (p *process) read(ctx context.Context) {
	defer close(p.lines)
	r := bufio.NewReaderSize(p.stdout, federation.MaxResultBytes+1)
	for {
		data, err := r.ReadSlice('\n')
		var l line
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			l.err = tooLarge(federation.MaxResultBytes)
		case len(data) == 0:
			return
		default:
			l = line{bytes.Clone(bytes.TrimSpace(data)), checkResult(data, p.stderr.secrets)}
			if l.err == nil && r.Buffered() > 0 {
				l.err = &fn.Error{Code: http.StatusUnprocessableEntity,
					Message: "the program printed several lines: with --keep, print exactly one line per event"}
			}
		}
		select {
		case p.lines <- l:
		case <-ctx.Done():
			return
		}
	}
}

// exchange writes an event and reads the answer. After an error, the caller must stop the process.
func (p *process) exchange(ctx context.Context, event []byte) ([]byte, error) {
	written := make(chan error, 1)
	go func() { // blocks if the program does not read
		_, err := p.stdin.Write(asLine(event))
		written <- err
	}()
	for {
		select {
		case <-ctx.Done():
			return nil, killed(ctx, ": with --keep, it must print and flush one line per event")
		case err := <-written:
			if err != nil {
				return nil, p.explainEnd()
			}
		case l, isOpen := <-p.lines:
			if !isOpen {
				return nil, p.explainEnd()
			}
			return l.data, l.err
		}
	}
}

// explainEnd returns the error for a process that has closed its input or output.
func (p *process) explainEnd() error {
	if p.awaitEnd() && p.err != nil {
		return failed(p.err)
	}
	return errors.New("the program has ended without a result: with --keep, it must read lines until its input ends")
}

// awaitEnd reports whether the process ends within stopDelay.
func (p *process) awaitEnd() bool {
	select {
	case <-p.ended:
		return true
	case <-time.After(stopDelay):
		return false
	}
}

// stop kills the process and waits for its end.
func (p *process) stop() {
	p.kill()
	<-p.ended
	p.stdout.Close()
}
