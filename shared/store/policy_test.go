package store

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func init() {
	suite = append(suite, policyAppliesToNewRecordsAndGates, muteRulesOfPolicyReplaceThoseBefore, publishedPolicyGetsNextNumber,
		policyIsNewestOnlyAfterWholeLogWasRead, replacedPoliciesAreDeleted, policyIsTriedOnStoredAlerts)
	one := func(f func(context.Context, *Store) error) []func(context.Context, *Store) error {
		return []func(context.Context, *Store) error{f}
	}
	moreCalls["ApplyPolicy"] = one(func(ctx context.Context, s *Store) error {
		s.FollowPolicy(own.ID, false) // the following calls use the policy
		data, sum := fileContent(1, 7)
		if _, err := s.StoreFilePart(ctx, FilePart{File: sum, Data: data}, t0); err != nil {
			return err
		}
		if err := s.FinishFile(ctx, sum, sum, int64(len(data)), t0); err != nil {
			return err
		}
		e, err := s.PublishPolicy(ctx, own.ID, "baseline", policyFiles(), t0)
		if err != nil {
			return err
		}
		return s.ApplyPolicy(ctx, e, federation.Policy{Mute: []federation.NewMuteRule{{Asset: "none", Until: t0}}}, t0)
	})
	moreCalls["PublishPolicy"] = one(func(ctx context.Context, s *Store) error {
		_, err := s.PublishPolicy(ctx, own.ID, "baseline", policyFiles(), t0)
		return err
	})
	moreCalls["NewestPolicy"] = one(func(ctx context.Context, s *Store) error { _, _, err := s.NewestPolicy(ctx, own.ID); return err })
	moreCalls["HighestPolicy"] = one(func(ctx context.Context, s *Store) error { _, err := s.HighestPolicy(ctx, own.ID); return err })
	moreCalls["TryPolicy"] = one(func(ctx context.Context, s *Store) error {
		limits := s.db.searchLimits
		defer func() { s.db.searchLimits = limits }()
		s.db.searchLimits.tried = big / 20 // a small part of the table, as in a large one
		_, err := s.TryPolicy(ctx, own.ID, everyGate, federation.Policy{}, t0)
		return err
	})
	small = append(small, "DeletePolicy", "EndPolicy", "FollowPolicy", "Policy", "Publisher", "SetPolicyProblem")
}

// policyFiles returns the files of a policy.
func policyFiles() []federation.PolicyFile {
	_, sum := fileContent(1, 7)
	return []federation.PolicyFile{{Path: federation.PolicyRulesFile, SHA256: sum, Size: 7}}
}

// publish publishes and applies a policy of this site.
func publish(t *testing.T, s *Store, p federation.Policy, at time.Time) federation.PolicyBody {
	t.Helper()
	data, sum := fileContent(1, 7)
	if err := upload(t, s, newID(t), data, sum, at); err != nil {
		t.Fatal(err)
	}
	e := must(s.PublishPolicy(t.Context(), own.ID, "baseline", policyFiles(), at))(t)
	if err := s.ApplyPolicy(t.Context(), e, p.Canonical(), at); err != nil {
		t.Fatal(err)
	}
	body, _ := e.Policy()
	return body
}

func policyAppliesToNewRecordsAndGates(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	s.FollowPolicy(own.ID, false)
	gate := func() federation.Severity {
		return must(s.Gates(t.Context(), own.ID, federation.Outbound, everyGate))(t).Default.MinSeverity
	}
	equal(t, "gate without a policy", gate(), federation.Info)
	publish(t, s.Store, federation.Policy{
		Gate: federation.GateSetting{MinSeverity: federation.High},
		Severity: []federation.SeverityRule{
			{Title: "brute*", Set: federation.Medium}, {Title: "rise", Set: federation.Critical},
		},
	}, t0)
	clearOutbox(t, s.Store)
	for title, want := range map[string]federation.Severity{"brute force": federation.Medium, "rise": federation.High, "other": federation.High} {
		equal(t, "severity of "+title, s.report(scan(title, "ws-1")).Severity, want)
	}
	shared := messages(t, s.Store)
	if len(shared) != 2+3 || strings.Contains(strings.Join(shared, " "), "brute force v") { // and three events
		t.Errorf("messages: %q", shared)
	}
	equal(t, "gate with the policy", gate(), federation.High)
	equal(t, "inbound gate", must(s.Gates(t.Context(), own.ID, federation.Inbound, everyGate))(t).Default.MinSeverity, federation.Info)

	other := f.open(t) // a process whose settings name another publisher
	other.FollowPolicy("site-b", false)
	equal(t, "gate with another publisher", must(other.Gates(t.Context(), own.ID, federation.Outbound, everyGate))(t).Default.MinSeverity, federation.Info)
	widening := f.open(t)
	widening.FollowPolicy(own.ID, true)
	low := federation.Gate{MinSeverity: federation.Critical}
	equal(t, "gate that the policy may widen", must(widening.Gates(t.Context(), own.ID, federation.Outbound, low))(t).Default.MinSeverity, federation.High)

	equal(t, "policy ended", must(s.EndPolicy(t.Context(), after(time.Hour)))(t), true)
	equal(t, "gate after the policy", gate(), federation.Info)
	equal(t, "time of the change", must(s.Policy(t.Context()))(t).GateChangedAt, after(time.Hour))
}

func muteRulesOfPolicyReplaceThoseBefore(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	s.FollowPolicy(own.ID, false)
	mute := func(assets ...string) (p federation.Policy) {
		for _, a := range assets {
			p.Mute = append(p.Mute, federation.NewMuteRule{Asset: a, Reason: "scan", Until: after(100 * time.Hour)})
		}
		return p
	}
	s.report(scan("a", "scan-1"))
	s.report(scan("b", "scan-2"))
	own := s.mute(federation.NewMuteRule{Asset: "own"})
	publish(t, s.Store, mute("scan-1", "scan-2"), s.now)
	s.apply()
	equal(t, "muted", s.queue(federation.WorkMuted), []string{"b", "a"})
	publish(t, s.Store, mute("scan-2", "scan-3"), s.now)
	s.apply()
	equal(t, "muted by the next policy", s.queue(federation.WorkMuted), []string{"b"})
	rules := map[string]int64{}
	for _, r := range must(s.MuteRules(t.Context()))(t) {
		rules[r.Asset] = r.Policy
	}
	equal(t, "rules", rules, map[string]int64{"own": 0, "scan-2": 2, "scan-3": 2})
	if _, err := s.DeleteMuteRule(t.Context(), own.ID, s.now); err != nil {
		t.Error(err)
	}
	for _, r := range must(s.MuteRules(t.Context()))(t) {
		if _, err := s.DeleteMuteRule(t.Context(), r.ID, s.now); !fault.Is(err, fault.Conflict) {
			t.Errorf("deleting a rule of the policy: got %v", err)
		}
	}
}

func publishedPolicyGetsNextNumber(t *testing.T, f fixture) {
	s := f.migrated(t)
	equal(t, "first number", publish(t, s, federation.Policy{}, t0).Number, int64(1))
	g := gossipOf("site-b", t0)
	g.Policy = &federation.PolicyState{Publisher: "site-a", Number: 13, SHA256: "ab", Stricter: true}
	record(t, s, g, t0)
	equal(t, "state of site-b", siteNamed(t, s, "site-b").Policy, g.Policy)
	equal(t, "number after the one of site-b", publish(t, s, federation.Policy{}, t0).Number, int64(14))
	got := must(s.Policy(t.Context()))(t)
	want := Policy{
		Publisher: own.ID, Number: 14, SHA256: federation.PolicyDigest(policyFiles()), Files: policyFiles(), PublishedAt: t0, AppliedAt: t0,
		GateChangedAt: t0, Rules: federation.Policy{}.Canonical(),
	}
	if diff := cmp.Diff(want, got, cmpopts.IgnoreFields(Policy{}, "EntryID")); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	for i, p := range []federation.PolicyState{{Publisher: own.ID, Number: federation.MaxPolicyNumber}, {Publisher: "site-c", Number: 99}} {
		at := after(time.Duration(i+1) * time.Second)
		g := gossipOf("site-b", at)
		g.Policy = &p
		record(t, s, g, at)
		equal(t, "number after an impossible one, and after one of another publisher", publish(t, s, federation.Policy{}, at).Number, int64(15+i))
	}
	record(t, s, gossipOf("site-b", after(time.Minute)), after(time.Minute))
	if p := siteNamed(t, s, "site-b").Policy; p != nil {
		t.Errorf("a site that knows no policies has %+v", p)
	}
}

func policyIsNewestOnlyAfterWholeLogWasRead(t *testing.T, f fixture) {
	publisher := f.migrated(t)
	for range 3 {
		publish(t, publisher, federation.Policy{}, t0)
	}
	page := must(publisher.EntriesFor(t.Context(), own.ID, "site-b", EntriesRequest{}, everyGate, t0, 1000, func(*federation.Entry) {}))(t)
	if len(page.Entries) == 0 || !page.More {
		t.Fatalf("got %d entries, more: %t", len(page.Entries), page.More)
	}
	s := fixture{"sqlite::memory:"}.migrated(t)
	s.FollowPolicy(own.ID, false)
	must(s.RecordLogPositions(t.Context(), map[federation.SiteID]int64{own.ID: 3}))(t)
	accept := func(e federation.Entry, _ int64) error { return e.Validate() }
	must(s.StoreEntries(t.Context(), "site-b", own.ID, 0, page, t0, accept))(t)
	if _, isComplete, err := s.NewestPolicy(t.Context(), "site-b"); err != nil || isComplete {
		t.Errorf("after the first page: complete %t, %v", isComplete, err)
	}
	rest := must(publisher.EntriesFor(t.Context(), own.ID, "site-b", EntriesRequest{After: page.Upto}, everyGate, t0, 100_000, func(*federation.Entry) {}))(t)
	must(s.StoreEntries(t.Context(), "site-b", own.ID, page.Upto, rest, t0, accept))(t)
	newest, isComplete, err := s.NewestPolicy(t.Context(), "site-b")
	if err != nil || !isComplete || newest == nil {
		t.Fatalf("after the last page: complete %t, %v, %v", isComplete, newest, err)
	}
	if p, _ := newest.Policy(); p.Number != 3 {
		t.Errorf("the newest policy is %d", p.Number)
	}
}

func replacedPoliciesAreDeleted(t *testing.T, f fixture) {
	s := f.migrated(t)
	for i := range 3 {
		publish(t, s, federation.Policy{}, after(time.Duration(i)*time.Hour))
	}
	equal(t, "deleted", must(s.DeleteStrayEntries(t.Context(), after(90*time.Minute), 10))(t), 1)
	equal(t, "deleted later", must(s.DeleteStrayEntries(t.Context(), after(1000*time.Hour), 10))(t), 1)
	equal(t, "left", len(must(s.EntriesAbout(t.Context(), federation.AboutPolicies(own.ID)))(t)), 1)
}

func policyIsTriedOnStoredAlerts(t *testing.T, f fixture) {
	s := newMuteSite(t, f)
	try := func(p federation.Policy) (federation.PolicyEffect, error) {
		return s.TryPolicy(t.Context(), own.ID, federation.Gate{MinSeverity: federation.High}, p, s.now)
	}
	if _, err := try(federation.Policy{}); !fault.Is(err, fault.Conflict) {
		t.Errorf("without a publisher: got %v", err)
	}
	s.FollowPolicy(own.ID, false)
	s.report(scan("a", "scan-1"))
	s.report(scan("b", "ws-1"))
	low := scan("c", "ws-2")
	low.Severity = federation.Low
	s.report(low)
	mute := []federation.NewMuteRule{{Asset: "scan-*", Reason: "scan", Until: s.now.Add(100 * time.Hour)}}
	publish(t, s.Store, federation.Policy{Mute: mute}, s.now)
	s.apply()
	got, err := try(federation.Policy{Gate: federation.GateSetting{MinSeverity: federation.Low}}) // without the mute rule
	equal(t, "effect", got, federation.PolicyEffect{Alerts: 3, SharedToday: 1, WithPolicy: 2, NotAllowed: 1})
	if err != nil {
		t.Error(err)
	}
	equal(t, "number", must(s.HighestPolicy(t.Context(), own.ID))(t), int64(1))
}
