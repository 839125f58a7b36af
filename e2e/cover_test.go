package e2e_test

import (
	"fmt"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// shift has a person at each of three sites.
type shift struct {
	t  *testing.T
	at []*apiclient.Client
}

func startShift(t *testing.T, sites *meshtest.Mesh) shift {
	t.Helper()
	s := shift{t: t}
	sites.Options.Names = []string{"Frankfurt", "London", "Lisbon"}
	for _, site := range startSites(t, sites).Sites {
		client, err := apiclient.New(site.API, apiclient.Person("on-call"))
		s.check(client, err)
		s.at = append(s.at, client)
	}
	return s
}

func (s shift) check(_ any, err error) {
	if s.t.Helper(); err != nil {
		s.t.Fatal(err)
	}
}

// await waits until a query has the given numbers of matches at the sites, and returns an ID at each.
func (s shift) await(query string, want ...int) []string {
	s.t.Helper()
	ids := make([]string, len(want))
	for i, n := range want {
		natstest.Eventually(s.t, fmt.Sprintf("%d alerts match %s at site %d", n, query, i), func() bool {
			found, err := s.at[i].QueryAlerts(s.t.Context(), ask.QueryRequest{Query: query})
			if len(found.Items) > 0 {
				ids[i] = found.Items[0].ID
			}
			return err == nil && found.Total == n
		})
	}
	return ids
}

func TestOnlyClosureAtCoveringSiteCleansAllQueues(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s := startShift(t, meshtest.New(t, meshtest.Options{
		Settings: []string{"FEDERATION_COVERED_BY=frankfurt"}, Prepare: onlyAt(2, "FEDERATION_PEERS_MAY_CLOSE=false"),
	}))
	var worm []federation.NewAlert
	for i := range 300 {
		worm = append(worm, federation.NewAlert{Title: fmt.Sprint("Worm on ws-", i), Source: "edr", Severity: federation.High})
	}
	s.check(s.at[1].RaiseRecords(t.Context(), worm))
	s.check(s.at[2].RaiseRecords(t.Context(), worm[:1]))
	s.await(alertrule.NeedsWork, 301, 301, 301)
	s.check(s.at[2].UpdateMatching(t.Context(), ask.MatchingUpdate{Query: "title:ws-299", Status: federation.FalsePositive, Reason: "lab"}))
	s.await("is:false_positive_at_peer", 0, 1, 0)
	s.check(s.at[0].UpdateMatching(t.Context(), ask.MatchingUpdate{Query: `rule:"Worm on …"`, Status: federation.Resolved}))
	s.await("origin:london status:resolved", 300, 300, 0)
	s.await("is:resolved_at_peer", 0, 0, 1)
	s.await(alertrule.NeedsWork, 0, 1, 1)
}

func TestCaseAndOwnerEndPageUntilSeverityReopensAlert(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	s, ctx := startShift(t, newMesh(t, meshtest.Options{})), t.Context()
	record := federation.NewAlert{Title: "Beacon", Source: "edr", Severity: federation.High, ExternalID: "1"}
	s.check(s.at[1].RaiseRecord(ctx, record))
	ids := s.await(alertrule.Untaken, 1, 1, 1)
	s.check(s.at[2].OpenCase(ctx, ask.NewCase{Title: "Of a peer", Alerts: ids[2:], Sites: []federation.SiteID{"london"}}))
	natstest.Eventually(t, "the origin has the case", func() bool {
		all, err := s.at[1].Cases(ctx, ask.CaseQuery{})
		return err == nil && len(all.Items) == 1 && len(all.Items[0].Alerts) == 1
	})
	s.await(alertrule.Untaken, 1, 1, 0)
	s.check(s.at[1].OpenCase(ctx, ask.NewCase{Title: "Of the origin", Alerts: ids[1:2], Sites: []federation.SiteID{"frankfurt"}}))
	s.await(alertrule.Untaken, 0, 0, 0)

	take := ask.TimelineInput{Kind: federation.EntryOwner}
	s.check(s.at[0].AppendTimeline(ctx, ids[0], take))
	s.check(s.at[0].UpdateMatching(ctx, ask.MatchingUpdate{Query: "title:beacon", Status: federation.Resolved}))
	record.Severity = federation.Critical
	s.check(s.at[1].RaiseRecord(ctx, record))
	s.await(alertrule.Untaken, 1)
	s.check(s.at[0].AppendTimeline(ctx, ids[0], take))
	s.await(alertrule.Untaken, 0)
}
