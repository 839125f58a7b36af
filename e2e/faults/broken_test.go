//go:build linux

package faults_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

// breakage is a change of the source code that makes the product lose or duplicate alerts.
type breakage struct{ file, sound, broken string }

var breakages = map[string]breakage{
	// Every received alert gets a unique identity, so that the index does not reject duplicates.
	"dedup": {
		"shared/federation/share.go", "a.DedupHash = ReplayHash(s.OriginSite, s.OriginID)",
		"a.ID += time.Now().Format(time.StampNano); a.DedupHash = ReplayHash(s.OriginSite, a.ID)",
	},
	// Messages are deleted from the outbox before the server has confirmed them.
	"outbox": {"functions/alertrelay/alertrelay.go", "sequences, err := r.bus.Store(ctx, msgs)", `early := make([]outboxdb.Confirmed, len(queued))
	for i, q := range queued {
		early[i] = outboxdb.Confirmed{Queued: q, Sequence: 1}
	}
	if _, err := r.store.Published(ctx, r.now(), early); err != nil {
		return nil, err
	}
	sequences, err := r.bus.Store(ctx, msgs)`},
	// A batch is acknowledged before it is stored.
	"acknowledgement": {"shared/function/consume.go", "sourceKey{}, s)", `sourceKey{}, s)
	for _, msg := range msgs {
		_ = msg.ack()
	}`},
}

// revealing contains the faults that make each breakage visible.
var revealing = map[string]planned{
	"dedup":           {kind: "duplicates", site: "site-b", at: 2 * time.Second, lasts: time.Second},
	"outbox":          {kind: "jetstream-off", site: "site-b", at: 4 * time.Second, lasts: 5 * time.Second},
	"acknowledgement": {kind: "database-locked", site: "site-a", at: 2 * time.Second, lasts: 14 * time.Second},
}

// calm is the time for which a broken mesh is observed after its faults. The outbox is read every two seconds, and the
// ledger shows all other waiting alerts.
const calm = 8 * time.Second

// buildBroken builds the command with a breakage.
func buildBroken(t *testing.T, b breakage) (path string) {
	t.Helper()
	file, err := filepath.Abs(filepath.Join(root, b.file))
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(text), b.sound); n != 1 {
		t.Fatalf("%s contains %q %d times, want once", b.file, b.sound, n)
	}
	dir := t.TempDir()
	broken, overlay, path := filepath.Join(dir, "broken.go"), filepath.Join(dir, "overlay.json"), filepath.Join(dir,
		"auroramesh")
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {file: broken}})
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string]string{broken: strings.Replace(string(text), b.sound, b.broken, 1),
		overlay: string(replace)} {
		if err := os.WriteFile(name, []byte(data), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := sitetest.Build(path, root, "./cmd/auroramesh", "-overlay", overlay); err != nil {
		t.Fatal(err)
	}
	return path
}

// brief injects faults into a mesh with SQLite while alerts are created. Reconciliation is off, because it would
// restore the lost alerts.
func brief(t *testing.T, p programs, watched time.Duration, all ...planned) verdict {
	t.Helper()
	m := up(t, options{programs: p, seed: 1, without: []string{"reconcile"}})
	enough := m.raising(rate)
	m.suffer(all)
	enough()
	return m.settle(watched, settling)
}

// The check must report the losses and duplicates of broken builds. The unchanged build must pass with the same faults,
// which shows that the faults alone cause no losses.
func TestCheckFindsLostAndDuplicatedAlertsOfBrokenBuilds(t *testing.T) {
	t.Parallel()
	p := wanted(t)
	t.Run("nothing is broken", func(t *testing.T) {
		t.Parallel()
		var all []planned
		for _, f := range revealing { // at different sites or times
			all = append(all, f)
		}
		if v := brief(t, p, settling, all...); !v.Right {
			t.Error("the unchanged build loses or duplicates alerts")
		}
	})
	for name, b := range breakages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := p
			p.auroramesh = buildBroken(t, b)
			v := brief(t, p, calm, revealing[name])
			lost, duplicated := 0, 0
			for _, pair := range v.Pairs {
				lost += len(pair.Lost)
				duplicated += len(pair.Duplicated)
			}
			if v.Right || (name == "dedup") != (duplicated > 0) || (name != "dedup") != (lost > 0) {
				t.Errorf("with a broken %s the check finds %d lost and %d duplicated alerts, right %t", name, lost, duplicated,
					v.Right)
			}
		})
	}
}
