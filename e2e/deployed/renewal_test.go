//go:build linux

package deployed_test

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/infra/nats"
	"github.com/auroramesh/auroramesh/internal/mesh/enrol"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

// lifetime is the validity of the certificates in the test of renewals.
var lifetime = cmp.Or(os.Getenv("AURORAMESH_TEST_CERTIFICATE_LIFETIME"), "21s")

// certificate returns the current certificate of the site.
func (m *machine) certificate() *x509.Certificate {
	m.t.Helper()
	c, err := enrol.Dir(m.Dir).Certificate()
	if err != nil {
		m.t.Fatal(err)
	}
	return c
}

// useRelays starts two relays for a new primary, and returns them.
func (m *machine) useRelays() (relays []*sitetest.Process) {
	m.t.Helper()
	routes := []string{sitetest.FreeAddress(m.t), sitetest.FreeAddress(m.t)}
	for i := range routes {
		m.Run("authority", "relay", fmt.Sprint("relay-", i), "--host", "127.0.0.1", "--listen", sitetest.FreeAddress(m.t),
			"--leafnode-listen", sitetest.FreeAddress(m.t), "--cluster-listen", routes[i], "--route", routes[1-i])
	}
	m.Run("authority", "enrol", m.id)
	for i := range routes {
		dir := filepath.Join(m.Dir, "authority", fmt.Sprint("relay-", i))
		relays = append(relays, sitetest.StartNATS(m.t, dir, nats.RelayFile))
	}
	return relays
}

func TestMeshUnderLoadRenewsCertificatesFiveTimes(t *testing.T) {
	t.Parallel()
	for name, withRelays := range map[string]bool{"direct": false, "relays": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newMachine(t, "site-a")
			a.Init("--valid", lifetime)
			renewing := []*machine{a}
			if withRelays {
				a.useRelays()
				renewing = nil // its certificate is from `authority enrol`, and lasts a year
			}
			a.Serve()
			b, c := a.add("site-b", "--valid", lifetime), a.add("site-c", "--valid", lifetime)
			renewing = append(renewing, b, c)
			keys := b.files()["site.key"]
			seen, raised := map[*machine]map[time.Time]bool{a: {}, b: {}, c: {}}, 0
			pace := time.NewTicker(100 * time.Millisecond)
			defer pace.Stop()
			natstest.Within(t, 6*time.Minute, "each site has renewed five times", func() bool {
				<-pace.C
				for _, m := range []*machine{a, b, c} {
					raised++
					m.raise(fmt.Sprint("alert ", raised))
				}
				done := true
				for _, m := range renewing {
					seen[m][m.certificate().NotAfter] = true
					done = done && len(seen[m]) > 5
				}
				return done
			})
			b.Stop() // a new connection needs the renewed certificates at both ends
			b.Serve()
			b.raise("after a restart")
			for _, m := range []*machine{a, b, c} {
				m.has(raised + 1)
			}
			if b.files()["site.key"] != keys {
				t.Error("the renewal has changed the key")
			}
			t.Logf("%d alerts during five renewals of certificates that last %s", raised, lifetime)

			a.Run("authority", "revoke", "site-c")
			natstest.Within(t, sitetest.Timeout, "the certificate of the revoked site expires", func() bool {
				return time.Now().After(c.certificate().NotAfter)
			})
			// A request that the revocation interrupts can outlast so short a certificate.
			natstest.Within(t, sitetest.Timeout, "site-c logs that the renewal fails", func() bool {
				log := c.Log()
				return strings.Contains(log, "renewing the certificate") || strings.Contains(log, "the certificate expired at")
			})
			if n := strings.Count(a.Log(), "authentication error"); n > 2 {
				t.Errorf("the primary has logged %d rejected connections, want at most one per minute", n)
			}
			crosses(t, b.deployed, a.deployed, 0, "after the revocation")
		})
	}
}

func TestSitesWithExpiredCertificatesWorkAndRecover(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "site-a")
	a.Init("--valid", "15s")
	a.Serve()
	b := a.add("site-b", "--valid", "10s")
	b.Stop()
	a.Stop()
	natstest.Within(t, sitetest.Timeout, "both certificates have expired", func() bool {
		return time.Now().After(a.certificate().NotAfter) && time.Now().After(b.certificate().NotAfter)
	})
	a.Serve()
	b.Serve()
	b.raise("with an expired certificate")
	if out, err := b.Try("doctor"); err == nil ||
		!strings.Contains(out, "join again") {
		t.Errorf("doctor printed %s with the error %v, want that the site must join again", out, err)
	}
	b.fails("the certificate of this site expired", "doctor")
	natstest.Within(t, sitetest.Timeout, "the primary has renewed its own certificate", func() bool {
		return strings.Contains(a.Log(), "certificate renewed")
	})
	b.Stop()
	b.Run("join", a.Invite("site-b"))
	b.Serve()
	a.has(1)
}
