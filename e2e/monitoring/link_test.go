//go:build linux

package monitoring_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// startLinked runs two real sites and a Prometheus. Site A has a small backlog and a certificate that expires soon, and
// site B uses the name of site A.
func startLinked(t *testing.T) *pair {
	t.Helper()
	m := meshtest.New(t, meshtest.Options{
		Settings: []string{
			"FEDERATION_HEARTBEAT_INTERVAL_SECONDS=1", "FEDERATION_DEGRADED_AFTER_SECONDS=600",
			"FEDERATION_DOWN_AFTER_SECONDS=1200", "FEDERATION_RECONCILE_INTERVAL_SECONDS=5",
			"FEDERATION_SITE_NAME=Site A", "FEDERATION_BACKLOG_MAX_MESSAGES=100", "FEDERATION_POLICY_PUBLISHER=" + siteB,
		},
		Prepare: func(i int, s *meshtest.Site) {
			s.Env = append(s.Env, "DATABASE_URL="+postgrestest.Start(t))
			if i == 0 {
				s.Env = append(s.Env, "CERTIFICATE_FILES="+certificate(t, time.Hour))
			}
		},
	})
	m.Start(t)
	p := &pair{line: m.Sites[1].Line}
	for _, s := range m.Sites {
		p.Sites = append(p.Sites, pairSite{API: s.API, Settings: s.Settings()})
	}
	return p.scrape(t)
}

var linkFaults = []fault{
	{
		name: "a site loses alerts again and again", cause: deleteRepeatedly,
		alerts: []alert{{"AuroraAlertsLost", siteA}, {"AuroraRestoreIncomplete", siteA}},
	},
	{
		name: "the link is too slow", cause: delayLine,
		alerts: []alert{{"AuroraLinkDegraded", siteB}},
	},
	{
		name: "the link is interrupted again and again", cause: interruptRepeatedly,
		alerts: []alert{{"AuroraLinkFlaps", siteB}},
	},
	{
		name: "the link is interrupted while a site raises many alerts", cause: interruptAndRaise,
		alerts: []alert{
			{"AuroraLinkDown", siteB}, {"AuroraBacklogDropped", siteA}, {"AuroraBacklogFull", siteA},
		},
	},
	{
		name: "a policy is changed on its way", cause: changePolicy,
		alerts: []alert{{"AuroraPolicyPending", siteA}},
	},
	{
		name: "a site has lost restrictions", cause: loseRestrictions,
		alerts: []alert{{"AuroraSiteHoldsAlerts", siteA}},
	},
	{
		name:   "a site uses the name of another, and a certificate expires soon", // see startLinked
		alerts: []alert{{"AuroraSiteViolation", siteA}, {"AuroraCertificateExpires", siteA}},
	},
}

func delayLine(t *testing.T, p *pair) func() {
	p.line.Delay(1600 * time.Millisecond)
	return func() { p.healLine(t) }
}

func cutLine(t *testing.T, p *pair) func() {
	p.line.Set(linkproxy.Cut)
	return func() { p.healLine(t) }
}

func (p *pair) healLine(t *testing.T) {
	t.Helper()
	p.line.Delay(0)
	p.line.Set(linkproxy.Pass)
	p.wait(t, "the link is healthy again", `sum(aurora_link_status{status="healthy"}) == 2`)
}

func interruptRepeatedly(t *testing.T, p *pair) func() {
	for range 6 {
		p.line.Set(linkproxy.Cut)
		p.wait(t, "both sites notice the interruption", `sum(aurora_link_status{status="down"}) == 2`)
		p.healLine(t)
	}
	return nil
}

func interruptAndRaise(t *testing.T, p *pair) func() {
	end := cutLine(t, p)
	p.raise(t, 0, 300, "flood", federation.High)
	return end
}

// loseRestrictions gives site A the token of a change that it does not know, as a peer does after a restore.
func loseRestrictions(t *testing.T, p *pair) func() {
	st, err := store.Open(t.Context(), p.Sites[0].Settings.DatabaseURL)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := st.CheckToken(t.Context(), time.Now().UnixMicro(), time.Now()); err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := errors.Join(st.ResumeSharing(t.Context(), time.Now()), st.Close()); err != nil {
			t.Fatal(err)
		}
	}
}

// changePolicy changes a policy of site B before site A can read it.
func changePolicy(t *testing.T, p *pair) func() {
	end := cutLine(t, p)
	defer end()
	c, err := apiclient.New(p.Sites[1].API)
	if err != nil {
		t.Fatal(err)
	}
	const rules = "name: baseline"
	file, err := c.UploadFile(t.Context(), strings.NewReader(rules), int64(len(rules)))
	if err == nil {
		_, err = c.PublishPolicy(t.Context(), []federation.PolicyFile{{Path: federation.PolicyRulesFile, SHA256: file.SHA256, Size: file.Size}})
	}
	if err != nil {
		t.Fatal(err)
	}
	conn, err := pgx.Connect(t.Context(), p.Sites[1].Settings.DatabaseURL)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close(t.Context()) }()
	if _, err := conn.Exec(t.Context(), "UPDATE file_chunks SET data = 'name: modified'"); err != nil {
		t.Fatal(err)
	}
	return nil
}

// deleteRepeatedly deletes the alert that each site has raised from the database of site A, as often as it returns.
func deleteRepeatedly(t *testing.T, p *pair) func() {
	p.raise(t, 0, 1, "own", federation.High)
	p.raise(t, 1, 1, "foreign", federation.High)
	natstest.Eventually(t, "both alerts are at site A", func() bool { return p.count(t, 0, "own 0") == 1 && p.count(t, 0, "foreign 0") == 1 })
	natstest.Eventually(t, "both alerts are at site B", func() bool { return p.count(t, 1, "own 0") == 1 })
	conn, err := pgx.Connect(t.Context(), p.Sites[0].Settings.DatabaseURL)
	if err != nil {
		t.Fatal(err)
	}
	stop := repeat(t, func(ctx context.Context) {
		if _, err := conn.Exec(ctx, "DELETE FROM alerts WHERE title IN ('own 0', 'foreign 0')"); err != nil && ctx.Err() == nil {
			t.Error(err)
		}
	})
	return func() {
		stop()
		_ = conn.Close(t.Context())
	}
}

// count returns the number of alerts with a title in the database of site i.
func (p *pair) count(t *testing.T, i int, title string) (n int) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), p.Sites[i].Settings.DatabaseURL)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close(t.Context()) }()
	if err := conn.QueryRow(t.Context(), "SELECT count(*) FROM alerts WHERE title = $1", title).Scan(&n); err != nil {
		t.Fatal(err)
	}
	return n
}

// certificate returns the path of a new certificate that expires after the given time.
func certificate(t *testing.T, lifetime time.Duration) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(lifetime)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "server.crt")
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
