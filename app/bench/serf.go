package bench

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

// serfCluster is a cluster of three Serf agents on the loopback interface. Each agent is a process.
type serfCluster struct {
	program, profile string
	agents           []*serfAgent
}

type serfAgent struct {
	name    string
	address string
	*process

	mu      sync.Mutex
	changed chan struct{} // closed and replaced after each event
	alive   map[string]bool
	sent    int64 // bytes
	replies int   // number of events in which Sent is set
}

// serfEvent is a line that an agent writes. See the type event in peers/serf.
type serfEvent struct {
	Addr   string `json:"addr"`
	Failed string `json:"failed"`
	Alive  string `json:"alive"`
	Sent   *int64 `json:"sent"`
}

var serfNames = []string{"a", "b", "c"}

func (b *testbed) startSerf(ctx context.Context, profile string) (*serfCluster, error) {
	program, err := b.buildProgram(ctx, "serf")
	if err != nil {
		return nil, err
	}
	c := &serfCluster{program: program, profile: profile}
	for _, name := range serfNames {
		a, err := c.start(ctx, name, "127.0.0.1:0")
		if err != nil {
			return c, err
		}
		c.agents = append(c.agents, a)
	}
	return c, c.waitUntilAlive(ctx)
}

// start starts an agent, which joins the first agent if there is one.
func (c *serfCluster) start(ctx context.Context, name, bind string) (*serfAgent, error) {
	args := []string{"-name", name, "-bind", bind, "-profile", c.profile}
	if len(c.agents) > 0 {
		args = append(args, "-join", c.agents[0].address)
	}
	p, err := startProcess(ctx, nil, c.program, args...)
	if err != nil {
		return nil, err
	}
	a := &serfAgent{name: name, process: p, changed: make(chan struct{}), alive: map[string]bool{}}
	var first serfEvent
	line, err := p.out.ReadBytes('\n')
	if err == nil {
		err = json.Unmarshal(line, &first)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("starting the agent %s: %w", name, err), p.stop(), p.stderrError())
	}
	a.address = first.Addr
	go a.readEvents(p.out)
	return a, nil
}

// readEvents records the events of the agent until the process ends.
func (a *serfAgent) readEvents(out *bufio.Reader) {
	for {
		line, err := out.ReadBytes('\n')
		if err != nil {
			return
		}
		var e serfEvent
		if json.Unmarshal(line, &e) != nil {
			continue
		}
		a.mu.Lock()
		if e.Failed != "" {
			a.alive[e.Failed] = false
		}
		if e.Alive != "" {
			a.alive[e.Alive] = true
		}
		if e.Sent != nil {
			a.sent = *e.Sent
			a.replies++
		}
		close(a.changed)
		a.changed = make(chan struct{})
		a.mu.Unlock()
	}
}

// waitFor waits until the condition is true. It calls the condition with a.mu locked.
func (a *serfAgent) waitFor(ctx context.Context, what string, condition func() bool) error {
	for {
		a.mu.Lock()
		done, changed := condition(), a.changed
		a.mu.Unlock()
		if done {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("waiting until the agent %s reports %s: %w", a.name, what, ctx.Err())
		}
	}
}

// command sends a command to the agent: silent, heard or sent.
func (a *serfAgent) command(word string) error {
	_, err := io.WriteString(a.in, word+"\n")
	return err
}

// waitUntilAlive waits until every agent reports all agents as alive.
func (c *serfCluster) waitUntilAlive(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, detectTimeout)
	defer cancel()
	for _, a := range c.agents {
		err := a.waitFor(ctx, "all agents as alive", func() bool {
			for _, name := range serfNames {
				if !a.alive[name] {
					return false
				}
			}
			return true
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// last returns the agent that fails in a test.
func (c *serfCluster) last() *serfAgent { return c.agents[len(c.agents)-1] }

// detect makes the last agent fail, measures the time until the other agents report this, and repairs the agent.
func (c *serfCluster) detect(ctx context.Context, f failure) (Sample, error) {
	a := c.last()
	started := time.Now()
	var err error
	switch f {
	case killed:
		err = a.kill()
	case suspended:
		err = a.suspend()
	case blackholed:
		err = a.command("silent")
	}
	if err != nil {
		return Sample{}, err
	}
	detecting, cancel := context.WithTimeout(ctx, detectTimeout)
	defer cancel()
	for _, other := range c.agents[:len(c.agents)-1] {
		if err := other.waitFor(detecting, "a failed agent", func() bool { return !other.alive[a.name] }); err != nil {
			return Sample{}, err
		}
	}
	sample := Sample{Value: time.Since(started).Seconds()}
	switch f {
	case killed:
		restarted, err := c.start(ctx, a.name, a.address)
		if err != nil {
			return sample, err
		}
		c.agents[len(c.agents)-1] = restarted
	case suspended:
		err = a.resume()
	case blackholed:
		err = a.command("heard")
	}
	return sample, errors.Join(err, c.waitUntilAlive(ctx))
}

// measureTraffic returns the traffic of each idle agent, and the memory of the last agent.
func (c *serfCluster) measureTraffic(ctx context.Context, window time.Duration) (Sample, error) {
	before, err := c.sent(ctx)
	if err != nil {
		return Sample{}, err
	}
	started := time.Now()
	if err := backoff.Sleep(ctx, window); err != nil {
		return Sample{}, err
	}
	elapsed := time.Since(started).Seconds()
	after, err := c.sent(ctx)
	if err != nil {
		return Sample{}, err
	}
	memory, err := c.last().residentMemory()
	value := float64(after-before) / elapsed / float64(len(c.agents))
	return Sample{Value: value, More: map[string]float64{"an agent (MB)": memory}}, err
}

// sent returns how many bytes all agents have sent so far.
func (c *serfCluster) sent(ctx context.Context) (sum int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, detectTimeout)
	defer cancel()
	for _, a := range c.agents {
		a.mu.Lock()
		replies := a.replies
		a.mu.Unlock()
		if err := a.command("sent"); err != nil {
			return 0, err
		}
		if err := a.waitFor(ctx, "its sent bytes", func() bool { return a.replies > replies }); err != nil {
			return 0, err
		}
		a.mu.Lock()
		sum += a.sent
		a.mu.Unlock()
	}
	return sum, nil
}

func (c *serfCluster) close() error {
	if c == nil {
		return nil
	}
	var failed []error
	for _, a := range c.agents {
		failed = append(failed, a.stop())
	}
	return errors.Join(failed...)
}
