package indicators

import (
	"context"
	"sync"

	"github.com/auroramesh/auroramesh/internal/sharing/policyfile"
	"github.com/auroramesh/auroramesh/internal/sitelog/filetransfer"
	"github.com/auroramesh/auroramesh/internal/store/policydb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// allowCache holds the allow lists of the policy in force, which this site does not search although they are
// indicators.
type allowCache struct {
	mu     sync.Mutex
	policy string // ID of the entry with the policy, or empty
	lists  *policyfile.AllowLists
	// applied are the lists with which this replica has last searched for all indicators.
	applied *policyfile.AllowLists
}

// allowLists returns the allow lists of the policy in force.
func (w watcher) allowLists(ctx context.Context) (*policyfile.AllowLists, error) {
	p, err := w.store.Policy(ctx)
	if err != nil {
		return nil, err
	}
	if p.Publisher != w.store.Publisher() {
		p = policydb.Policy{}
	}
	w.allowed.mu.Lock()
	defer w.allowed.mu.Unlock()
	if w.allowed.lists != nil && w.allowed.policy == p.EntryID {
		return w.allowed.lists, nil
	}
	sums := map[string]string{}
	for _, f := range p.Files {
		sums[f.Path] = f.SHA256
	}
	lists := &policyfile.AllowLists{}
	for _, path := range p.Rules.AllowLists {
		data, err := filetransfer.ReadAll(ctx, w.bus, sums[path], policyfile.MaxListSize)
		if err == nil {
			err = lists.Add(path, data)
		}
		if err != nil {
			return nil, err
		}
	}
	w.allowed.lists, w.allowed.policy = lists, p.EntryID
	return lists, nil
}

// applyAllowLists returns the allow lists. If they have changed, it makes all indicators due for a search.
func (w watcher) applyAllowLists(ctx context.Context) (*policyfile.AllowLists, error) {
	lists, err := w.allowLists(ctx)
	if err != nil {
		return nil, err
	}
	w.allowed.mu.Lock()
	defer w.allowed.mu.Unlock()
	if lists != w.allowed.applied {
		if err := w.searchAgain(ctx); err != nil {
			return nil, err
		}
		w.allowed.applied = lists
	}
	return lists, nil
}

// notSearched sets the allow list that contains the value of an indicator.
func notSearched(all []federation.Indicator, lists *policyfile.AllowLists) {
	for i := range all {
		all[i].AllowList, _ = lists.Find(all[i].Value)
	}
}
