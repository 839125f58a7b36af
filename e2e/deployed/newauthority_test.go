//go:build linux

package deployed_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

// says runs a command that must succeed, and must print each wanted text as its output or as a warning.
func (m *machine) says(args []string, wants ...string) {
	m.t.Helper()
	out := sitetest.Command(m.t, m.Env, "sh", append([]string{"-c", `"$0" "$@" 2>&1`, sitetest.Program(m.t)}, args...)...)
	for _, want := range wants {
		if !strings.Contains(string(out), want) {
			m.t.Errorf("%s at %s printed %q, want %q", args[0], m.id, out, want)
		}
	}
}

// logs waits until the output of a process contains a text n times.
func (m *machine) logs(p *sitetest.Process, want string, n int) {
	m.t.Helper()
	natstest.Within(m.t, sitetest.Timeout, p.Name()+" logs "+want, func() bool {
		return strings.Count(p.Log(m.t), want) >= n
	})
}

func TestOwnFunctionsFollowJoinAndPromote(t *testing.T) {
	t.Parallel()
	berlin, paris := newMachine(t, "berlin"), newProcess(t, "paris")
	berlin.Init()
	berlin.Serve()
	paris.Serve(append(paris.AddressFlags(), "--site", paris.id)...)
	add := []string{"functions", "add", "owner", "--on", "alert"}
	paris.Run(add...)
	paris.Run("functions", "add", "remote", "--on", "alert")
	file, copied := filepath.Join(paris.Dir, "functions", "owner.json"), filepath.Join(paris.Home, "copy.json")
	sitetest.Command(t, nil, "cp", file, copied)
	sitetest.Command(t, nil, "mv", filepath.Join(paris.Dir, "functions", "remote.json"), paris.Home)
	start := func(name, file string) *sitetest.Process {
		p := sitetest.Start(t, paris.Home, name, paris.Env, sitetest.Program(t),
			"functions", "run", "owner", "--creds", file, "--", "/bin/true")
		paris.logs(p, "waiting for events", 1)
		return p
	}
	local, withCopy := start("local", file), start("with-copy", copied)

	for i, args := range [][]string{
		{"join", berlin.Invite("paris")},
		{"promote", "--yes", "--host", "127.0.0.1", "--leafnode-listen", paris.LeafnodeAddress},
	} {
		paris.says(args, file+". Replace each copy", "remote.json was moved")
		paris.Stop()
		paris.Serve()
		paris.logs(local, "reconnected to NATS", i+1)
	}
	paris.logs(withCopy, "has another authority than "+copied, 1)
	natstest.Eventually(t, "the replica with the copy fails", func() bool {
		_, err := withCopy.Ended()
		return err != nil
	})

	sitetest.Stop(t, local)
	sitetest.Command(t, nil, "cp", copied, file)
	paris.prints("contains a former authority.* functions add owner", "doctor")
	paris.says(add, file+". Replace each copy")
	start("repaired", file)
}

func TestHostNamesSurvivePromote(t *testing.T) {
	t.Parallel()
	berlin := newProcess(t, "berlin")
	berlin.Init()
	berlin.Serve()
	london := berlin.add("london", "--host", "london.example")
	paris := berlin.add("paris", "--host", "paris.example", "--host", "192.0.2.7", "--host", "hub.example")
	berlin.listsAs("current", london, paris)
	berlin.destroy()
	london.Stop()
	london.Run("promote", "--yes", "--host", "127.0.0.1", "--host", "hub.example", "--leafnode-listen", london.LeafnodeAddress)
	london.Serve()
	paris.says([]string{"join", london.Invite("paris")}, "not valid for hub.example.",
		"invite paris --again --host paris.example --host 192.0.2.7 --host hub.example")
	for m, want := range map[*machine][]string{
		london: {"hub.example", "london.example"}, paris: {"paris.example", "192.0.2.7"},
	} {
		site, err := enrol.Dir(m.Dir).Read()
		if err != nil {
			t.Fatal(err)
		}
		if got, err := site.Hosts(); err != nil || !slices.Equal(got, want) {
			t.Errorf("the certificate of %s is for %v (%v), want %v", m.id, got, err, want)
		}
	}
}
