package enrol

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func openAuthority(t *testing.T, dir string) *authority.Authority {
	t.Helper()
	a, err := authority.Open(dir)
	noError(t, err)
	t.Cleanup(func() { noError(t, a.Close()) })
	return a
}

// meshOfBerlin returns an authority with enrolled sites, whose servers use free ports.
func meshOfBerlin(t *testing.T, sites ...federation.SiteID) *authority.Authority {
	t.Helper()
	dir := t.TempDir()
	_, err := Init(dir, "berlin", Layout{Days: 1, ClientListen: "127.0.0.1:0", LeafnodeListen: "127.0.0.1:0"}, time.Now())
	noError(t, err)
	a := openAuthority(t, dir)
	for _, site := range sites {
		enrolAt(t, a, site, "127.0.0.1:1")
	}
	return a
}

func enrolAt(t *testing.T, a *authority.Authority, site federation.SiteID, hub string) Dir {
	t.Helper()
	dir, err := Enrol(a, site, Layout{Days: 1, ClientListen: "127.0.0.1:0", Hubs: []string{hub},
		Hosts: []string{string(site) + ".example.org"}}, time.Now())
	noError(t, err)
	return Dir(dir)
}

func signed(t *testing.T, a *authority.Authority, admitted ...federation.SiteID) roster.Roster {
	t.Helper()
	r, err := SignRoster(a, admitted...)
	noError(t, err)
	return r
}

func TestRosterOfRestoredAuthorityCountsOnlyAfterMerge(t *testing.T) {
	a, backup := meshOfBerlin(t, "paris", "rome"), t.TempDir()
	if first, again := signed(t, a), signed(t, a); again.ID != first.ID || again.Number() != 1 {
		t.Errorf("without a change, roster %s became %s with number %d", first.ID, again.ID, again.Number())
	}
	noError(t, os.CopyFS(backup, os.DirFS(a.Dir())))
	enrolAt(t, a, "oslo", "127.0.0.1:1")
	noError(t, Revoke(a, "paris", time.Now()))
	atSites := signed(t, a)

	restored := openAuthority(t, backup)
	noError(t, Revoke(restored, "rome", time.Now()))
	enrolAt(t, restored, "vienna", "127.0.0.1:1")
	unmerged := signed(t, restored)
	if unmerged.Number() <= atSites.Number() || unmerged.Replaces(atSites) {
		t.Errorf("roster %d must have a higher number than %d, and not replace it", unmerged.Number(), atSites.Number())
	}
	merged, err := signRoster(restored, atSites.Signed, roster.Content{}, nil)
	noError(t, err)
	if !merged.Replaces(atSites) || !merged.Replaces(unmerged) || fmt.Sprint(merged.Revoked) != "[paris rome]" {
		t.Errorf("the merged roster includes %v and revokes %v", merged.Includes, merged.Revoked)
	}
	if users := restored.Users(time.Now()); len(users) != 2 || users["oslo"] == nil || users["vienna"] == nil {
		t.Errorf("the primary accepts %v, want oslo and vienna", users)
	}
}

func TestSiteThatIsEnrolledAgainStaysRevokedUntilAdmitted(t *testing.T) {
	a := meshOfBerlin(t, "paris")
	old := a.Users(time.Now())["paris"][0]
	noError(t, Revoke(a, "paris", time.Now()))
	enrolAt(t, a, "paris", "127.0.0.1:1")
	if got := signed(t, a).Waiting(); fmt.Sprint(got) != "[paris]" {
		t.Errorf("waiting sites: %v", got)
	}
	r := signed(t, a, "paris")
	users := r.Users("paris", time.Now().Add(-time.Hour))
	if len(r.Revoked) > 0 || len(users) != 1 || users[0] == old {
		t.Errorf("the roster revokes %v, and a standby with a slow clock accepts %v", r.Revoked, users)
	}
}

func TestAddressesFollowRoster(t *testing.T) {
	c := roster.Content{
		Address: "new:7422", FormerAddresses: []string{"old:7422"},
		Standby: authority.Standby{Site: "london", Address: "standby:7422"}, FormerStandbys: []string{"gone:7422"},
	}
	for _, tc := range []struct {
		site      federation.SiteID
		has, want string
		works     bool
	}{
		{"paris", "new:7422", "new:7422 standby:7422", true},
		{"london", "new:7422 standby:7422", "new:7422", true},
		{"paris", "standby:7422 gone:7422 proxy:1", "proxy:1 standby:7422", false},
		{"paris", "gone:7422", "new:7422 standby:7422", false},
		{"paris", "old:7422", "old:7422 new:7422 standby:7422", false},
		{"paris", "old:7422 new:7422 standby:7422", "new:7422 standby:7422", true},
		{"paris", "old:443", "old:443 new:443 standby:7422", true},
	} {
		works := func(string) bool { return tc.works }
		got := c.Addresses(tc.site, strings.Fields(tc.has), works)
		if again := c.Addresses(tc.site, got, works); strings.Join(got, " ") != tc.want || !slices.Equal(again, got) {
			t.Errorf("%s with %s gets %v and then %v, want %s", tc.site, tc.has, got, again, tc.want)
		}
	}
}

func TestOnlyOneSiteIsStandbyAndHasItsNames(t *testing.T) {
	a, now := meshOfBerlin(t, "paris"), time.Now()
	standby := func(site federation.SiteID, hosts ...string) error {
		_, err := a.InviteStandby(site, hosts, 0, now, time.Hour, time.Hour)
		return err
	}
	fails := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
	fails(standby("london"), "this flag is required")
	fails(standby("london", "Paris.example.org"), "certificate of paris")
	noError(t, standby("london", "london.example.org"))
	fails(standby("rome", "rome.example.org"), "remove-standby")
	_, err := a.Invite("rome", []string{"london.example.org"}, now, time.Hour, time.Hour)
	fails(err, "the standby's")
	_, err = a.RelayPair("relay-1", nil, now, time.Hour)
	fails(err, "remove-standby")
	_, err = a.RemoveStandby(now)
	noError(t, err)
	noError(t, standby("rome", "rome.example.org"))
}

func TestStandbyOfLargeMeshReceivesItsPermissions(t *testing.T) {
	a := meshOfBerlin(t)
	start := func(path string) (*server.Server, *server.Options) {
		o, err := server.ProcessConfigFile(path)
		noError(t, err)
		return natstest.StartOptions(t, o), o
	}
	berlin := siteDir(a, "berlin")
	primary, o := start(filepath.Join(berlin, nats.HubFile))
	london := enrolAt(t, a, "london", fmt.Sprint("127.0.0.1:", o.LeafNode.Port))
	acc, err := accessRules(a, "berlin", time.Now())
	noError(t, err)
	acc.Standby = "london"
	for i := range 300 {
		acc.Peers = append(acc.Peers, nats.Peer{Site: federation.SiteID(fmt.Sprint("branch-office-", i))})
	}
	_, err = Dir(berlin).setAccess(acc.Conf())
	noError(t, err)
	noError(t, primary.Reload())
	noError(t, rewrite(london.File(nats.LeafFile), func(text string) string { return withListener(text, "127.0.0.1:-1") }))
	standby, _ := start(london.File(nats.LeafFile))
	natstest.Eventually(t, "the standby is connected", func() bool { return standby.NumLeafNodes() == 1 })
}
