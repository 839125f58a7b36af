// Command serf runs one Serf agent. The benchmark starts three of them as the baseline for failure detection. The agent
// writes events as lines of JSON and reads commands from its input.
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"
)

// event is one line of output. Exactly one field is set in each event.
type event struct {
	Addr   string `json:"addr,omitempty"`   // address of the agent; set in the first event
	Failed string `json:"failed,omitempty"` // name of a member that has failed
	Alive  string `json:"alive,omitempty"`  // name of a member that has joined or recovered
	Sent   *int64 `json:"sent,omitempty"`   // bytes sent so far, without the headers of UDP, TCP and IP
}

func main() {
	if err := run(os.Args[1:], os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "serf:", err)
		os.Exit(1)
	}
}

// run runs the agent until the end of its input.
func run(args []string, in io.Reader, out io.Writer) error {
	flags := flag.NewFlagSet("serf", flag.ContinueOnError)
	name := flags.String("name", "", "name of the agent")
	bind := flags.String("bind", "127.0.0.1:0", "address to listen on")
	join := flags.String("join", "", "address of another agent; empty for the first")
	profile := flags.String("profile", "lan", "lan or wan")
	if err := flags.Parse(args); err != nil {
		return err
	}
	host, portText, err := net.SplitHostPort(*bind)
	if err != nil {
		return fmt.Errorf("invalid bind address: %w", err)
	}
	port, err := strconv.Atoi(portText)
	if err != nil {
		return fmt.Errorf("invalid bind address: %w", err)
	}
	t, err := listen(host, port)
	if err != nil {
		return err
	}
	memberEvents := make(chan serf.Event, 64)
	c := serf.DefaultConfig()
	switch *profile {
	case "lan":
		c.MemberlistConfig = memberlist.DefaultLANConfig()
	case "wan":
		c.MemberlistConfig = memberlist.DefaultWANConfig()
	default:
		return fmt.Errorf("invalid profile %q: use lan or wan", *profile)
	}
	c.NodeName, c.EventCh, c.LogOutput = *name, memberEvents, io.Discard
	m := c.MemberlistConfig
	m.Transport, m.LogOutput = t, io.Discard
	m.BindAddr, m.BindPort, m.AdvertiseAddr, m.AdvertisePort = host, t.port(), host, t.port()
	agent, err := serf.Create(c)
	if err != nil {
		return fmt.Errorf("starting the agent: %w", err)
	}
	defer func() { _ = agent.Shutdown() }() // the process exits anyway
	if *join != "" {
		if _, err := agent.Join([]string{*join}, true); err != nil {
			return fmt.Errorf("joining %s: %w", *join, err)
		}
	}
	output := json.NewEncoder(out)
	if err := output.Encode(event{Addr: net.JoinHostPort(host, strconv.Itoa(t.port()))}); err != nil {
		return err
	}
	commands, inputEnded := readLines(in)
	for {
		select {
		case e := <-memberEvents:
			if err := writeMembers(output, e); err != nil {
				return err
			}
		case command := <-commands:
			if err := t.execute(command, output); err != nil {
				return err
			}
		case err := <-inputEnded:
			return err
		}
	}
}

// readLines returns a channel with the lines of the input. When the input ends, the channel ended receives the read
// error, or nil.
func readLines(in io.Reader) (lines <-chan string, ended <-chan error) {
	text, end := make(chan string), make(chan error, 1)
	go func() {
		scanner := bufio.NewScanner(in)
		for scanner.Scan() {
			text <- scanner.Text()
		}
		end <- scanner.Err()
	}()
	return text, end
}

// writeMembers writes an event for each member that has failed or joined.
func writeMembers(output *json.Encoder, e serf.Event) error {
	members, ok := e.(serf.MemberEvent)
	if !ok {
		return nil
	}
	for _, m := range members.Members {
		var err error
		switch members.EventType() {
		case serf.EventMemberFailed:
			err = output.Encode(event{Failed: m.Name})
		case serf.EventMemberJoin:
			err = output.Encode(event{Alive: m.Name})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// execute runs a command: "silent" stops all traffic, "heard" resumes it, and "sent" writes the number of bytes sent so
// far.
func (t *transport) execute(command string, output *json.Encoder) error {
	switch command {
	case "silent":
		t.silent.Store(true)
	case "heard":
		t.silent.Store(false)
	case "sent":
		n := t.sent.Load()
		return output.Encode(event{Sent: &n})
	default:
		return fmt.Errorf("invalid command %q: use silent, heard or sent", command)
	}
	return nil
}
