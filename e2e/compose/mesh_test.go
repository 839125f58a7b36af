//go:build linux

package compose_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/authority"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

// lifetime is the validity of the certificates that the sites renew. Its last third must suffice for a failover,
// during which no site can renew.
const lifetime = 2 * time.Minute

// inAuthority runs auroramesh in the container of the authority.
const inAuthority = "docker compose exec authority /auroramesh "

// primaryPod sets up a mesh of pods as docs/setup/kubernetes.md does, and then replaces its primary.
func (s *stack) primaryPod(t *testing.T) {
	berlin, london, paris := s.newPod(t, "primary"), s.newPod(t, "standby"), s.newPod(t, "secondary")
	berlin.start(t)
	berlin.exec(t, "init berlin --host "+berlin.host)
	berlin.start(t)
	london.token = berlin.exec(t, "invite london --token-only --standby --host "+london.host)
	london.start(t)
	paris.token = berlin.exec(t, "invite paris --token-only")
	paris.start(t)
	paris.raise(t, "between pods").arrives(t, berlin.site)
	awaitRoster(t, func() string { return berlin.exec(t, "authority list") })

	// The secrets keep the tokens of the former authority.
	s.run(t, "docker kill "+berlin.host)
	paris.raise(t, "through the standby").arrives(t, london.site)
	paris.exec(t, regexp.MustCompile(`join --follow .*`).FindString(london.exec(t, "promote --prepare")))
	london.exec(t, "promote --yes")
	london.start(t)
	paris.raise(t, "for the new primary").arrives(t, london.site)
	paris.start(t)

	paris.exec(t, "join - < <(docker exec "+london.host+" /auroramesh invite paris --again --token-only)")
	paris.token = ""
	paris.start(t)
	london.raise(t, "without the secret").arrives(t, paris.site)
}

// standbyPod adds a pod as the standby to the sites of compose.yaml. All three renew their certificates, and use the
// new ones in a failover.
func (s *stack) standbyPod(t *testing.T, a, b site) {
	london := s.newPod(t, "standby")
	names := strings.NewReplacer("hub.example.org", project+"-nats-1",
		"london.example.org", fmt.Sprintf("%s --valid %[2]ds --expires %[2]ds", london.host, lifetime/time.Second))
	blocks := s.blocks(t, "Invite a site")
	s.run(t, names.Replace(blocks[0]))
	s.shortenCertificates(t)
	london.token = s.run(t, names.Replace(blocks[1]))
	london.interruptJoin(t)
	london.start(t)
	b.raise(t, "for the pod").arrives(t, london.site)

	awaitRenewals(t, london.file("site.crt"), filepath.Join(s.dir, "sites/site-a/server.crt"),
		filepath.Join(s.dir, "sites/site-b/site.crt"))
	london.start(t) // its token has expired
	london.raise(t, "after the renewals").arrives(t, a)
	awaitRoster(t, func() string { return s.run(t, inAuthority+"authority list") })

	s.run(t, "docker compose stop nats")
	alert := b.raise(t, "without the primary")
	alert.arrives(t, london.site)
	s.documented(t, "Certificates") // site-a returns with a certificate for a year
	alert.arrives(t, a)
}

// awaitRoster waits until the standby and the other secondary site have applied the roster, and reach their hubs. list
// returns the output of "authority list".
func awaitRoster(t *testing.T, list func() string) {
	t.Helper()
	current := regexp.MustCompile(`(?m)^london .* current, standby at .*\n.* current *$`)
	plaintest.Within(t, sitetest.Timeout, "both sites apply the roster", func() bool { return current.MatchString(list()) })
}

// interruptJoin lets the first join fail after it has written the certificate, and before it has made the site the
// standby. For this, the database is a link into a missing directory.
func (p *pod) interruptJoin(t *testing.T) {
	t.Helper()
	p.resetVolumes(t)
	database := p.file("auroramesh.db")
	err := errors.Join(os.MkdirAll(p.file(""), 0o700), os.Symlink("missing/database", database),
		os.Chown(p.file(""), p.spec.Security.User, -1))
	if err != nil {
		t.Fatal(err)
	}
	if out := p.stack.run(t, "! "+p.dockerRun("--rm", p.spec.Init[0])); !strings.Contains(out, "preparing the database") {
		t.Fatalf("the join failed at another step: %s", out)
	}
	if err := os.Remove(database); err != nil {
		t.Fatal(err)
	}
}

// shortenCertificates gives both sites of compose.yaml a certificate with a short lifetime. The command
// "authority rotate" issues none for less than a day.
func (s *stack) shortenCertificates(t *testing.T) {
	t.Helper()
	err := enrol.WithAuthority(filepath.Join(s.dir, "sites"), func(a *authority.Authority) error {
		ofA, errA := a.ServerPair(time.Now(), lifetime)
		ofB, errB := a.Rotate("site-b", time.Now(), lifetime, 0)
		for name, pair := range map[string]authority.Pair{"sites/site-a/server": ofA, "sites/site-b/site": ofB} {
			s.write(t, name+".key", string(pair.Key))
			s.write(t, name+".crt", string(pair.Cert))
		}
		return errors.Join(errA, errB)
	})
	if err != nil {
		t.Fatal(err)
	}
	// The function derives its schedule from the certificate that it finds at its start.
	s.run(t, inAuthority+"authority apply; docker compose --profile site-b restart --no-deps renewal renewal-b")
}

// awaitRenewals waits until the present certificates in the files have expired, and valid ones have replaced them.
func awaitRenewals(t *testing.T, files ...string) {
	t.Helper()
	expiry := func(file string) time.Time {
		cert, err := enrol.ReadCertificate(file)
		if err != nil {
			t.Fatal(err)
		}
		return cert.NotAfter
	}
	first := map[string]time.Time{}
	for _, file := range files {
		first[file] = expiry(file)
	}
	for _, file := range files {
		plaintest.Within(t, 2*lifetime, file+" is renewed", func() bool {
			now := time.Now()
			return now.After(first[file]) && now.Before(expiry(file))
		})
	}
}
