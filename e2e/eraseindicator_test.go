package e2e_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const taxiiObjects = "/taxii2/mesh/collections/6f2c5f4e-3f0d-5f0a-8d6e-4a1b0c7d9e21/objects/"

// revoked returns the IDs of the revoked objects that a TAXII client without rights gets from site i.
func (m mesh) revoked(t *testing.T, i int) map[string]bool {
	t.Helper()
	var envelope struct{ Objects []stix.Object }
	_, body := exchangeHTTP(t, http.DefaultClient, http.MethodGet, m.Sites[i].API+taxiiObjects, "")
	must(0, json.Unmarshal([]byte(body), &envelope))(t)
	ids := map[string]bool{}
	for _, o := range envelope.Objects {
		ids[o.ID] = o.Revoked
	}
	return ids
}

func TestErasureRemovesReasonAndIndicatorAtAllSites(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	onEachDatabase(t, nil, func(t *testing.T, in *installation) {
		const address, reason = "j.meier@example.org", "about the illness of j.meier"
		m, ctx := startSites(t, in.Mesh), t.Context()
		m.awaitPeers(t)
		n := from("edr", "phishing", federation.High)
		n.IOCs.Items = []federation.IOC{{Type: federation.Email, Value: address}}
		own, ofPeer := m.raise(t, 0, n), m.raise(t, 1, n)
		succeeds(t)(m.api[0].AddIndicators(ctx, ask.NewIndicators{
			Reason: "advisory", Items: []ask.IndicatorInput{{Value: address}, {Value: "stays.example"}},
		}))
		var indicator federation.Indicator
		natstest.Eventually(t, "site-b has reported its sighting", func() bool {
			indicator = must(m.api[0].Indicators(ctx, federation.IndicatorQuery{Text: address}))(t).Items[0]
			return len(indicator.Sightings) == 2
		})
		m.change(t, 0, own.ID, federation.AlertPatch{Retraction: reason})
		natstest.Eventually(t, "site-c has the reason", func() bool { return len(m.tablesWith(t, 2, reason)) > 0 })

		out := m.Sites[0].Run("erase", "alert", own.ID, "--reason", "a request", "--wait", "1m")
		if !strings.Contains(out, address+" (site-a)") {
			t.Errorf("the erasure does not name the indicator:\n%s", out)
		}
		m.Sites[1].Run("erase", "alert", ofPeer.ID, "--reason", "a request", "--wait", "1m")
		if _, err := m.Sites[1].Try("erase", "indicator", address, "--site", "site-a", "--reason", "a request"); err == nil {
			t.Error("site-b has erased the indicator of site-a")
		}
		if out := m.Sites[0].Run("erase", "indicator", address, "--reason", "a request", "--wait", "1m"); strings.Count(out, " confirmed") != 3 {
			t.Errorf("not all sites have confirmed:\n%s", out)
		}
		for i := range m.Sites {
			if found := append(m.tablesWith(t, i, "j.meier"), m.streamsWith(t, i, "j.meier")...); len(found) > 0 {
				t.Errorf("site %d still has the text in %v", i, found)
			}
			if got := m.watched(t, i); len(got) != 1 || got["stays.example"] == "" {
				t.Errorf("site %d watches %v, want the other value of the entry", i, got)
			}
			if !m.revoked(t, i)[indicator.STIXID] {
				t.Errorf("TAXII at site %d has not revoked the indicator", i)
			}
		}
		m.watch(t, 0, address, federation.TLPAmber)
		natstest.Eventually(t, "the value can be added again", func() bool { return m.watched(t, 2)[address] != "" })
	})
}

func TestIndicatorThatBecomesRedIsRevokedWithoutItsValue(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 1})
	m.watch(t, 0, "secret.example", federation.TLPAmber)
	id := must(m.api[0].Indicators(t.Context(), federation.IndicatorQuery{}))(t).Items[0].STIXID
	m.watch(t, 0, "secret.example", federation.TLPRed)
	if _, body := get(t, m.Sites[0].API+taxiiObjects); strings.Contains(body, "secret.example") || !m.revoked(t, 0)[id] {
		t.Errorf("want the revocation of %s without its value: %s", id, body)
	}
	all := must(m.api[0].Indicators(t.Context(), federation.IndicatorQuery{State: federation.IndicatorsAll}))(t).Items
	if len(all) != 1 || all[0].STIXID == id {
		t.Errorf("want only the red indicator, with a new ID: %+v", all)
	}
}
