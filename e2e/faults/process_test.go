//go:build linux

package faults_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/testkit/testlog"
)

// program is a process that is restarted if it ends by itself, as by a service manager.
type program struct {
	name    string
	command func() *exec.Cmd
	log     testlog.Log

	mu      sync.Mutex
	running *os.Process // nil if it does not run
	end     context.CancelFunc
	ended   chan struct{}
}

// start starts the program unless it runs.
func (p *program) start() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.end != nil {
		return
	}
	ctx, end := context.WithCancel(context.Background())
	p.end, p.ended = end, make(chan struct{})
	go p.keep(ctx, p.ended)
}

// keep runs the program and restarts it until ctx ends.
func (p *program) keep(ctx context.Context, ended chan<- struct{}) {
	defer close(ended)
	for {
		err := p.run(ctx)
		if ctx.Err() != nil {
			return
		}
		fmt.Fprintf(p.log, "== %s ended by itself: %v\n", p.name, err)
		if backoff.Sleep(ctx, 250*time.Millisecond) != nil {
			return
		}
	}
}

// run runs the program once.
func (p *program) run(ctx context.Context) error {
	cmd := p.command()
	cmd.Stdout, cmd.Stderr = p.log.File, p.log.File
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL // end with the tests, even if they are killed
	p.mu.Lock()
	if ctx.Err() != nil {
		p.mu.Unlock()
		return ctx.Err()
	}
	err := cmd.Start()
	p.running = cmd.Process
	p.mu.Unlock()
	if err != nil {
		return err
	}
	err = cmd.Wait()
	p.mu.Lock()
	if p.running == cmd.Process { // a late fault may have started the next process already
		p.running = nil
	}
	p.mu.Unlock()
	return err
}

// kill kills the program. It does not run again until start is called.
func (p *program) kill() error {
	p.mu.Lock()
	if p.end == nil {
		p.mu.Unlock()
		return nil
	}
	p.end()
	p.end = nil
	err := p.tell(syscall.SIGKILL)
	ended := p.ended
	p.mu.Unlock()
	<-ended
	return err
}

// signal sends a signal to the program if it runs.
func (p *program) signal(s syscall.Signal) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.tell(s)
}

func (p *program) tell(s syscall.Signal) error {
	if p.running == nil {
		return nil
	}
	if err := p.running.Signal(s); !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	return nil
}
