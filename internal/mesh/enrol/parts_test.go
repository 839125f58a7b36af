package enrol

import (
	"crypto/tls"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/machines"
	"github.com/auroramesh/auroramesh/internal/mesh/roster"
)

func mustDo(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newMachine returns the first of three machines of a primary.
func newMachine(t *testing.T) Dir {
	d := Dir(t.TempDir())
	c := Cluster{Hosts: []string{"127.0.0.1", "two", "three"}, Own: "127.0.0.1", Port: 6222}
	mustDo(t, d.Init("berlin", Layout{Hosts: []string{"one", "two", "three", "four"}, Days: 1}, time.Now()))
	s, err := d.Read()
	mustDo(t, errors.Join(err, d.SetCluster(s, c), d.RecordVersions()))
	return d
}

func TestRemovedUserDoesNotReturnFromMachineThatWasAway(t *testing.T) {
	set := func(d Dir, name, key string) {
		mustDo(t, errors.Join(d.writePart(Site{ID: "berlin"}, Cluster{}, functionPart+" "+name, key), d.RecordVersions()))
	}
	one := newMachine(t)
	set(one, "removed", "UA")
	two := Dir(t.TempDir())
	mustDo(t, os.CopyFS(string(two), os.DirFS(string(one))))
	set(one, "removed", "")
	set(two, "added", "UB")
	for _, pair := range [][2]Dir{{two, one}, {one, two}} {
		offer, _, err := pair[0].updateParts()
		_, _, errUpdate := pair[1].updateParts(offer)
		text, errRead := readIfExists(pair[1].File(nats.AccessFile))
		mustDo(t, errors.Join(err, errUpdate, errRead))
		if users := nats.ReadLocal(text).Functions; len(users) != 1 || users["added"].Nkey != "UB" {
			t.Errorf("the users are %v, want only the added one", users)
		}
	}
}

func TestSitesDialOnlyPresentMachinesWithGivenNames(t *testing.T) {
	d := newMachine(t)
	has := []string{"one:7422"}
	for _, step := range []struct {
		hosts []string
		want  string
	}{
		{[]string{"one", "two", "three"}, "one:7422 two:7422 three:7422"},
		{nil, "one:7422 two:7422 three:7422"}, // from a machine with version 0.5.0
		{[]string{"one", "four", "stranger"}, "one:7422 four:7422"},
		{[]string{"one", "four", "two"}, "one:7422 four:7422 two:7422"},
		{[]string{}, "one:7422"},
	} {
		mustDo(t, WithAuthority(d.Authority(), func(a *authority.Authority) error {
			_, errAnnounce := AnnounceMachines(a, "berlin", step.hosts)
			r, errSign := SignRoster(a)
			again, err := SignRoster(a)
			if has = r.Addresses("paris", has, func(string) bool { return true }); strings.Join(has, " ") != step.want {
				t.Errorf("with the machines %s, a site dials %s, want %s", step.hosts, has, step.want)
			}
			if again.ID != r.ID {
				t.Errorf("with the machines %s, the roster changes without a reason", step.hosts)
			}
			return errors.Join(errAnnounce, errSign, err)
		}))
	}
}

func TestRestoredAuthorityKeepsMachineThatItAnnouncesBeforeMerge(t *testing.T) {
	for _, c := range []struct {
		name  string
		hosts []string
		want  string
	}{
		{"a removed machine", nil, "one:7422 two:7422"},
		{"a new machine", []string{"one", "two", "four"}, "one:7422 two:7422 four:7422"},
	} {
		t.Run(c.name, func(t *testing.T) {
			announce := func(a *authority.Authority, hosts ...string) roster.Roster {
				_, err := AnnounceMachines(a, "berlin", hosts)
				mustDo(t, err)
				return signed(t, a)
			}
			d, backup := newMachine(t), Dir(t.TempDir())
			a := openAuthority(t, d.Authority())
			announce(a, "one", "two", "three")
			mustDo(t, os.CopyFS(string(backup), os.DirFS(string(d))))
			atSites := announce(a, "one", "two")

			restored := openAuthority(t, backup.Authority())
			// A change of its own keeps the roster of the sites from simply replacing that of the backup.
			mustDo(t, AnnounceRebuild(restored, "paris", roster.Rebuild{At: time.Now()}))
			announce(restored, c.hosts...)
			merged, err := signRoster(restored, atSites.Signed, roster.Content{}, nil)
			mustDo(t, err)
			if got := strings.Join(merged.PrimaryAddresses(), " "); got != c.want {
				t.Errorf("after the merge, the sites dial %s, want %s", got, c.want)
			}
		})
	}
}

func TestCertificateOfMeshOrOtherSiteOpensNoRoute(t *testing.T) {
	d := newMachine(t)
	other := newMachine(t)
	opts, err := server.ProcessConfigFile(d.File(nats.HubFile))
	mustDo(t, err)
	opts.Port, opts.LeafNode.Port, opts.Cluster.Port, opts.Routes, opts.JetStream, opts.NoSigs = -1, 0, -1, nil, false, true
	srv, err := server.NewServer(opts)
	mustDo(t, err)
	srv.Start()
	t.Cleanup(srv.Shutdown)
	if !srv.ReadyForConnections(time.Minute) {
		t.Fatal("the server does not start")
	}
	own, errOwn := d.RoutesTLS()
	foreign, err := other.RoutesTLS()
	var ofMesh tls.Certificate
	mustDo(t, errors.Join(errOwn, err, WithAuthority(d.Authority(), func(a *authority.Authority) error {
		pair, errEnrol := a.Enrol("paris", nil, time.Now(), time.Hour)
		ofMesh, err = tls.X509KeyPair(pair.Cert, pair.Key)
		return errors.Join(errEnrol, err)
	})))
	for i, cert := range []tls.Certificate{own.Certificates[0], foreign.Certificates[0], ofMesh, {}} {
		own.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
		if err := machines.Probe(t.Context(), srv.ClusterAddr().String(), own); errors.Is(err, machines.ErrRuns) != (i == 0) {
			t.Errorf("the route with certificate %d ends with: %v", i, err)
		}
	}
}
