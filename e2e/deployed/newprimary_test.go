//go:build linux

package deployed_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/mesh/hubdial"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// raiseSteadily raises five alerts per second at each site, and repeats an alert until its site accepts it. stop
// returns their number.
func raiseSteadily(t *testing.T, sites ...*machine) (stop func() int) {
	ctx, cancel := context.WithCancel(t.Context())
	var total atomic.Int64
	var running sync.WaitGroup
	for _, m := range sites {
		running.Go(func() {
			for n := 0; backoff.Sleep(ctx, 200*time.Millisecond) == nil; n++ {
				alert := federation.NewAlert{Title: fmt.Sprint("load ", n), Severity: federation.High, Source: "test"}
				for t.Context().Err() == nil {
					if _, _, _, err := m.api[0].Raise(t.Context(), alert); err == nil {
						total.Add(1)
						break
					}
					_ = backoff.Sleep(t.Context(), 100*time.Millisecond) // the loop ends with the test
				}
			}
		})
	}
	return func() int {
		cancel()
		running.Wait()
		return int(total.Load())
	}
}

// prepare runs promote --prepare, and returns the arguments of the command that it prints for the other sites.
func (m *machine) prepare(flags ...string) []string {
	m.t.Helper()
	out := m.Run(append([]string{"promote", "--prepare"}, flags...)...)
	command := regexp.MustCompile(`join --follow .*`).FindString(out)
	if command == "" {
		m.t.Fatalf("promote --prepare printed %q, want the command for the other sites", out)
	}
	return strings.Fields(command)
}

// longestPause returns the longest time between two alerts of [raiseSteadily] from the same peer.
func (m *machine) longestPause() (longest time.Duration) {
	m.t.Helper()
	all, err := apiclient.All(m.t.Context(), func(ctx context.Context, p ask.Page) (ask.List[federation.Alert], error) {
		return m.api[0].Alerts(ctx, ask.AlertFilter{Page: p})
	})
	m.check(err)
	later := map[string]time.Time{}
	for _, a := range all.Items { // newest first
		if a.Origin != nil && strings.HasPrefix(a.Title, "load") {
			longest, later[a.Source] = max(longest, later[a.Source].Sub(a.CreatedAt)), a.CreatedAt
		}
	}
	return longest
}

// gets waits until the site has a new alert of another one.
func (m *machine) gets(title string, from *machine) {
	m.t.Helper()
	crosses(m.t, from.deployed, m.deployed, 0, title)
}

func TestSixSitesChangeTheirPrimaryUnderLoad(t *testing.T) {
	frankfurt := newProcess(t, "frankfurt")
	frankfurt.Init()
	frankfurt.Serve()
	london := frankfurt.addStandby("london")
	paris, madrid, rome, oslo := frankfurt.add("paris"), frankfurt.add("madrid"), frankfurt.add("rome"), frankfurt.add("oslo")
	frankfurt.listsAs("current", london, paris, madrid, rome, oslo)
	online := []*machine{london, paris, madrid, rome}
	stopLoad := raiseSteadily(t, online...)
	frankfurt.prints("load 10", "alerts", "--json")
	frankfurt.destroy()

	follow := london.prepare()
	for _, m := range []*machine{paris, madrid, rome, oslo} {
		m.Run(follow...)
	}
	oslo.Stop()
	london.says([]string{"promote", "--yes"}, "Ready: madrid, oslo, paris, rome.")
	london.Stop()
	london.Serve()
	london.listsAs("current", paris, madrid, rome)
	total := stopLoad()
	for _, m := range online {
		m.has(total)
		pause := m.longestPause()
		t.Logf("%s has %d alerts, with a longest pause of %v", m.id, total, pause)
		if pause == 0 || pause > 30*time.Second {
			t.Errorf("the alerts at %s paused for %v, want at most 30 s", m.id, pause)
		}
	}
	oslo.Serve()
	oslo.has(total)
	oslo.prints("FEDERATION_PRIMARY london", "config", "show")

	london.Run("authority", "retire", "frankfurt")
	vienna := london.addStandby("vienna")
	london.listsAs("current", paris, madrid, rome, oslo, vienna)
	paris.dials(london.LeafnodeAddress, vienna.LeafnodeAddress)
	paris.isHealthy()
	london.isHealthy()
	london.Stop()
	rome.gets("through the new standby", oslo)
}

// meshWithStandby starts the primary berlin, the standby london and the site paris. newHub returns the machines of the
// first two.
func meshWithStandby(t *testing.T, newHub func(*testing.T, string) *machine) (berlin, london, paris *machine) {
	berlin = newHub(t, "berlin")
	berlin.Init()
	berlin.Serve()
	london, paris = berlin.admit(newHub(t, "london"), asStandby...), berlin.add("paris")
	berlin.listsAs("current", london, paris)
	return berlin, london, paris
}

func TestOldPrimaryAndItsKeyGetNowhere(t *testing.T) {
	t.Parallel()
	berlin, london, paris := meshWithStandby(t, newMachine)
	unknown := berlin.add("unknown")
	berlin.add("rome").Stop()
	berlin.listsAs("current", london, paris, unknown)
	paris.fails("run this command at london", "promote", "--prepare")
	wrong := strings.Repeat("0", 64)
	paris.fails("has not prepared", "join", "--follow", "london", wrong)
	london.fails("berlin, paris, rome, unknown", "promote", "--prepare", "--exclude", "unknwon")
	follow, before := london.prepare("--exclude", "unknown"), london.files()
	paris.fails("nothing was changed", "join", "--follow", "london", wrong)
	paris.fails("64 hexadecimal digits", "join", "--follow", "london", follow[3][:20])
	paris.fails("the standby of this mesh: london", "join", "--follow", "unknown", follow[3])
	unknown.fails("is excluded", follow...)
	if !maps.Equal(before, london.files()) {
		t.Error("a rejected request has changed the standby")
	}
	paris.Run(follow...)
	paris.dials(london.LeafnodeAddress)
	paris.Run("promote", "--cancel")
	london.prints(`paris joined \S+ \S+ not ready`, "promote", "--prepare")
	paris.dials(berlin.LeafnodeAddress, london.LeafnodeAddress)
	paris.Run(follow...)

	late := berlin.add("late")
	berlin.listsAs("current", london, late)
	london.gets("from the late site", late)
	late.fails("joined after the preparation", follow...)
	berlin.prints("paris [^a-z]*enrolled [^,]* outdated, connected to the standby", "authority", "list")
	london.says([]string{"promote", "--yes"}, "Ready: paris.", "Not ready: rome.")
	london.Stop()
	london.Serve()
	london.listsAs("current", paris)
	london.says([]string{"authority", "list"}, "rome has not followed")
	london.prints("berlin revoked .* unknown revoked", "authority", "list")
	london.rejectsCertificateOf(berlin, paris)

	berlin.raise("of the old primary")
	late.has(2)
	exchange("in the new mesh", 3, london, paris)
	berlin.has(2)
	paris.fails("from another mesh", "join", berlin.Invite("paris", "--again"))
	berlin.Stop()
	unknown.explains(federation.ConnectionOtherMesh, "If the mesh has a new primary")
}

// rejectsCertificateOf checks that this primary accepts the certificate of a site, but not the same one with the
// signature of the old primary.
func (m *machine) rejectsCertificateOf(old, site *machine) {
	m.t.Helper()
	remote, err := enrol.Dir(site.Dir).Remote()
	m.check(err)
	if e := hubdial.Check(m.t.Context(), remote, time.Now())[0]; e != nil {
		m.t.Errorf("the real certificate is rejected: %s", e.Problem)
	}
	ca, err := tls.LoadX509KeyPair(old.Dir+"/authority/ca.crt", old.Dir+"/authority/ca.key")
	m.check(err)
	forged := remote.TLSConfig.Certificates[0]
	der, err := x509.CreateCertificate(rand.Reader, forged.Leaf, ca.Leaf, forged.Leaf.PublicKey, ca.PrivateKey)
	m.check(err)
	forged.Certificate = [][]byte{der}
	remote.TLSConfig.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &forged, nil }
	if hubdial.Check(m.t.Context(), remote, time.Now())[0] == nil {
		m.t.Error("the new primary accepts a certificate of the old authority")
	}
}

// killsAfter runs a command once for each file, and kills it as soon as it has written this file.
func (m *machine) killsAfter(args []string, files ...string) {
	m.t.Helper()
	for _, name := range files {
		path := filepath.Join(m.Dir, name)
		before, missing := os.Stat(path)
		p := sitetest.Start(m.t, m.Home, "killed", m.Env, sitetest.Program(m.t), args...)
		for ended := false; !ended; { // without a pause, because a step takes a millisecond
			if now, err := os.Stat(path); err == nil && (missing != nil || !os.SameFile(before, now)) {
				break
			}
			ended, _ = p.Ended() // an earlier run may have written the file
		}
		p.Kill(m.t)
	}
}

func TestKilledChangeOfPrimaryCanBeContinued(t *testing.T) {
	t.Parallel()
	berlin, london, paris := meshWithStandby(t, newProcess)
	rome := berlin.add("rome")
	berlin.listsAs("current", london, rome)
	london.gets("before", rome)
	berlin.destroy()
	const next = "next-authority/"
	london.killsAfter([]string{"promote", "--prepare"}, next+"ca.key", next+"register.json", next+"register.json")
	follow := london.prepare()
	for _, m := range []*machine{paris, rome} {
		m.killsAfter(follow, "next-primary.json")
		m.Run(follow...)
		m.Stop()
	}
	london.killsAfter([]string{"promote", "--yes"}, next+"register.json", "authority/ca.key", "server.key", "ca.crt", "site.env")
	london.prints("(is|already) the primary", "promote", "--yes")
	london.Kill()
	london.Serve()

	paris.killsAfter([]string{"serve"}, "site.key")
	paris.Serve()
	rome.prints("run auroramesh "+strings.Join(follow, " "), "doctor")
	rome.killsAfter(follow, "site.key", "site.env", "site.crt", "ca.crt")
	rome.says(follow, "follows london")
	rome.Serve()
	london.listsAs("current", paris, rome)
	exchange("after the kills", 4, london, paris, rome)
}
