package indicators

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/internal/indicator/stix"
	"github.com/auroramesh/auroramesh/internal/sharing/policyfile"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
)

const (
	// outletPage is the number of indicators that an outlet reads or changes in one transaction.
	outletPage = 1000
	// revokeInterval is the time between two checks for new allow lists.
	revokeInterval = 10 * time.Second
	// revokeTimeout is the time limit for comparing all indicators with new allow lists.
	revokeTimeout = 5 * time.Minute
)

// outlet gives indicators to other products, which may block them. It keeps back those with a risk.
type outlet struct {
	store tables
	bus   *function.Bus
	now   func() time.Time
	base  blocklist.Check // without the allow lists
	// started is the start time of this replica. Older indicators may have been checked with other settings.
	started time.Time
	// announced is the time of the policy, in microseconds, whose revocations this replica has last announced.
	announced atomic.Int64

	mu     sync.Mutex
	sums   []string // SHA-256 of the files from which cached was read
	cached *blocklist.Allowed
}

// policyCheck is the check with the allow lists of a policy.
type policyCheck struct {
	blocklist.Check
	since time.Time // when the site applied the policy
}

// check returns the check for the policy in force.
func (o *outlet) check(ctx context.Context) (policyCheck, error) {
	p, err := o.store.Policy(ctx)
	if err != nil {
		return policyCheck{}, err
	}
	var files []federation.PolicyFile
	var sums []string
	for _, f := range p.Files {
		if slices.Contains(p.Rules.AllowLists, f.Path) {
			files, sums = append(files, f), append(sums, f.SHA256)
		}
	}
	if len(files) != len(p.Rules.AllowLists) {
		return policyCheck{}, fault.New(fault.Unavailable, "the policy lacks the file of an allow list")
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.cached != nil && slices.Equal(o.sums, sums) {
		return policyCheck{o.base.WithAllowed(o.cached), p.AppliedAt}, nil
	}
	var lists policyfile.AllowLists
	for _, f := range files {
		data, err := filetransfer.ReadAll(ctx, o.bus, f.SHA256, policyfile.MaxListSize)
		if err == nil {
			err = lists.Add(f.Path, data)
		}
		if err != nil { // not the code of err, because a client could treat NotFound as an empty list
			return policyCheck{}, fault.New(fault.Unavailable, "reading the allow list %s failed: %v", f.Path, err)
		}
	}
	o.cached, o.sums = blocklist.AllowedBy(&lists), sums
	return policyCheck{o.base.WithAllowed(o.cached), p.AppliedAt}, nil
}

func (o *outlet) values(ctx context.Context, q blocklist.Query) (blocklist.Page, error) {
	check, err := o.check(ctx)
	if err != nil {
		return blocklist.Page{}, err
	}
	found, next, err := o.active(ctx, []string{string(q.Type)}, federation.OutsideAudience(false), q.After)
	page := blocklist.Page{Next: next}
	for _, i := range found {
		page.Values = check.AppendBlockable(page.Values, i)
	}
	return page, err
}

// active returns a page of the active indicators that arrived after a time. next is zero on the last page.
func (o *outlet) active(ctx context.Context, types []string, audience federation.Audience,
	after time.Time) (found []federation.Indicator, next time.Time, err error) {
	if after.IsZero() {
		after = time.UnixMicro(0)
	}
	page, err := o.store.Indicators(ctx, federation.IndicatorQuery{
		Page: ask.Page{Limit: outletPage}, Types: types, Labels: audience.Labels(), After: &after,
	}, o.now())
	if page.More {
		next = page.Items[len(page.Items)-1].Added
	}
	return page.Items, next, err
}

// collection returns a page of indicators for TAXII. An indicator that the outlet keeps back is withdrawn in it, so
// that a client that already has the indicator deletes it.
func (o *outlet) collection(ctx context.Context, q federation.IndicatorQuery) (ask.List[federation.Indicator], error) {
	check, err := o.check(ctx)
	if err != nil {
		return ask.List[federation.Indicator]{}, err
	}
	page, err := o.store.Indicators(ctx, q, o.now())
	for n := range page.Items {
		if i := &page.Items[n]; i.WatchOnly {
			i.Withdrawn = true
		} else if risk := check.Risk(*i); !i.Withdrawn && risk != "" {
			// A client may have a version from before the risk, and accepts only a newer one, in milliseconds.
			if i.Withdrawn = true; risk != federation.RiskAllowed || i.Updated.Before(check.since) {
				i.Updated = i.Updated.Add(time.Millisecond)
			}
		}
	}
	return page, err
}

// revoke moves the indicators with a risk to the end of the TAXII collection, where the clients that read only the
// changes find them. It skips those that are newer than their risk: no client has them as valid.
func (o *outlet) revoke(ctx context.Context) error {
	check, err := o.check(ctx)
	if err != nil || check.since.UnixMicro() == o.announced.Load() {
		return err
	}
	var risky []federation.Indicator
	for after := time.UnixMicro(0); !after.IsZero(); {
		var found []federation.Indicator
		if found, after, err = o.active(ctx, stix.Types(), federation.OutsideAudience(true), after); err != nil {
			return err
		}
		for _, i := range found {
			risk, since := check.Risk(i), o.started
			if risk == federation.RiskAllowed {
				since = check.since
			}
			if risk != "" && !i.WatchOnly && i.Added.Before(since) {
				risky = append(risky, i)
			}
		}
	}
	for some := range slices.Chunk(risky, outletPage) {
		if err := o.store.RenewArrivals(ctx, some, o.now()); err != nil {
			return err
		}
	}
	o.announced.Store(check.since.UnixMicro())
	return nil
}

// triggers returns the triggers of the outlet.
func (o *outlet) triggers() []function.Trigger {
	return []function.Trigger{
		function.Reply(blocklist.Values, o.values),
		function.Reply(blocklist.Collection, o.collection),
		function.Every(revokeInterval, o.revoke,
			function.Named("revoke"), function.Timeout(revokeTimeout), function.CancelOnStop()),
	}
}
