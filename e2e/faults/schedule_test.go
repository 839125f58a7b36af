//go:build linux

package faults_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
)

// kind describes a fault for a schedule.
type kind struct {
	name        string
	part        string   // part of a site that no other fault may change at the same time
	sites       []string // possible sites
	least, most time.Duration
}

// planned is a fault in a schedule.
type planned struct {
	kind, part, site string
	at, lasts        time.Duration
	draw             uint64 // seed for the random choices of the fault
}

func (p planned) String() string {
	return fmt.Sprintf("%6.1f s to %6.1f s  %-18s %s", p.at.Seconds(), (p.at + p.lasts).Seconds(), p.kind, p.site)
}

// disturbs reports whether two faults affect the same part of a site at the same time or too soon after one another.
func (p planned) disturbs(q planned) bool {
	const rest = 3 * time.Second
	return p.site == q.site && p.part == q.part && p.at < q.at+q.lasts+rest && q.at < p.at+p.lasts+rest
}

// schedule returns count random faults within length. Each kind occurs at least once, and no two faults affect the same
// part at the same time. The result depends only on the arguments.
func schedule(seed uint64, kinds []kind, count int, length time.Duration) ([]planned, error) {
	r := rand.New(rand.NewPCG(seed, 2))
	var order []kind
	for len(order) < count || len(order) < len(kinds) {
		round := slices.Clone(kinds)
		r.Shuffle(len(round), func(i, j int) { round[i], round[j] = round[j], round[i] })
		order = append(order, round...)
	}
	order = order[:max(count, len(kinds))]
	// Place the long faults first, because they need the most room.
	slices.SortStableFunc(order, func(a, b kind) int { return cmp.Compare(b.most, a.most) })
	var all []planned
	for _, k := range order {
		p, ok := place(r, k, all, length)
		if !ok {
			return nil, fmt.Errorf("no room for %s with %d other faults in %v", k.name, len(all), length)
		}
		all = append(all, p)
	}
	slices.SortStableFunc(all, func(a, b planned) int { return cmp.Compare(a.at, b.at) })
	return all, nil
}

// place returns the fault k at a random time and site, so that it does not disturb the other faults. It returns false
// if it finds no such time.
func place(r *rand.Rand, k kind, beside []planned, length time.Duration) (planned, bool) {
	for range 500 {
		p := planned{kind: k.name, part: k.part, site: k.sites[r.IntN(len(k.sites))], draw: r.Uint64()}
		p.lasts = k.least + time.Duration(r.Int64N(int64(k.most-k.least)+1))
		if p.lasts >= length {
			return planned{}, false
		}
		p.at = time.Duration(r.Int64N(int64(length - p.lasts)))
		if !slices.ContainsFunc(beside, p.disturbs) {
			return p, true
		}
	}
	return planned{}, false
}

func TestScheduleIsReproducibleWithoutOverlappingFaults(t *testing.T) {
	kinds := kindsOf(catalogue, []*node{
		{id: "site-a", ballast: "file", database: &program{}},
		{id: "site-b", ballast: "file", line: &linkproxy.Proxy{}},
		{id: "site-c", ballast: "file", line: &linkproxy.Proxy{}},
	})
	if len(kinds) != len(catalogue) {
		t.Fatalf("%d of %d faults are possible", len(kinds), len(catalogue))
	}
	const length, count = 5 * time.Minute, 30
	var before []planned
	for seed := range uint64(300) {
		all, err := schedule(seed, kinds, count, length)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		again, err := schedule(seed, kinds, count, length)
		if err != nil || !slices.Equal(all, again) {
			t.Fatalf("seed %d has two schedules: %v and %v", seed, all, again)
		}
		if slices.Equal(all, before) {
			t.Errorf("seed %d results in the same schedule as the previous seed", seed)
		}
		before = all
		if len(all) != count {
			t.Errorf("seed %d has %d faults, want %d", seed, len(all), count)
		}
		for _, k := range kinds {
			if !slices.ContainsFunc(all, func(p planned) bool { return p.kind == k.name }) {
				t.Errorf("seed %d has no %s", seed, k.name)
			}
		}
		for i, p := range all {
			if p.at < 0 || p.at+p.lasts > length {
				t.Errorf("seed %d: %v is not within %v", seed, p, length)
			}
			if j := slices.IndexFunc(all[i+1:], p.disturbs); j >= 0 {
				t.Errorf("seed %d: %v and %v overlap", seed, p, all[i+1+j])
			}
		}
	}
}

func TestScheduleRejectsFaultsThatDoNotFit(t *testing.T) {
	k := kind{name: "cut", part: "line", sites: []string{"site-b"}, least: 10 * time.Second, most: 10 * time.Second}
	if all, err := schedule(1, []kind{k}, 5, 30*time.Second); err == nil {
		t.Errorf("schedule returned %v", all)
	}
	if all, err := schedule(1, []kind{k}, 1, 5*time.Second); err == nil {
		t.Errorf("schedule returned %v", all)
	}
}
