package notify_test

import (
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestResultMakesAlertMatchAndIsNotifiedOnce(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	r := newReceiver(t)
	s := newSite(t, "{soc: {kind: json, url: URL, secret_file: key, group_for: 1s, alerts: {query: 'verdict:malicious'}}}", r)
	s.start(t)
	s.awaitConsumer(t)
	s.raise(t, federation.Low, "Scan", "Beacon", "Last")
	natstest.Eventually(t, "notify has read the new alerts", func() bool {
		c, err := s.bus.JetStream().Consumer(t.Context(), subject.EventStream("site-a"), subject.NotifyConsumer)
		return err == nil && c.CachedInfo().AckFloor.Consumer > 0
	})
	judge := func(title string, level federation.VerdictLevel) {
		storetest.AddResult(t, s.store, "site-a", "reputation", "id-"+title, federation.FunctionResult{
			Fields: federation.ResultFields{"team": "finance"}, Verdicts: []federation.Verdict{{Value: "a.example", Level: level}},
		}, s.now())
		if err := s.bus.Wake("alertrelay"); err != nil {
			t.Fatal(err)
		}
	}
	judge("Scan", federation.VerdictSafe)
	judge("Beacon", federation.VerdictMalicious)
	natstest.Eventually(t, "the malicious alert has arrived", func() bool { return contains(r.texts(), "Beacon") })
	judge("Beacon", federation.VerdictMalicious)
	judge("Last", federation.VerdictMalicious)
	natstest.Eventually(t, "the last alert has arrived", func() bool { return contains(r.texts(), "Last") })
	if texts := r.texts(); len(texts) != 2 || !strings.HasSuffix(texts[0], "a[.]example is malicious, team: finance") {
		t.Errorf("got %q", texts)
	}
	if body := r.deliveries()[0].Body; !strings.Contains(body, `"fields":{"team":"finance"},"verdicts":[{"value":"a.example"`) {
		t.Errorf("got %s", body)
	}
}
