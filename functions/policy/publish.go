package policy

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
	"uuid"

	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/alert/sensorname"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/internal/sharing/policyeffect"
	"github.com/auroramesh/auroramesh/internal/sharing/policyfile"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/subject"
)

const (
	// parallel is the number of peers that try a policy at the same time.
	parallel = 16
	// tryTimeout limits the time for which a peer tries a policy.
	tryTimeout = 5 * time.Second
)

// checkPublisher returns a Conflict error unless this site publishes policies.
func (p policy) checkPublisher() error {
	switch own, publisher := p.bus.Site().ID, p.store.Publisher(); publisher {
	case own:
		return nil
	case "":
		return fault.New(fault.Conflict,
			"%s applies no policy: set FEDERATION_POLICY_PUBLISHER=%s at each site that is to apply the policies of this one",
			own, own)
	default:
		return fault.New(fault.Conflict, "%s publishes the policy of %s: publish it there", publisher, own)
	}
}

// newPolicy is a policy that may be published.
type newPolicy struct {
	rules    federation.Policy
	files    []federation.PolicyFile // those that belong to it
	warnings []string
}

// readNew reads and checks a new policy. It returns a Conflict error unless this site publishes policies.
func (p policy) readNew(ctx context.Context, files ask.PolicyFiles) (n newPolicy, err error) {
	if err := p.checkPublisher(); err != nil {
		return n, err
	}
	inForce, err := p.store.Policy(ctx)
	if err != nil {
		return n, err
	}
	var unreadable, remedy string // what version 0.6.0 cannot read, and what to do instead of upgrading
	parse := func(data []byte) (federation.Policy, error) {
		rules, err := policyfile.ReadNewRules(data, p.now())
		mute.NewInPolicy(rules.Mute, inForce.Rules.Mute)
		if i := slices.IndexFunc(rules.Mute, func(r federation.NewMuteRule) bool { return r.MaxSeverity != "" }); i >= 0 {
			unreadable = fmt.Sprintf("mute[%d] has max_severity", i)
			remedy = "add the rule at each upgraded site with auroramesh mutes add"
		} else if err == nil && policyfile.SpelledEnd(data) != "" {
			unreadable = fmt.Sprintf("until has the notation %q", policyfile.SpelledEnd(data))
			remedy = "write a day as 2027-01-31"
		}
		return rules, err
	}
	checkList := func(path string, data []byte) error {
		if textfile.IsUTF16(data) {
			unreadable, remedy = path+" is in UTF-16", "save it as UTF-8"
		}
		before, err := p.storedFile(ctx, inForce.Files, path)
		if err != nil {
			return err
		}
		warnings, err := policyfile.CheckNewAllowList(path, data, before)
		n.warnings = append(n.warnings, warnings...)
		return err
	}
	if n.rules, n.files, err = p.read(ctx, files.Files, parse, checkList); err != nil || unreadable == "" {
		return n, err
	}
	older, err := p.olderFollowers(ctx)
	if err != nil || len(older) == 0 {
		return n, err
	}
	return n, fault.New(fault.Conflict, "%s, which version 0.6.0 does not know: first upgrade %s, or %s", unreadable,
		strings.Join(older, ", "), remedy)
}

// storedFile returns the content of an allow list among the files of a policy, or nil if it has none with this path.
func (p policy) storedFile(ctx context.Context, files []federation.PolicyFile, path string) ([]byte, error) {
	for _, f := range files {
		if f.Path == path && f.Size <= policyfile.MaxListSize {
			return filetransfer.ReadAll(ctx, p.bus, f.SHA256, policyfile.MaxListSize)
		}
	}
	return nil, nil
}

// olderFollowers returns the sites with version 0.6.0 that apply the policies of this one.
func (p policy) olderFollowers(ctx context.Context) (older []string, err error) {
	own := p.bus.Site().ID
	sites, err := p.store.Sites(ctx, own)
	for _, s := range sites {
		if follows := s.Policy != nil && s.Policy.Publisher == own; follows && !s.Policy.KnowsLimits && !s.Revoked {
			older = append(older, string(s.ID))
		}
	}
	return older, err
}

// try returns the effect of a policy at each site.
func (p policy) try(ctx context.Context, files ask.PolicyFiles) (ask.TriedPolicy, error) {
	own := p.bus.Site().ID
	n, err := p.readNew(ctx, files)
	if err != nil {
		return ask.TriedPolicy{}, err
	}
	rules, named := n.rules, n.files
	inForce, err := p.store.Policy(ctx)
	if err != nil {
		return ask.TriedPolicy{}, err
	}
	highest, err := p.store.HighestPolicy(ctx, own)
	if err != nil {
		return ask.TriedPolicy{}, err
	}
	sites, err := p.store.Sites(ctx, own)
	if err != nil {
		return ask.TriedPolicy{}, err
	}
	sensors, err := p.store.KnownSensors(ctx)
	if err != nil {
		return ask.TriedPolicy{}, err
	}
	tried := ask.TriedPolicy{
		Number: highest + 1, Rules: rules, Replaces: inForce.Number, Files: named,
		Changes: append(policyeffect.Changes(inForce.Rules, rules, p.now()),
			policyeffect.ChangedFiles(rules, inForce.Files, named)...),
		Sites:    make([]ask.TriedSite, len(sites)),
		Warnings: append(n.warnings, sensorname.Check{Known: sensors}.Policy(rules)...),
	}
	gates, err := p.store.Gates(ctx, p.bus.Site().ID, federation.Outbound, p.gate)
	if err != nil {
		return tried, err
	}
	group, groupCtx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for i, site := range sites {
		group.Go(func() (err error) {
			tried.Sites[i], err = p.tryAt(groupCtx, site, gates.For(site.ID), rules)
			return err
		})
	}
	return tried, group.Wait()
}

// tryAt returns what the policy would do at one site, which has the given outbound gate.
func (p policy) tryAt(ctx context.Context, site federation.Site, gate federation.Gate,
	rules federation.Policy) (ask.TriedSite, error) {
	tried := ask.TriedSite{Site: site.ID, Name: site.Name, State: federation.SearchComplete}
	if site.Local {
		effect, err := p.store.TryPolicy(ctx, site.ID, p.gate, rules, p.now())
		tried.PolicyEffect = effect
		return tried, err
	}
	if gate.IsForOlderPeer() {
		tried.State = federation.SearchUnsupported
		return tried, nil
	}
	peerCtx, cancel := context.WithTimeout(ctx, tryTimeout)
	effect, err := function.Ask(peerCtx, p.bus, site.ID, ask.PeerTryPolicy(p.bus.Site().ID), ask.PolicyRules{Rules: rules})
	cancel()
	switch {
	case err == nil:
		tried.PolicyEffect = effect
	case fault.Is(err, fault.Forbidden):
		tried.State = ask.OtherPublisher
		if site.Policy != nil {
			tried.Publisher = site.Policy.Publisher
		}
	default:
		p.log.DebugContext(ctx, "peer did not try a policy", "peer", site.ID, "error", err)
		if tried.State, err = function.NoAnswer(ctx, p.bus, site.ID, err); err != nil {
			return tried, err
		}
		if tried.State == federation.SearchUnreachable {
			tried.UnreachableSince = site.LastHeartbeatAt
		}
	}
	return tried, nil
}

// answerTry tries a policy of the publisher on the last alerts that the publisher may learn of. It first records
// the trial in the audit log.
func (p policy) answerTry(ctx context.Context, q ask.PolicyRules) (federation.PolicyEffect, error) {
	own, peer := p.bus.Site().ID, subject.ReconcilePeer(function.SubjectOf(ctx))
	if peer != p.store.Publisher() {
		return federation.PolicyEffect{}, fault.New(fault.Forbidden, "%s applies no policy of %s", own, peer)
	}
	gates, err := p.store.Gates(ctx, own, federation.Outbound, p.gate)
	if err != nil {
		return federation.PolicyEffect{}, err
	}
	if gates.For(peer).Hold != "" {
		return federation.PolicyEffect{}, fault.New(fault.Unavailable, "%s holds its alerts", own)
	}
	id := uuid.NewV7()
	if _, err := p.store.AppendAudit(ctx, []access.Entry{{
		ID: id.String(), At: p.now(), Kind: access.KindPeer, Who: string(peer), Name: "somebody at " + string(peer),
		From: string(peer), Action: "policy try", Target: q.Rules.Name, Result: http.StatusOK,
		RequestID: function.RequestID(ctx), Activity: activity.TryPolicy.Of(q.Rules.Name),
	}}); err != nil {
		return federation.PolicyEffect{}, err
	}
	return p.store.TryPolicyFor(ctx, own, peer, p.gate, p.reportNotShared, q.Rules, p.now())
}

// publish publishes a policy, and applies it to this site.
func (p policy) publish(ctx context.Context, files ask.PolicyFiles) (ask.PolicyOverview, error) {
	n, err := p.readNew(ctx, files)
	if err != nil {
		return ask.PolicyOverview{}, err
	}
	rules, named := n.rules, n.files
	access.ChangeRecordOf(ctx).SetObjectIDs(activity.Policy, rules.Name)
	body := federation.PolicyBody{Name: rules.Name, Files: named, NetworkRules: mute.NetworkRules(rules.Mute)}
	if _, err := p.store.PublishPolicyBody(ctx, p.bus.Site().ID, body, p.now()); err != nil {
		return ask.PolicyOverview{}, err
	}
	if err := p.follow(ctx); err != nil { // the schedule applies it
		p.log.WarnContext(ctx, "applying a new policy failed, trying again later", "error", err)
	}
	p.announce(ctx)
	return p.status(ctx, ask.None{})
}

// status returns the policy in force and which policy each site applies.
func (p policy) status(ctx context.Context, _ ask.None) (ask.PolicyOverview, error) {
	own := p.bus.Site().ID
	all := ask.PolicyOverview{SiteID: own, Publisher: p.store.Publisher(), Sites: []federation.SitePolicy{}}
	inForce, err := p.store.Policy(ctx)
	if err != nil {
		return all, err
	}
	gates, err := p.store.Gates(ctx, own, federation.Outbound, p.gate)
	if err != nil {
		return all, err
	}
	state := inForce.State(all.Publisher, gates)
	if inForce.Number > 0 && all.Publisher != "" {
		all.Policy = &ask.PolicyInForce{
			Number: inForce.Number, SHA256: inForce.SHA256, Person: inForce.Person, Verified: inForce.Verified,
			PublishedAt: inForce.PublishedAt, AppliedAt: inForce.AppliedAt, Rules: inForce.Rules, Files: inForce.Files,
		}
		if all.Policy.Replaces, all.Policy.Changes, err = p.changes(ctx, inForce); err != nil {
			return all, err
		}
	}
	if all.Publisher == own { // the other sites cannot correct a name
		sensors, err := p.store.KnownSensors(ctx)
		if err != nil {
			return all, err
		}
		all.Warnings = sensorname.Check{Known: sensors, HideOthers: true}.Policy(inForce.Rules)
	}
	if all.Publisher != "" {
		all.Problem = inForce.Problem
		if all.Problem == "" && inForce.Number > 0 && inForce.Publisher != all.Publisher {
			all.Problem = fmt.Sprintf("%s has published no policy yet, so policy %d of %s still applies", all.Publisher,
				inForce.Number, inForce.Publisher)
		}
	}
	sites, err := p.store.Sites(ctx, own)
	for _, site := range sites {
		s := federation.SitePolicy{Site: site.ID, Name: site.Name}
		switch {
		case site.Local:
			s.PolicyState = state
		case site.Policy == nil:
			s.Unsupported = true
		default:
			s.PolicyState = *site.Policy
		}
		if site.Status == federation.Offline && !site.Local {
			s.UnreachableSince = site.LastHeartbeatAt
		}
		all.Sites = append(all.Sites, s)
	}
	return all, err
}

// changes returns the number of the policy before the one in force, and the differences between both. If this site does
// not have the earlier one, it returns 0 and all rules.
func (p policy) changes(ctx context.Context, inForce policydb.Policy) (int64, []federation.PolicyChange, error) {
	entries, err := p.store.EntriesAbout(ctx, federation.AboutPolicies(inForce.Publisher))
	if err != nil {
		return 0, nil, err
	}
	none := policyeffect.Changes(federation.Policy{}, inForce.Rules, p.now())
	before := federation.NewestPolicy(slices.DeleteFunc(entries, func(e federation.Entry) bool {
		return e.ID == inForce.EntryID || inForce.IsReplacedBy(e)
	}))
	if before == nil {
		return 0, none, nil
	}
	if isSigned, err := p.isSigned(ctx, *before); err != nil || !isSigned {
		return 0, none, err
	}
	body, _ := before.Policy()
	i := slices.IndexFunc(body.Files, func(f federation.PolicyFile) bool { return f.Path == federation.PolicyRulesFile })
	if _, err := p.store.FileSize(ctx, body.Files[i].SHA256); fault.Is(err, fault.NotFound) {
		return 0, none, nil
	} else if err != nil {
		return 0, nil, err
	}
	data, err := filetransfer.ReadAll(ctx, p.bus, body.Files[i].SHA256, policyfile.MaxRulesSize)
	if err != nil {
		return 0, nil, err
	}
	rules, err := policyfile.ReadRules(data)
	if err != nil { // an earlier version accepted it
		return 0, none, nil //nolint:nilerr // see above
	}
	return body.Number, append(policyeffect.Changes(rules, inForce.Rules, p.now()),
		policyeffect.ChangedFiles(inForce.Rules, body.Files, inForce.Files)...), nil
}

// file returns a file of the policy in force.
func (p policy) file(ctx context.Context, q ask.PolicyPath) (federation.PolicyFile, error) {
	inForce, err := p.store.Policy(ctx)
	if err != nil {
		return federation.PolicyFile{}, err
	}
	if inForce.Number == 0 || p.store.Publisher() == "" {
		return federation.PolicyFile{}, fault.New(fault.NotFound, "no policy is in force at %s", p.bus.Site().ID)
	}
	for _, f := range inForce.Files {
		if f.Path == q.Path {
			return f, nil
		}
	}
	return federation.PolicyFile{}, fault.New(fault.NotFound, "policy %d has no file %q", inForce.Number, q.Path)
}
