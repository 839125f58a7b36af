// Package listsearch searches the sites for a list of values. Each value is an ordinary search, so labels, gates and
// audit logs apply to it, and peers need not know about lists.
package listsearch

import (
	"cmp"
	"context"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/auroramesh/auroramesh/internal/alert/valuelist"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// parallel is the number of values that are searched at the same time. A site runs four searches at once, so one
// remains for other people.
const parallel = 3

// Find searches for one value.
type Find func(context.Context, ask.SearchQuery) (ask.SearchResult, error)

// Result is the result for one value.
type Result struct {
	ask.SearchResult
	// Withheld is set if only this site was searched, because the value must not leave it without a confirmation.
	Withheld bool `json:"withheld,omitempty"`
	// Host is the result for the host of a URL, if sites have seen only the host. Many sensors record no URLs.
	Host *Result `json:"host,omitempty"`
}

// Seen returns the answers of the sites that have matching alerts, whether or not they share them.
func (r Result) Seen() []federation.Found {
	return slices.DeleteFunc(slices.Clone(r.Items), func(f federation.Found) bool { return !hasSeen(f) })
}

func hasSeen(f federation.Found) bool { return f.Alerts > 0 || f.NotShared != nil && *f.NotShared > 0 }

// Unknown returns the answers of the sites that report no alert, but may have one.
func (r Result) Unknown() (all []federation.Found) {
	for i, f := range r.Items {
		isLocal := i == 0 && r.Cases != nil
		countsAll := isLocal || (f.NotShared != nil && !f.ExcludesSensors)
		if !hasSeen(f) && (f.State != federation.SearchComplete || !countsAll) {
			all = append(all, f)
		}
	}
	return all
}

// IsAbsent reports whether every searched site has answered that it has no matching alert.
func (r Result) IsAbsent() bool { return !r.Withheld && len(r.Seen())+len(r.Unknown()) == 0 }

// rank is highest for the results that need the most attention.
func (r Result) rank() int {
	switch {
	case len(r.Seen()) > 0:
		return 2 + len(r.Seen())
	case r.Host != nil, r.Cases != nil && r.Cases.Total > 0:
		return 2
	case !r.IsAbsent():
		return 1
	}
	return 0
}

// Run searches for each value with the options of q, and returns the values that the most sites have seen first. After
// each value, it calls progress, never concurrently. A peer that does not answer is not asked again, so that the list
// waits for it only once.
func Run(ctx context.Context, list valuelist.List, q ask.SearchQuery, find Find,
	progress func(done int)) ([]Result, error) {
	if err := list.Validate(); err != nil {
		return nil, err
	}
	s := search{find: find, progress: progress, silent: map[string]federation.Found{}}
	results := make([]Result, len(list.Values))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for i, term := range list.Values {
		group.Go(func() (err error) {
			if err = ctx.Err(); err == nil {
				results[i], err = s.findWithHost(ctx, q, term.Value)
			}
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	slices.SortStableFunc(results, func(a, b Result) int { return cmp.Compare(b.rank(), a.rank()) })
	return results, nil
}

type search struct {
	find     Find
	progress func(done int)

	mu     sync.Mutex
	done   int
	silent map[string]federation.Found // by site, the first result without an answer
}

func (s *search) findWithHost(ctx context.Context, q ask.SearchQuery, value string) (Result, error) {
	r, err := s.findValue(ctx, q, value)
	if err != nil {
		return r, err
	}
	if name := r.hostToSearch(); name != "" && q.Match != federation.MatchExact {
		host, err := s.findValue(ctx, q, name)
		if err != nil {
			return r, err
		}
		if len(host.Seen()) > 0 {
			r.Host = &host
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.done++
	s.progress(s.done)
	return r, nil
}

// hostToSearch returns the host of a URL that no site has seen, or nothing. If a label or a gate has kept the URL from
// a peer, its host stays here too.
func (r Result) hostToSearch() string {
	isGated := slices.ContainsFunc(r.Items, func(f federation.Found) bool {
		return f.State == federation.SearchNotSearched
	})
	if r.Type != federation.URL || r.Withheld || isGated || len(r.Seen()) > 0 {
		return ""
	}
	address, err := url.Parse(r.Value)
	if err != nil {
		return ""
	}
	kind, host, err := federation.ReadValue("", address.Hostname())
	if err != nil || kind == federation.Asset {
		return ""
	}
	return host
}

func (s *search) findValue(ctx context.Context, q ask.SearchQuery, value string) (r Result, err error) {
	s.mu.Lock()
	q.Value, q.Skip = value, strings.Join(slices.Sorted(maps.Keys(s.silent)), ",")
	s.mu.Unlock()
	if r.SearchResult, err = s.find(ctx, q); fault.Is(err, fault.Conflict) {
		q.Site, r.Withheld = "", true
		r.SearchResult, err = s.find(ctx, q)
	}
	if err != nil {
		return r, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i, f := range r.Items {
		if first, ok := s.silent[string(f.Site)]; ok && !f.State.Searched() {
			r.Items[i].State, r.Items[i].Since = first.State, first.Since
		} else if f.State == federation.SearchTimeout || f.State == federation.SearchUnreachable {
			s.silent[string(f.Site)] = f
		}
	}
	return r, nil
}
