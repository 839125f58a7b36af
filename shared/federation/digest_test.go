package federation_test

import (
	"slices"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestResendDelayIncreasesUpToOneDay(t *testing.T) {
	want := []time.Duration{30 * time.Second, 2 * time.Minute, 8 * time.Minute, 32 * time.Minute, 128 * time.Minute, 512 * time.Minute, 24 * time.Hour, 24 * time.Hour}
	for i, w := range want {
		if got := federation.ResendAfter(i + 1); got != w {
			t.Errorf("after %d times: %v, want %v", i+1, got, w)
		}
	}
	if got := federation.ResendAfter(1_000_000); got != 24*time.Hour {
		t.Errorf("highest delay: %v", got)
	}
}

func TestResentAlertHasNewMessageID(t *testing.T) {
	ids := []string{
		federation.SharedMsgID("site-a", "1", 2), federation.ResentMsgID("site-a", "1", 2, "site-b", noon),
		federation.ResentMsgID("site-a", "1", 2, "site-c", noon), federation.ResentMsgID("site-a", "1", 2, "site-b", noon.Add(time.Second)),
	}
	slices.Sort(ids)
	if len(slices.Compact(ids)) != 4 {
		t.Errorf("two are the same: %v", ids)
	}
}

func TestReconciliationValidationListsInvalidFields(t *testing.T) {
	good := federation.Reconciliation{At: noon, From: noon, Until: noon, Compared: 3, Lost: 1}
	for name, c := range map[string]struct {
		change func(*federation.Reconciliation)
		wrong  []string
	}{
		"valid":           {func(*federation.Reconciliation) {}, nil},
		"negative counts": {func(r *federation.Reconciliation) { r.Lost, r.Extra = -1, -1 }, []string{"lost", "extra"}},
		"count too high":  {func(r *federation.Reconciliation) { r.Compared = federation.MaxVersion + 1 }, []string{"compared"}},
		"no time":         {func(r *federation.Reconciliation) { r.At, r.Until = time.Time{}, lateInZone }, []string{"at", "until"}},
	} {
		t.Run(name, func(t *testing.T) {
			r := good
			c.change(&r)
			expectFields(t, r.Validate(), c.wrong...)
		})
	}
}
