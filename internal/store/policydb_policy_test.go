package store_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/internal/store/logsync"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestPolicyOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		policyAppliesToNewRecordsAndGates,
		muteRulesOfPolicyReplaceThoseBefore,
		publishedPolicyGetsNextNumber,
		lateFailureLeavesNoProblemAfterNewerPolicy,
		policyIsNewestOnlyAfterWholeLogWasRead,
		replacedPoliciesAreDeleted,
		policyIsTriedOnStoredAlerts,
		resumedRebuildStillWaitsForPolicy,
		newPolicyEndsHoldOfPublisherThatHasLostTwo,
	)
}

func policyAppliesToNewRecordsAndGates(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	s.FollowPolicy(dbtest.Own.ID, false)
	gate := func() federation.Severity {
		return dbtest.Must(s.Gates(t.Context(), dbtest.Own.ID, federation.Outbound, dbtest.EveryGate))(t).Default.MinSeverity
	}
	dbtest.Equal(t, "gate without a policy", gate(), federation.Info)
	dbtest.Publish(t, s.Store, federation.Policy{
		Gate: federation.GateSetting{MinSeverity: federation.High},
		Severity: []federation.SeverityRule{
			{Title: "brute*", Set: federation.Medium}, {Title: "rise", Set: federation.Critical},
		},
	}, dbtest.T0)
	dbtest.ClearOutbox(t, s.Store)
	for title, want := range map[string]federation.Severity{
		"brute force": federation.Medium, "rise": federation.High, "other": federation.High,
	} {
		dbtest.Equal(t, "severity of "+title, s.Report(dbtest.Scan(title, "ws-1")).Severity, want)
	}
	shared := dbtest.Messages(t, s.Store)
	if len(shared) != 2+3 || strings.Contains(strings.Join(shared, " "), "brute force v") { // and three events
		t.Errorf("messages: %q", shared)
	}
	dbtest.Equal(t, "gate with the policy", gate(), federation.High)
	dbtest.Equal(t, "inbound gate",
		dbtest.Must(s.Gates(t.Context(), dbtest.Own.ID, federation.Inbound, dbtest.EveryGate))(t).Default.MinSeverity,
		federation.Info)

	other := f.Open(t) // a process whose settings name another publisher
	other.FollowPolicy("site-b", false)
	dbtest.Equal(t, "gate until the other publisher has a policy",
		dbtest.Must(other.Gates(t.Context(), dbtest.Own.ID, federation.Outbound, dbtest.EveryGate))(t).Default.MinSeverity,
		federation.High)
	widening := f.Open(t)
	widening.FollowPolicy(dbtest.Own.ID, true)
	low := federation.Gate{MinSeverity: federation.Critical}
	dbtest.Equal(t, "gate that the policy may widen",
		dbtest.Must(widening.Gates(t.Context(), dbtest.Own.ID, federation.Outbound, low))(t).Default.MinSeverity,
		federation.High)

	dbtest.Equal(t, "policy ended", dbtest.Must(s.EndPolicy(t.Context(), dbtest.After(time.Hour)))(t), true)
	dbtest.Equal(t, "gate after the policy", gate(), federation.Info)
	dbtest.Equal(t, "time of the change", dbtest.Must(s.Policy(t.Context()))(t).GateChangedAt, dbtest.After(time.Hour))
}

func muteRulesOfPolicyReplaceThoseBefore(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	s.FollowPolicy(dbtest.Own.ID, false)
	mute := func(assets ...string) (p federation.Policy) {
		for _, a := range assets {
			p.Mute = append(p.Mute, federation.NewMuteRule{Asset: a, Reason: "scan", Until: dbtest.After(100 * time.Hour)})
		}
		return p
	}
	s.Report(dbtest.Scan("a", "scan-1"))
	s.Report(dbtest.Scan("b", "scan-2"))
	own := s.Mute(federation.NewMuteRule{Asset: "own"})
	dbtest.Publish(t, s.Store, mute("scan-1", "scan-2"), s.Now)
	s.Apply()
	dbtest.Equal(t, "muted", s.Queue(federation.WorkMuted), []string{"b", "a"})
	dbtest.Publish(t, s.Store, mute("scan-2", "scan-3"), s.Now)
	s.Apply()
	dbtest.Equal(t, "muted by the next policy", s.Queue(federation.WorkMuted), []string{"b"})
	rules := map[string]int64{}
	for _, r := range dbtest.Must(s.MuteRules(t.Context()))(t) {
		rules[r.Asset] = r.Policy
	}
	dbtest.Equal(t, "rules", rules, map[string]int64{"own": 0, "scan-2": 2, "scan-3": 2})
	if _, err := s.DeleteMuteRule(t.Context(), own.ID, s.Now); err != nil {
		t.Error(err)
	}
	for _, r := range dbtest.Must(s.MuteRules(t.Context()))(t) {
		if _, err := s.DeleteMuteRule(t.Context(), r.ID, s.Now); !fault.Is(err, fault.Conflict) {
			t.Errorf("deleting a rule of the policy: got %v", err)
		}
	}
}

func publishedPolicyGetsNextNumber(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	dbtest.Equal(t, "first number", dbtest.Publish(t, s, federation.Policy{}, dbtest.T0).Number, int64(1))
	g := dbtest.GossipOf("site-b", dbtest.T0)
	g.Policy = &federation.PolicyState{Publisher: "site-a", Number: 13, SHA256: "ab", Stricter: true}
	dbtest.MustRecordGossip(t, s, g, dbtest.T0)
	dbtest.Equal(t, "state of site-b", dbtest.SiteNamed(t, s, "site-b").Policy, g.Policy)
	dbtest.Equal(t, "number after the one of site-b", dbtest.Publish(t, s, federation.Policy{}, dbtest.T0).Number,
		int64(14))
	got := dbtest.Must(s.Policy(t.Context()))(t)
	want := policydb.Policy{
		Publisher: dbtest.Own.ID, Number: 14, SHA256: federation.PolicyDigest(dbtest.PolicyFiles()),
		Files: dbtest.PolicyFiles(), PublishedAt: dbtest.T0, AppliedAt: dbtest.T0, GateChangedAt: dbtest.T0,
		Rules: federation.Policy{}.Canonical(),
	}
	if diff := cmp.Diff(want, got, cmpopts.IgnoreFields(policydb.Policy{}, "EntryID")); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	for i, p := range []federation.PolicyState{
		{Publisher: dbtest.Own.ID, Number: federation.MaxPolicyNumber}, {Publisher: "site-c", Number: 99},
	} {
		at := dbtest.After(time.Duration(i+1) * time.Second)
		g := dbtest.GossipOf("site-b", at)
		g.Policy = &p
		dbtest.MustRecordGossip(t, s, g, at)
		dbtest.Equal(t, "number after an impossible one, and after one of another publisher",
			dbtest.Publish(t, s, federation.Policy{}, at).Number, int64(15+i))
	}
	dbtest.MustRecordGossip(t, s, dbtest.GossipOf("site-b", dbtest.After(time.Minute)), dbtest.After(time.Minute))
	if p := dbtest.SiteNamed(t, s, "site-b").Policy; p != nil {
		t.Errorf("a site that knows no policies has %+v", p)
	}
}

func policyIsNewestOnlyAfterWholeLogWasRead(t *testing.T, f dbtest.Fixture) {
	publisher := f.Migrated(t)
	for range 3 {
		dbtest.Publish(t, publisher, federation.Policy{}, dbtest.T0)
	}
	page := dbtest.Must(publisher.EntriesFor(t.Context(), dbtest.Own.ID, "site-b", logsync.EntriesRequest{},
		dbtest.EveryGate, dbtest.T0, 1000, func(*federation.Entry) {}))(t)
	if len(page.Entries) == 0 || !page.More {
		t.Fatalf("got %d entries, more: %t", len(page.Entries), page.More)
	}
	s := dbtest.Fixture{DSN: "sqlite::memory:"}.Migrated(t)
	s.FollowPolicy(dbtest.Own.ID, false)
	dbtest.Must(s.RecordLogPositions(t.Context(), map[federation.SiteID]int64{dbtest.Own.ID: 3}))(t)
	accept := func(e federation.Entry, _ int64) error { return e.Validate() }
	dbtest.Must(s.StoreEntries(t.Context(), "site-b", dbtest.Own.ID, 0, page, dbtest.T0, accept))(t)
	if _, isComplete, err := s.NewestPolicy(t.Context(), "site-b"); err != nil || isComplete {
		t.Errorf("after the first page: complete %t, %v", isComplete, err)
	}
	rest := dbtest.Must(publisher.EntriesFor(t.Context(), dbtest.Own.ID, "site-b", logsync.EntriesRequest{After: page.Upto},
		dbtest.EveryGate, dbtest.T0, 100_000, func(*federation.Entry) {}))(t)
	dbtest.Must(s.StoreEntries(t.Context(), "site-b", dbtest.Own.ID, page.Upto, rest, dbtest.T0, accept))(t)
	newest, isComplete, err := s.NewestPolicy(t.Context(), "site-b")
	if err != nil || !isComplete || newest == nil {
		t.Fatalf("after the last page: complete %t, %v, %v", isComplete, newest, err)
	}
	if p, _ := newest.Policy(); p.Number != 3 {
		t.Errorf("the newest policy is %d", p.Number)
	}
}

func replacedPoliciesAreDeleted(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	for i := range 3 {
		dbtest.Publish(t, s, federation.Policy{}, dbtest.After(time.Duration(i)*time.Hour))
	}
	dbtest.Equal(t, "deleted", dbtest.Must(s.DeleteStrayEntries(t.Context(), dbtest.After(90*time.Minute), 10))(t), 1)
	dbtest.Equal(t, "deleted later", dbtest.Must(s.DeleteStrayEntries(t.Context(), dbtest.After(1000*time.Hour), 10))(t),
		1)
	dbtest.Equal(t, "left", len(dbtest.Must(s.EntriesAbout(t.Context(), federation.AboutPolicies(dbtest.Own.ID)))(t)), 1)
}

func policyIsTriedOnStoredAlerts(t *testing.T, f dbtest.Fixture) {
	s := dbtest.NewMuteSite(t, f)
	try := func(p federation.Policy) (federation.PolicyEffect, error) {
		return s.TryPolicy(t.Context(), dbtest.Own.ID, federation.Gate{MinSeverity: federation.High}, p, s.Now)
	}
	if _, err := try(federation.Policy{}); !fault.Is(err, fault.Conflict) {
		t.Errorf("without a publisher: got %v", err)
	}
	s.FollowPolicy(dbtest.Own.ID, false)
	s.Report(dbtest.Scan("a", "scan-1"))
	s.Report(dbtest.Scan("b", "ws-1"))
	low := dbtest.Scan("c", "ws-2")
	low.Severity = federation.Low
	s.Report(low)
	mute := []federation.NewMuteRule{{Asset: "scan-*", Reason: "scan", Until: s.Now.Add(100 * time.Hour)}}
	dbtest.Publish(t, s.Store, federation.Policy{Mute: mute}, s.Now)
	s.Apply()
	got, err := try(federation.Policy{Gate: federation.GateSetting{MinSeverity: federation.Low}}) // without the mute rule
	dbtest.Equal(t, "effect", got, federation.PolicyEffect{Alerts: 3, SharedToday: 1, WithPolicy: 2, NotAllowed: 1})
	if err != nil {
		t.Error(err)
	}
	dbtest.Equal(t, "number", dbtest.Must(s.HighestPolicy(t.Context(), dbtest.Own.ID))(t), int64(1))
}

func resumedRebuildStillWaitsForPolicy(t *testing.T, f dbtest.Fixture) {
	s, ctx := f.Migrated(t), t.Context()
	s.FollowPolicy("site-b", false)
	dbtest.Must(s.SetHold(ctx, federation.HoldRebuilt, true, dbtest.T0))(t)
	dbtest.Must(s.CheckPolicyHold(ctx, dbtest.Own.ID, dbtest.T0))(t)
	for _, want := range []federation.HoldReason{federation.HoldRebuilt, federation.HoldPolicy, ""} {
		gates := dbtest.Must(s.Gates(ctx, dbtest.Own.ID, federation.Outbound, dbtest.EveryGate))(t)
		dbtest.Equal(t, "hold", gates.Default.Hold, want)
		dbtest.Equal(t, "changed by the next check", dbtest.Must(s.CheckPolicyHold(ctx, dbtest.Own.ID, dbtest.T0))(t), false)
		dbtest.Equal(t, "resuming", s.ResumeSharing(ctx, dbtest.T0), nil)
	}
}

// No peer has got the lost policies, so none can return them.
func newPolicyEndsHoldOfPublisherThatHasLostTwo(t *testing.T, f dbtest.Fixture) {
	lost, s := storetest.Open(t), f.Migrated(t)
	s.FollowPolicy(dbtest.Own.ID, false)
	for range 2 {
		dbtest.Publish(t, lost, federation.Policy{}, dbtest.T0)
	}
	for _, r := range dbtest.Must(lost.Restrictions(t.Context()))(t) {
		dbtest.Must(s.ImportRestriction(t.Context(), dbtest.Own.ID, r, dbtest.T0))(t)
	}
	holds := func() bool {
		dbtest.Must(s.CheckPolicyHold(t.Context(), dbtest.Own.ID, dbtest.T0))(t)
		return federation.HoldPolicy.In(dbtest.Must(s.Holds(t.Context()))(t))
	}
	dbtest.Equal(t, "hold after the restore", holds(), true)
	dbtest.Equal(t, "number", dbtest.Publish(t, s, federation.Policy{}, dbtest.T0).Number, int64(3))
	dbtest.Equal(t, "hold after the new policy", holds(), false)
}

// Fetching the files of one policy can time out after another call has applied the next one.
func lateFailureLeavesNoProblemAfterNewerPolicy(t *testing.T, f dbtest.Fixture) {
	s, ctx := f.Migrated(t), t.Context()
	problemAfter := func(inForce policydb.Policy) string {
		if err := s.SetPolicyProblem(ctx, inForce, "a file is missing"); err != nil {
			t.Fatal(err)
		}
		return dbtest.Must(s.Policy(ctx))(t).Problem
	}
	dbtest.Publish(t, s, federation.Policy{}, dbtest.T0)
	first := dbtest.Must(s.Policy(ctx))(t)
	dbtest.Equal(t, "problem while the first policy applies", problemAfter(first), "a file is missing")
	dbtest.Publish(t, s, federation.Policy{}, dbtest.T0)
	dbtest.Equal(t, "problem after the next policy", problemAfter(first), "")
}
