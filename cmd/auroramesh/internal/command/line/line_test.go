package line

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/linecontrol"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// startControl serves a control with one line per name, and returns its address.
func startControl(t *testing.T, names ...string) string {
	t.Helper()
	lines := linkproxy.NewControl()
	for _, name := range names {
		p, err := linkproxy.Listen("127.0.0.1:0", "127.0.0.1:1")
		if err != nil {
			t.Fatal(err)
		}
		lines.Add(name, p)
	}
	control, err := lines.Serve("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := control.Close(); err != nil {
			t.Error(err)
		}
		if err := lines.Close(); err != nil {
			t.Error(err)
		}
	})
	return control.URL
}

// printed runs a command and returns its output.
func printed(t *testing.T, run func(context.Context, *program.Env) error) string {
	t.Helper()
	var out bytes.Buffer
	if err := run(t.Context(), &program.Env{Out: &out, Err: &out}); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestLineDelayPrintsOneWayAndRoundTripDelay(t *testing.T) {
	flags := lineFlags{Flags: linecontrol.Flags{Control: startControl(t, "link-a-b")}, Line: "link-a-b"}
	for by, want := range map[time.Duration]string{
		40 * time.Millisecond:   "40 ms each way, 80 ms round trip",
		500 * time.Microsecond:  "0.5 ms each way, 1 ms round trip",
		1500 * time.Millisecond: "1500 ms each way, 3000 ms round trip",
	} {
		set := delayCmd{faultFlags: faultFlags{lineFlags: flags}, By: by}
		if got := printed(t, set.Run); got != "link-a-b: delay of "+want+", until `auroramesh line heal link-a-b`\n" {
			t.Errorf("line delay prints %q", got)
		}
		if got := printed(t, (&listCmd{Flags: flags.Flags}).Run); !strings.Contains(got,
			"link-a-b  delay  "+want+"  -") {
			t.Errorf("line list prints %q", got)
		}
	}
	if got := printed(t, (&healCmd{flags}).Run); got != "link-a-b: pass\n" {
		t.Errorf("line heal prints %q", got)
	}
}

func TestLineNameAcceptsSitesInEitherOrder(t *testing.T) {
	flags := func(line string) lineFlags {
		return lineFlags{Flags: linecontrol.Flags{Control: startControl(t, "line", "link-site-a-site-b")}, Line: line}
	}
	for _, name := range []string{"link-site-a-site-b", "link-site-b-site-a"} {
		if got := printed(t, (&cutCmd{faultFlags{lineFlags: flags(name)}}).Run); !strings.HasPrefix(got,
			"link-site-a-site-b: cut") {
			t.Errorf("%s: %q", name, got)
		}
	}
	err := (&cutCmd{faultFlags{lineFlags: flags("link-site-b-site-c")}}).Run(t.Context(), &program.Env{})
	if !fault.Is(err, fault.NotFound) {
		t.Errorf("an unknown line: %v", err)
	}
	two := []linkproxy.Line{{Link: "link-a-b-c"}, {Link: "link-b-c-a"}, {Link: "link-b-a-x"}, {Link: "link-x-b-a"},
		{Link: "link-a-x-b"}}
	for name, want := range map[string]string{"link-b-c-a": "link-b-c-a", "link-c-a-b": "link-c-a-b"} {
		if got := findLine(two, name); got != want {
			t.Errorf("findLine(%q) = %q", name, got)
		}
	}
}
