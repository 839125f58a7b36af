package e2e_test

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/postgrestest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Site-c is lost. Site-a, with PostgreSQL, takes over its case, and site-b, with SQLite, agrees.
func TestForgottenSiteLosesItsIndicatorsAndCases(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	const lost = 2
	ctx, dsn := t.Context(), postgrestest.Start(t)
	m := start(t, meshtest.Options{Sites: 3, Prepare: onlyAt(0, "DATABASE_URL="+dsn)})
	var c federation.Case
	natstest.Eventually(t, "site-c knows its peers and opens a case", func() bool {
		var err error
		c, err = m.api[lost].OpenCase(ctx, ask.NewCase{Title: "Beacons", Sites: []federation.SiteID{"site-a", "site-b"}})
		return err == nil
	})
	if _, err := m.api[lost].AddIndicators(ctx,
		ask.NewIndicators{Items: []ask.IndicatorInput{{Value: "203.0.113.7"}}, Reason: "advisory"}); err != nil {
		t.Fatal(err)
	}
	active := func(i int) int {
		all, err := m.api[i].Indicators(ctx, federation.IndicatorQuery{})
		if err != nil {
			t.Fatal(err)
		}
		return all.Total
	}
	await := func(i int, owner federation.SiteID, closed bool) {
		t.Helper()
		natstest.Eventually(t, "the case belongs to "+string(owner), func() bool {
			got, err := m.api[i].Case(ctx, c.ID)
			return err == nil && got.Owner == owner && got.Closed == closed && len(got.Sites) == 3
		})
	}
	for i := range 2 {
		await(i, "site-c", false)
		natstest.Eventually(t, "the indicator has arrived", func() bool { return active(i) == 1 })
	}
	meshtest.StopFunctions(t, m.Sites[lost].Functions())
	for i := range 2 {
		natstest.Eventually(t, "site-c is offline", func() bool { return m.status(t, i, "site-c") == federation.Offline })
	}
	_, err := m.api[0].AppendToCase(ctx, c.ID, ask.CaseInput{Kind: federation.EntryTakenOver})
	if !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), ask.HowToConfirm) {
		t.Errorf("taking over from a known site: %v", err)
	}

	for _, flag := range []string{"--dry-run", "--dry-run=false"} {
		out := command(t, "sites", "forget", "site-c", flag, "--api-base", m.Sites[0].API)
		if !strings.HasPrefix(out, "Forgetting site-c ends 1 indicator") {
			t.Errorf("with %s, the command prints %s", flag, out)
		}
	}
	command(t, "cases", "take-over", c.ID, "--reason", "site-c was closed", "--api-base", m.Sites[0].API)
	command(t, "cases", "close", c.ID, "--api-base", m.Sites[0].API)
	await(1, "site-a", true) // although site-b still knows site-c
	if out := command(t, "cases", "show", c.ID, "--api-base", m.Sites[1].API); !strings.Contains(out,
		"took over the case from site-c") {
		t.Errorf("site-b shows %s", out)
	}
	command(t, "sites", "forget", "site-c", "--api-base", m.Sites[1].API)
	for i := range 2 {
		_, objects := get(t, m.Sites[i].API+"/taxii2/mesh/collections/6f2c5f4e-3f0d-5f0a-8d6e-4a1b0c7d9e21/objects/")
		if active(i) != 0 || !strings.Contains(objects, `"revoked":true`) {
			t.Errorf("site %d has %d active indicators, and TAXII returns %s", i, active(i), objects)
		}
	}

	m.api[lost] = client(t, "http://"+m.Sites[lost].StartFunctions().Addr())
	await(lost, "site-a", true)
	for i := range 2 {
		natstest.Eventually(t, "the indicator is active again", func() bool { return active(i) == 1 })
	}
}
