package main

import (
	"net"
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
)

// TestMain makes the command available to the scripts in testdata/script.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"auroramesh": func() {
		os.Exit(execute(os.Args[1:], os.Stdin, os.Stdout,
			os.Stderr))
	}})
}

func TestCommandsPassTheirScripts(t *testing.T) {
	closed := natstest.ClosedAddress(t)
	testscript.Run(t, testscript.Params{
		Dir: "testdata/script", RequireExplicitExec: true, RequireUniqueNames: true,
		Setup: func(e *testscript.Env) error {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				return err
			}
			e.Defer(func() { l.Close() })
			go hangUp(l)
			e.Vars = append(e.Vars, "NO_COLOR=1", "NO_NATS="+l.Addr().String(), "CLOSED="+closed)
			e.Setenv("GOGC", "1000") // the commands are short, and would spend a third of their time on garbage
			return nil
		},
	})
}

// hangUp closes every connection, so that scripts have an address at which no NATS server answers.
func hangUp(l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		c.Close()
	}
}
