//go:build linux

package deployed_test

import (
	"path/filepath"
	"testing"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

func TestRevokedSiteGetsNothingThroughRelayWithOldList(t *testing.T) {
	t.Parallel()
	for _, remedy := range []string{"update", "admit"} {
		t.Run(remedy, func(t *testing.T) {
			t.Parallel()
			berlin := newMachine(t, "berlin")
			berlin.Init()
			near, far := sitetest.FreeAddress(t), sitetest.FreeAddress(t)
			routes := []string{sitetest.FreeAddress(t), sitetest.FreeAddress(t)}
			for i, relay := range [][2]string{{"near", near}, {"far", far}} {
				berlin.Run("authority", "relay", relay[0], "--host", "127.0.0.1", "--listen", sitetest.FreeAddress(t),
					"--leafnode-listen", relay[1], "--cluster-listen", routes[i], "--route", routes[1-i])
			}
			berlin.Run("authority", "enrol", "berlin", "--hub", near)
			// The relay far runs from a copy that the authority does not know, as if on another machine.
			authority, copied := filepath.Join(berlin.Dir, "authority"), t.TempDir()
			copyFar := func() { sitetest.Command(t, nil, "cp", "-rT", filepath.Join(authority, "far"), copied) }
			token := berlin.Invite("madrid", "--hub", far)
			copyFar()
			sitetest.StartNATS(t, filepath.Join(authority, "near"), nats.RelayFile)
			sitetest.StartNATS(t, copied, nats.RelayFile)
			berlin.Serve()
			madrid := newMachine(t, "madrid")
			madrid.Run(append([]string{"join", token}, madrid.AddressFlags()...)...)
			madrid.Serve()
			paris := berlin.add("paris", "--hub", near)
			copyFar()
			berlin.Run("authority", "apply")
			exchange("before", 3, berlin, paris, madrid)

			berlin.prints("madrid may still be connected", "authority", "revoke", "madrid", "--yes")
			for _, m := range []*machine{berlin, paris} {
				m.prints("madrid is revoked, but a hub still accepts it", "doctor")
			}
			exchange("after the revocation", 5, berlin, paris)

			rebuilt := newMachine(t, "madrid")
			rebuilt.Join(berlin.Site, "--hub", near)
			berlin.prints("add --admit madrid", "authority", "apply")
			exchange("while it waits", 7, berlin, paris)
			berlin.listsAs("waiting", rebuilt)
			madrid.has(3)

			if remedy == "update" {
				copyFar()
				berlin.Run("authority", "apply")
			} else {
				madrid.Stop()
				berlin.prints("near is up to date", "authority", "apply", "--admit", "madrid")
			}
			rebuilt.Serve()
			berlin.listsAs("current", rebuilt)
			rebuilt.prints("while it waits at berlin", "alerts", "--json")
			if remedy == "update" {
				madrid.has(3)
			}
		})
	}
}
