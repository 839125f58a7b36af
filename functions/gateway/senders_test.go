package gateway_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
)

// wantMetrics waits until the metrics have all the lines, because a request is counted after its response.
func wantMetrics(t *testing.T, s *site, key string, lines ...string) string {
	t.Helper()
	var text string
	for _, line := range lines {
		natstest.Eventually(t, line, func() bool {
			text = string(s.do(t, "GET", "/metrics", "", "X-API-Key", key).body)
			return strings.Contains(text, line+"\n")
		})
	}
	return text
}

func recordsMetric(sender, keyID, outcome string, n int) string {
	return fmt.Sprintf(`aurora_ingest_records_total{key_id=%q,outcome=%q,sender=%q,site="site-a"} %d`,
		keyID, outcome, sender, n)
}

func TestRecordsAreCountedPerKey(t *testing.T) {
	g := newGuardedSite(t)
	one, other := g.key(t, access.AlertsRaise), g.key(t, access.AlertsRaise)
	oneID, _ := access.IDOf(one)
	otherID, _ := access.IDOf(other)
	g.do(t, "POST", "/api/v1/ingest?token="+one, suricataAlert+"\n"+`{"event_type":"flow"}`+"\n{}")
	g.advance(time.Hour)
	g.do(t, "POST", "/services/collector?token="+one, hecEvent+hecNoAlert)
	g.do(t, "POST", "/api/v1/alerts?token="+other, plainAlert)
	g.do(t, "POST", "/api/v1/alerts?token="+other, `{"title":""}`)
	wantMetrics(t, g.site, g.key(t, access.SitesRead),
		recordsMetric("test", oneID, "new", 1), recordsMetric("test", oneID, "occurrence", 1),
		recordsMetric("test", oneID, "known", 0), recordsMetric("test", oneID, "skipped", 1),
		recordsMetric("test", oneID, "rejected", 2),
		recordsMetric("test", otherID, "new", 1), recordsMetric("test", otherID, "rejected", 1),
		fmt.Sprintf(`aurora_ingest_last_record_timestamp_seconds{key_id=%q,sender="test",site="site-a"} %g`,
			oneID, float64(noon.Add(time.Hour).Unix())))
}

func TestNamesOfPeopleAreNoSenders(t *testing.T) {
	s := newWholeSite(t)
	s.do(t, "POST", "/api/v1/ingest", plainAlert, "Aurora-Person", "Kim")
	wantMetrics(t, s, "", recordsMetric("local", "", "new", 1))
}

func TestRecordsThatCannotBeStoredAreNotCounted(t *testing.T) {
	s := newSite(t, ":8000")
	s.do(t, "POST", "/api/v1/ingest", "{}\n"+plainAlert+"\n"+plainAlert)
	wantMetrics(t, s, "", recordsMetric("local", "", "rejected", 1))
	natstest.Eventually(t, "the failed request is logged",
		func() bool { return strings.Contains(s.log.String(), `msg="request with records rejected"`) })
}

func TestSenderLogIsLimitedAndHasNoContent(t *testing.T) {
	g := newGuardedSite(t)
	path := "/api/v1/ingest?token=" + g.key(t, access.AlertsRaise)
	requests := 0
	send := func(path, body string) {
		g.do(t, "POST", path, body)
		requests++
		natstest.Eventually(t, "the request is logged", func() bool { // this line is the last one of a request
			return strings.Count(g.log.String(), "msg=request ") == requests
		})
	}
	const invalid = `{"title":"t","severity":"classified","source":"test"}`
	send(path, plainAlert)
	send(path, plainAlert)
	for range 3 {
		send(path, plainAlert+"\n"+invalid)
		send("/api/v1/ingest?token=classified", plainAlert)
	}
	g.advance(time.Minute)
	send(path, invalid)
	log := g.log.String()
	for text, want := range map[string]int{
		`level=INFO msg="records received" new=1 occurrence=0 known=0 skipped=0 rejected=0 sender=test`:           1,
		`level=WARN msg="records rejected" new=0 occurrence=2 known=0 skipped=0 rejected=1 first_rejected_line=2`: 1,
		`level=WARN msg="records rejected" new=0 occurrence=2 known=0 skipped=0 rejected=3 first_rejected_line=1`: 1,
		`msg="records `: 3, `msg="request with records rejected"`: 1, "classified": 0,
	} {
		if got := strings.Count(log, text); got != want {
			t.Errorf("the log has %q %d times, want %d:\n%s", text, got, want, log)
		}
	}
}
