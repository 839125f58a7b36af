//go:build linux

package faults_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
)

// anySite stands for all sites, also those that join later.
const anySite = "*"

// expected contains the results that the decisions of a run must have.
type expected struct {
	mu    sync.Mutex
	count int
	// The lists for the check have lines in the form of its flags with the same names.
	excluded, withdrawn, delayed, invited []string
	// sources contains, by site, the sources whose alerts this site must withhold from at least one peer.
	sources map[string][]string
	// canaries contains the only site that may store each canary. It is empty for an erased one.
	canaries map[string]string
	// indicators says for each shared value whether it is withdrawn.
	indicators map[string]bool
	policy     string         // name of the last policy
	decisions  map[string]int // by kind
}

func newExpected() *expected {
	return &expected{
		sources: map[string][]string{}, canaries: map[string]string{}, indicators: map[string]bool{},
		decisions: map[string]int{},
	}
}

// with calls f under the lock.
func (e *expected) with(f func()) {
	e.mu.Lock()
	defer e.mu.Unlock()
	f()
}

// canaryForm matches the results of [expected.canary].
var canaryForm = regexp.MustCompile(`canary[0-9]+x`)

// canary returns a new text that can be found in any column.
func (e *expected) canary() (text string) {
	e.with(func() { e.count++; text = fmt.Sprintf("canary%dx", e.count) })
	return text
}

// exclude records that no alert that the site raises with this source may reach the peer.
func (e *expected) exclude(site, peer, source string) {
	e.with(func() {
		if !slices.Contains(e.sources[site], source) {
			e.sources[site], e.excluded = append(e.sources[site], source), append(e.excluded, peer+" "+source)
		}
	})
}

// lists returns the files for the check by the name of their flag.
func (e *expected) lists() map[string][]byte {
	e.mu.Lock()
	defer e.mu.Unlock()
	files := map[string][]byte{}
	for flag, lines := range map[string][]string{
		"excluded": e.excluded, "withdrawn": e.withdrawn, "delayed": e.delayed, "invited": e.invited,
	} {
		var b bytes.Buffer
		for _, l := range lines {
			fmt.Fprintln(&b, l)
		}
		files[flag] = b.Bytes()
	}
	return files
}

// verifyDecisions waits until all sites agree on the indicators and the policy, and store no forbidden canary. No
// decision may be in progress.
func (m *mesh) verifyDecisions() {
	m.t.Helper()
	ctx := m.t.Context()
	for end := time.Now().Add(settling); ; m.fatal(backoff.Sleep(ctx, 2*time.Second)) {
		err := errors.Join(m.compareIndicators(ctx), m.comparePolicies(ctx))
		for _, n := range m.sites {
			err = errors.Join(err, m.findCanaries(ctx, n))
		}
		if err == nil {
			m.t.Logf("decisions: %v; %d of them about alerts during a backup", m.expected.decisions, len(m.expected.delayed))
			return
		}
		if time.Now().After(end) {
			m.t.Errorf("decisions were not obeyed:\n%v", err)
			return
		}
	}
}

// compareIndicators returns an error unless all sites have the same shared indicators, in the expected states.
func (m *mesh) compareIndicators(ctx context.Context) error {
	const query = "SELECT value, CAST(withdrawn AS INTEGER) FROM indicators WHERE tlp <> 'red'"
	var wrong []error
	var first map[string]bool
	for i, n := range m.sites {
		has := map[string]bool{}
		if err := n.query(ctx, query, func(v []string) { has[v[0]] = v[1] == "1" }); err != nil {
			return fmt.Errorf("reading the indicators of %s: %w", n.id, err)
		}
		if i == 0 {
			first = has
		} else if !maps.Equal(has, first) {
			wrong = append(wrong, fmt.Errorf("%s has the indicators %v, but %s has %v", n.id, has, m.sites[0].id, first))
		}
		for value, want := range m.expected.indicators {
			if isWithdrawn, found := has[value]; !found || isWithdrawn != want {
				wrong = append(wrong, fmt.Errorf("the indicator %s at %s: stored %t, withdrawn %t, want withdrawn %t", value,
					n.id, found, isWithdrawn, want))
			}
		}
	}
	return errors.Join(wrong...)
}

// comparePolicies returns an error unless all sites apply the last policy.
func (m *mesh) comparePolicies(ctx context.Context) error {
	for _, n := range m.sites {
		o, err := n.api.Policy(ctx)
		if err != nil {
			return fmt.Errorf("reading the policy of %s: %w", n.id, err)
		}
		name := ""
		if o.Policy != nil {
			name = o.Policy.Rules.Name
		}
		if name != m.expected.policy {
			return fmt.Errorf("%s applies the policy %q, want %q; problem: %q", n.id, name, m.expected.policy, o.Problem)
		}
	}
	return nil
}

// findCanaries searches all tables of a site, and returns an error for each canary that the site must not store.
func (m *mesh) findCanaries(ctx context.Context, n *node) error {
	list := "SELECT name FROM sqlite_master WHERE type = 'table'"
	if ownServer(n) {
		list = "SELECT tablename FROM pg_tables WHERE schemaname = current_schema()"
	}
	tables, err := n.column(ctx, list)
	if err != nil {
		return fmt.Errorf("listing the tables of %s: %w", n.id, err)
	}
	var wrong []error
	for _, table := range tables {
		if err := n.query(ctx, `SELECT * FROM "`+table+`"`, func(values []string) {
			row := strings.Join(values, "|")
			for _, canary := range canaryForm.FindAllString(row, -1) {
				if site, isLimited := m.expected.canaries[canary]; isLimited && site != n.id {
					wrong = append(wrong, fmt.Errorf("%s stores %s in %s: %.400q", n.id, canary, table, row))
					return
				}
			}
		}); err != nil {
			return fmt.Errorf("reading the table %s of %s: %w", table, n.id, err)
		}
	}
	return errors.Join(wrong...)
}
