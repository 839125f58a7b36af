//go:build linux

package released_test

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

// TestUpgradedHubsServeReleasedSite runs a released site at the primary, and a current one behind the standby.
func TestUpgradedHubsServeReleasedSite(t *testing.T) {
	t.Parallel()
	released, current := newest.binary(t), currentBinary(t)
	a := serveSite(t, current, initSite(t, newest, current))
	standby := serveSite(t, current, joinSite(t, newest, current, a, "site-b", asStandby...))
	behind := serveSite(t, current, joinSite(t, newest, current, a, "site-c"))
	old := serveSite(t, released, joinSite(t, newest, released, a, "site-d"))
	a.waitForRoster(t, current, standby, behind, old)

	a.stop(t)
	behind.stop(t) // without the function hubs, it does not return from the standby
	sitetest.Start(t, behind.dir, "behind", behind.env, current, "serve", "--dir", behind.dir, "--without", "hubs")
	behind.waitForHealthyLinks(t, 2)
	behind.worksOnCaseWith(t, standby)
	a = serveSite(t, current, a)

	sites := []*site{a, standby, behind, old}
	for _, s := range sites {
		s.waitForHealthyLinks(t, 3)
		s.exchangesAlertsWith(t, sites)
	}
	for s, peer := range map[*site]*site{old: behind, behind: old} {
		s.worksOnCaseWith(t, peer)
		s.investigatesWith(t, peer)
	}
}

func TestUpgradedMeshGetsStandbyAndFailsOver(t *testing.T) {
	t.Parallel()
	forEachServingRelease(t, func(t *testing.T, r *release, released, current string) {
		sites := []*site{serveSite(t, released, initSite(t, r, released))}
		for i := 1; i <= 3; i++ {
			sites = append(sites, serveSite(t, released, joinSite(t, r, released, sites[0], meshtest.SiteID(i))))
		}
		for _, s := range sites {
			s.waitForHealthyLinks(t, 3)
		}
		for _, s := range sites {
			s.stop(t)
		}
		for i, s := range sites {
			sites[i] = serveSite(t, current, s)
		}
		token := sites[0].machine.Invite("site-b", append(asStandby, "--again")...)
		sites[1].run(t, current, "join", token, "--leafnode-listen", sites[1].machine.LeafnodeAddress)
		sites[1].stop(t)
		sites[1] = serveSite(t, current, sites[1])
		sites[0].waitForRoster(t, current, sites[1:]...)

		sites[0].functions.Kill(t)
		for _, s := range sites[1:] {
			s.exchangesAlertsWith(t, sites[1:])
		}
		sites[2].investigatesWith(t, sites[3])
		sites[0] = serveSite(t, current, sites[0])
		sites[0].exchangesAlertsWith(t, sites)
		sites[0].waitForRoster(t, current, sites[1:]...)
	})
}

func TestReleasedAndCurrentSitesFailOverToEachOther(t *testing.T) {
	t.Parallel()
	released, current := newest.binary(t), currentBinary(t)
	for name, binary := range map[string][2]string{
		"released standby": {current, released}, "current standby": {released, current},
	} {
		t.Run(name, func(t *testing.T) {
			a := serveSite(t, binary[0], initSite(t, newest, binary[0]))
			sites := []*site{
				serveSite(t, binary[1], joinSite(t, newest, binary[1], a, "site-b", asStandby...)),
				serveSite(t, binary[0], joinSite(t, newest, binary[0], a, "site-c")),
			}
			a.waitForRoster(t, binary[0], sites...)
			a.functions.Kill(t)
			sites[0].exchangesAlertsWith(t, sites)
			// Without the primary, the upgraded sites depend on the stored roster.
			for i, s := range sites {
				sites[i] = s.restart(t, current)
			}
			sites[1].exchangesAlertsWith(t, sites)
		})
	}
}

// waitForRoster waits until the sites have applied the roster of the primary s, and are connected to it.
func (s *site) waitForRoster(t *testing.T, binary string, sites ...*site) {
	t.Helper()
	type row struct {
		ID        string `json:"site_id"`
		Roster    string `json:"roster"`
		AtStandby bool   `json:"at_standby"`
	}
	for _, peer := range sites {
		natstest.Within(t, sitetest.Timeout, peer.id+" has applied the roster", func() bool {
			var rows []row
			if err := json.Unmarshal([]byte(s.run(t, binary, "authority", "list", "--json")), &rows); err != nil {
				t.Fatal(err)
			}
			return slices.Contains(rows, row{ID: peer.id, Roster: "current"})
		})
	}
}
