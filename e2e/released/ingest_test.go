//go:build linux

package released_test

import (
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/sitetest"
)

func TestLogOfReleasedVersionGivesNoDuplicatesAfterUpgrade(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r *release) {
		if !r.atLeast("0.2.0") {
			t.Skip("this version does not remember records")
		}
		released, current := r.binary(t), currentBinary(t)
		logs := must(filepath.Abs("../../internal/source/sensor/testdata/former"))(t)
		files := []string{filepath.Join(logs, "records.log"), filepath.Join(logs, "corrected.log")}
		if r.atLeast("0.4.0") {
			files = append(files, must(filepath.Abs("testdata/inputs/records/firewalls.log"))(t))
		}
		if r.atLeast("0.6.0") { // one of its records has only its position as its ID, and is read in another way now
			files = append(files, must(filepath.Abs("testdata/inputs/records/muted.log"))(t))
		}
		ingest := func(binary string, s *site) (summary struct{ Read, Known int }) {
			args := append([]string{"ingest", "--json", "--api-base", s.api.Base()}, files...)
			out, errs, code := newProgram(t, binary).run(t, args...)
			if err := json.Unmarshal([]byte(out), &summary); err != nil || code != 0 {
				t.Fatalf("exit code %d, %v: %s%s", code, err, out, errs)
			}
			return summary
		}
		dir := filepath.Join(enrol(t, r, released, "site-b"), "site-a")
		settings := append(r.settings(), "DATABASE_URL="+sitetest.Database(t))
		old := startSite(t, released, dir, settings...)
		ingest(released, old)
		old.stop(t)
		relabelled := 0
		if !r.atLeast("0.3.0") {
			relabelled = 1 // that version has missed the red label in line 16, so this record must create a new alert
		}
		if got := ingest(current, serveSite(t, current, old)); got.Read == 0 || got.Known != got.Read-relabelled {
			t.Errorf("%d of %d records are known, want all but %d", got.Known, got.Read, relabelled)
		}
	})
}
