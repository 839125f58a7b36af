package doctor

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/recoverydb"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestAlertWithLostEditIsReportedAfterRecovery(t *testing.T) {
	p, now := &probe{Config: Config{Now: time.Now}, store: storetest.Open(t)}, time.Now()
	for id, editedAt := range map[string]time.Time{"lost-edit": now, "no-edit": {}} {
		red := federation.NewAlert{Title: id, Severity: federation.High, Source: "edr", TLP: federation.TLPRed}.Alert(id, now)
		restored := red.Restrict(federation.AlertRestriction{TLP: federation.TLPAmber, EditedAt: editedAt}, now)
		if _, _, err := p.store.RaiseAlert(t.Context(), restored, nil); err != nil {
			t.Fatal(err)
		}
	}
	findingsOf := func(last recoverydb.Recovery) []Finding {
		if err := p.store.ChangeRecoveryState(t.Context(), func(s *recoverydb.State) { s.Last = last }); err != nil {
			t.Fatal(err)
		}
		return lostAlerts(t.Context(), p)
	}
	if got := findingsOf(recoverydb.Recovery{NoticedAt: now}); len(got) != 0 {
		t.Errorf("an open recovery has the findings %v", got)
	}
	got := findingsOf(recoverydb.Recovery{NoticedAt: now, FinishedAt: now})
	if len(got) != 1 || !strings.Contains(got[0].Problem, "lost-edit is not shared") {
		t.Errorf("got %v, want one finding about lost-edit", got)
	}
}
