package site_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// newAlert returns a new alert as JSON. The IOCs differ from those of other alerts.
func newAlert(t *testing.T, n int, rawLog string, iocs, iocLength int) string {
	t.Helper()
	a := map[string]any{"title": fmt.Sprint("alert ", n), "severity": "high", "source": "test", "raw_log": rawLog}
	values := make([]string, iocs)
	for i := range values {
		values[i] = fmt.Sprintf("https://evil.example/%d/%d/", n, i)
		values[i] += strings.Repeat("a", iocLength-len(values[i]))
	}
	a["iocs"] = values
	data, err := federation.Marshal(a)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// JSON may contain <, > and & as six bytes each.
func TestAlertWithManyHTMLCharactersIsStoredAndPublished(t *testing.T) {
	s := start(t, "alertintake", "alertquery", "alertrelay", "peeradmit", "gateway")
	rawLog := strings.Repeat("<", federation.MaxRawLog)
	status, body := s.do("POST", "/api/v1/alerts", newAlert(t, 1, rawLog, 500, 500))
	var created federation.Alert
	if err := json.Unmarshal([]byte(body), &created); err != nil || status != http.StatusCreated {
		t.Fatalf("%d %.300s", status, body)
	}
	if status, body := s.do("GET", "/api/v1/alerts/"+created.ID, ""); status != http.StatusOK || !strings.Contains(body, rawLog) {
		t.Errorf("reading it: %d %.300s", status, body)
	}
	natstest.Eventually(t, "the alert is published to the peers", func() bool {
		n, _, err := s.store.OutboxDepth(t.Context())
		return n == 0 && err == nil
	})
}

func TestPageHasRequestedNumberOfLargeAlerts(t *testing.T) {
	s := start(t, "alertintake", "alertquery", "gateway")
	const n = 10
	for i := range n {
		if status, body := s.do("POST", "/api/v1/alerts", newAlert(t, i, "raw", 500, 1000)); status != http.StatusCreated {
			t.Fatalf("%d %.300s", status, body)
		}
	}
	_, body := s.do("GET", fmt.Sprint("/api/v1/alerts?limit=", n), "")
	var page ask.List[federation.Alert]
	if err := json.Unmarshal([]byte(body), &page); err != nil {
		t.Fatal(err)
	}
	if len(page.Items) != n || page.Total != n {
		t.Fatalf("the page has %d of %d alerts", len(page.Items), page.Total)
	}
	for _, a := range page.Items {
		if len(a.IOCs) < 20 {
			t.Errorf("%s has only %d IOCs", a.Title, len(a.IOCs))
		}
	}
}

func TestConcurrentLargeAlertsAreStoredOrRejected(t *testing.T) {
	if plaintest.HasRaceDetector() {
		t.Skip("SKIPPED: with the race detector, the accepted alerts cannot be stored within the timeout of a request")
	}
	s := start(t, "alertintake", "alertquery", "gateway", "access")
	const n = 60
	var wg sync.WaitGroup
	statuses := make([]int, n)
	for i := range n {
		wg.Go(func() { statuses[i], _ = s.do("POST", "/api/v1/alerts", newAlert(t, i, "raw", 500, 1000)) })
	}
	wg.Wait()
	count := map[int]int{}
	for _, status := range statuses {
		count[status]++
	}
	// On a busy machine, an accepted alert can exceed the timeout of its request. It may then be stored or not.
	created, timedOut := count[http.StatusCreated], count[http.StatusGatewayTimeout]
	if created == 0 || created+timedOut+count[http.StatusServiceUnavailable] != n {
		t.Errorf("the statuses are %v, want at least one 201, and otherwise only 503 and 504", count)
	}
	var body string
	natstest.Eventually(t, "the site lists the alerts without a timeout", func() bool {
		var status int
		status, body = s.do("GET", "/api/v1/alerts?limit=1", "")
		return status != http.StatusGatewayTimeout
	})
	var page ask.List[federation.Alert]
	if err := json.Unmarshal([]byte(body), &page); err != nil || page.Total < created || page.Total > created+timedOut {
		t.Errorf("%d alerts are stored, %v: %v", page.Total, count, err)
	}
}
