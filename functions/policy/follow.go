package policy

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/auroramesh/auroramesh/functions/internal/extrabeat"
	"github.com/auroramesh/auroramesh/internal/alert/mute"
	"github.com/auroramesh/auroramesh/internal/sharing/policyfile"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/metric"
)

const (
	// followInterval is the time after which missing files of a policy are requested again.
	followInterval = 10 * time.Second
	// followTimeout limits the time for fetching files. The next call continues after the last stored chunk.
	followTimeout = time.Minute
)

// follow applies the newest policy, and ends the hold of a site that has waited for it.
func (p policy) follow(ctx context.Context) error {
	if err := p.applyNewest(ctx); err != nil || ctx.Err() != nil || p.gate.Closed {
		return err
	}
	isChanged, err := p.store.CheckPolicyHold(ctx, p.bus.Site().ID, p.now())
	if isChanged {
		p.announce(ctx)
	}
	return err
}

// applyNewest applies the newest policy of the publisher if the site has all its files. Until then, the policy in force
// stays, even if it is from a former publisher.
func (p policy) applyNewest(ctx context.Context) error {
	inForce, err := p.store.Policy(ctx)
	if err != nil {
		return err
	}
	if p.store.Publisher() == "" {
		if inForce.Number == 0 {
			return nil
		}
		if _, err := p.store.EndPolicy(ctx, p.now()); err != nil {
			return err
		}
		p.log.InfoContext(ctx, "policy ended, because the settings name no publisher", "publisher", inForce.Publisher)
		p.announce(ctx)
		return nil
	}
	newest, isComplete, err := p.store.NewestPolicy(ctx, p.bus.Site().ID)
	if err != nil || !isComplete || newest == nil || !inForce.IsReplacedBy(*newest) {
		return err
	}
	body, _ := newest.Policy()
	if isSigned, err := p.isSigned(ctx, *newest); err != nil {
		return err
	} else if !isSigned { // the publisher can publish it again; until then, the policy before applies
		problem := fmt.Sprintf("policy %d was rejected, because %s has not signed it in this form", body.Number, newest.Site)
		p.log.WarnContext(ctx, "policy rejected", "problem", problem)
		if err := p.store.DeletePolicy(ctx, inForce, newest.ID, problem); err != nil {
			return err
		}
		p.announce(ctx)
		return nil
	}
	rules, err := p.receive(ctx, body)
	if ctx.Err() != nil {
		return nil //nolint:nilerr // the next call continues
	}
	if err != nil {
		return p.postpone(ctx, inForce, fmt.Sprintf("policy %d is not applied: %v", body.Number, err))
	}
	if err := p.store.ApplyPolicy(ctx, *newest, rules, p.now()); err != nil {
		return err
	}
	p.log.InfoContext(ctx, "policy applied", "publisher", newest.Site, "number", body.Number)
	p.announce(ctx)
	return p.apply(ctx)
}

// postpone stores and logs why the newest policy is not applied yet. The one before stays in force.
func (p policy) postpone(ctx context.Context, inForce policydb.Policy, problem string) error {
	if problem == inForce.Problem {
		return nil
	}
	p.log.WarnContext(ctx, "the newest policy is not applied", "problem", problem)
	if err := p.store.SetPolicyProblem(ctx, inForce, problem); err != nil {
		return err
	}
	p.announce(ctx)
	return nil
}

// announce wakes the functions that use the policy. It is no error if that fails, because they also run on a schedule.
func (p policy) announce(ctx context.Context) {
	if err := extrabeat.Ask(p.bus, extrabeat.Now, extrabeat.ToAll); err != nil {
		p.log.WarnContext(ctx, "failed to wake a function", "function", ask.Heartbeat, "error", err)
	}
	for _, name := range []string{ask.PeerAdmit, ask.SiteLog, ask.Indicators, ask.Sharing} {
		if err := p.bus.Wake(name); err != nil {
			p.log.WarnContext(ctx, "failed to wake a function", "function", name, "error", err)
		}
	}
}

// isSigned reports whether the publisher has signed an entry. A site signs its own entries when it sends them.
func (p policy) isSigned(ctx context.Context, e federation.Entry) (bool, error) {
	if e.Site == p.bus.Site().ID {
		return true, nil
	}
	keys, err := p.store.KeysOf(ctx, []federation.SiteID{e.Site})
	return function.IsSignedBy(e, keys[e.Site]), err
}

// receive stores the files of a policy and returns its rules.
func (p policy) receive(ctx context.Context, body federation.PolicyBody) (federation.Policy, error) {
	for _, f := range body.Files {
		if _, err := p.store.FileSize(ctx, f.SHA256); err == nil {
			continue
		} else if !fault.Is(err, fault.NotFound) {
			return federation.Policy{}, err
		}
		file, err := filetransfer.Open(ctx, p.bus, f.SHA256)
		if err == nil {
			_, err = io.Copy(io.Discard, file) // the site stores what it fetches
		}
		if err != nil {
			return federation.Policy{}, fmt.Errorf("%s: %w", f.Path, err)
		}
	}
	rules, _, err := p.read(ctx, body.Files, policyfile.ReadRules, nil)
	mute.SetNetworkRules(rules.Mute, body.NetworkRules)
	return rules, err
}

// read loads policy.yaml from the stored files and parses it with parse. It returns the rules, and the files to which
// the rules refer. The error is Invalid if a file is missing or not valid. It calls checkList, unless it is nil, for
// each allow list.
func (p policy) read(ctx context.Context, files []federation.PolicyFile,
	parse func([]byte) (federation.Policy, error),
	checkList func(path string, data []byte) error) (federation.Policy, []federation.PolicyFile, error) {
	byPath := map[string]federation.PolicyFile{}
	for _, f := range files {
		byPath[f.Path] = f
	}
	data, err := filetransfer.ReadAll(ctx, p.bus, byPath[federation.PolicyRulesFile].SHA256, policyfile.MaxRulesSize)
	if err != nil {
		return federation.Policy{}, nil, fmt.Errorf("reading %s: %w", federation.PolicyRulesFile, err)
	}
	rules, err := parse(data)
	if err != nil {
		return federation.Policy{}, nil, err
	}
	var wrong fault.Fields
	var named []federation.PolicyFile
	for _, path := range rules.Paths() {
		f, ok := byPath[path]
		if !ok {
			wrong.Add("files", path, "a file that exists in the directory of the policy")
		}
		named = append(named, f)
	}
	if err := wrong.Err("the policy is incomplete"); err != nil {
		return federation.Policy{}, nil, err
	}
	var lists policyfile.AllowLists
	for _, path := range rules.AllowLists {
		if data, err = filetransfer.ReadAll(ctx, p.bus, byPath[path].SHA256, policyfile.MaxListSize); err != nil {
			return federation.Policy{}, nil, fmt.Errorf("reading %s: %w", path, err)
		}
		if err = lists.Add(path, data); err == nil && checkList != nil {
			err = checkList(path, data)
		}
		if err != nil {
			return federation.Policy{}, nil, err
		}
	}
	return rules, named, nil
}

// metrics returns a collector that reads the policy at each scrape.
func (p policy) metrics() prometheus.Collector {
	return metric.Read(func(ctx context.Context, put metric.Put) error {
		inForce, err := p.store.Policy(ctx)
		if err != nil {
			return err
		}
		pending := 0.0
		if inForce.Problem != "" {
			pending = 1
		}
		put("aurora_policy_number", float64(inForce.Number))
		put("aurora_policy_pending", pending)
		return nil
	},
		metric.Figure{Name: "aurora_policy_number", Help: "Number of the policy that the site applies, or 0."},
		metric.Figure{
			Name: "aurora_policy_pending",
			Help: "1 if the site cannot apply the newest policy because a file is missing or damaged, otherwise 0.",
		},
	)
}
