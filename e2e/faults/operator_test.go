//go:build linux

package faults_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/auroramesh/auroramesh/internal/kit/backoff"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// retryInterval is the time between two attempts of the operator.
const retryInterval = time.Second

// storage says where a site stores a decision.
type storage int

const (
	inDatabase  storage = iota
	inJetStream         // in the database, with a copy in JetStream
)

// decide repeats a request until the site has accepted it and cannot lose it by a restore. So the request must be
// idempotent. isRestored reports whether the site has restored a backup that may have lacked the decision.
func (n *node) decide(ctx context.Context, where storage, request func() error) (isRestored bool, err error) {
	for {
		phase := n.backups.phase.Load()
		err := request()
		isSafe := n.backups.isSafe(phase)
		if isRestored = isRestored || !isSafe; err == nil && (isSafe || n.survivesRestore(ctx, phase, where)) {
			return isRestored, nil
		}
		if ended := backoff.Sleep(ctx, retryInterval); ended != nil {
			return isRestored, errors.Join(err, ended)
		}
	}
}

// survivesRestore reports whether JetStream has a copy of a decision before the restore. Otherwise it returns when the
// phase has ended.
func (n *node) survivesRestore(ctx context.Context, phase int64, where storage) bool {
	for n.backups.phase.Load() == phase {
		if where == inJetStream && n.backups.keepsCopy.Load() {
			uncopied, err := n.column(ctx, "SELECT number FROM restrictions WHERE sequence = 0")
			if err == nil && len(uncopied) == 0 {
				return n.backups.phase.Load() == phase
			}
		}
		if backoff.Sleep(ctx, retryInterval) != nil {
			break
		}
	}
	return false
}

// create sends a request that is not idempotent, and reports whether the site has accepted it and cannot lose it.
func (n *node) create(request func() error) bool {
	phase := n.backups.phase.Load()
	return request() == nil && n.backups.isSafe(phase)
}

// operate resumes each site that holds its alerts because it has lost decisions, until the test ends. It need not wait
// for [node.decide] to repeat them, because the tests rely only on decisions that cannot be lost.
func (m *mesh) operate(binary string) {
	ctx := m.t.Context()
	var wg sync.WaitGroup
	m.t.Cleanup(wg.Wait)
	for _, n := range m.sites {
		wg.Go(func() {
			for backoff.Sleep(ctx, 2*time.Second) == nil {
				holds, err := n.column(ctx, "SELECT reason FROM holds")
				if err != nil || !slices.Contains(holds, string(federation.HoldLost)) { // the database may be stopped
					continue
				}
				if n.backups.phase.Load() < 2 || m.needsNoPerson.Load() {
					m.t.Errorf("%s needs a person to resume, although it has lost no confirmed decision", n.id)
					return
				}
				if len(holds) > 1 { // the other holds must end by themselves
					continue
				}
				m.t.Logf("resuming %s, which has lost decisions; error: %v", n.id, n.resume(ctx, binary))
			}
		})
	}
}

// resume runs "auroramesh sharing resume" with the settings of the site.
func (n *node) resume(ctx context.Context, binary string) error {
	n.backups.files.RLock()
	defer n.backups.files.RUnlock()
	cmd := exec.CommandContext(ctx, binary, "sharing", "resume", "--yes")
	cmd.Env = n.env
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}
