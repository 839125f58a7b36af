package console_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway/console"
	"github.com/auroramesh/auroramesh/internal/testkit/browsertest"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestFirstPageOfLargeQueryGetsItsTotalAfterwards(t *testing.T) {
	browser := browsertest.Start(t)
	site := withRows(t)
	st, closed := opened(t, site)
	defer closed()
	const alerts, critical, matches = 30_500, 60, 100 // more alerts than one window of a search has
	now := time.Now()
	for from := 0; from < alerts; from += 500 {
		batch := make([]federation.Alert, 500)
		for i := range batch {
			n := from + i
			a := federation.NewAlert{Title: "Routine", Severity: federation.Low, Source: "edr"}
			if n < matches {
				a.Title = "Beacon"
			}
			if n < critical {
				a.Severity = federation.Critical
			}
			batch[i] = federation.SharedAlert{
				Version: federation.SharedAlertVersion, OriginSite: "peer", OriginID: fmt.Sprint(n), RaisedAt: now, NewAlert: a,
			}.Received(fmt.Sprintf("alert-%06d", n), now.Add(-time.Duration(n)*time.Second))
		}
		if _, err := st.ReceiveAlerts(t.Context(), batch, nil); err != nil {
			t.Fatal(err)
		}
	}

	client, err := apiclient.New(site.API)
	if err != nil {
		t.Fatal(err)
	}
	quick, err := client.QueryAlerts(t.Context(), ask.QueryRequest{Query: "title:beacon", Limit: 20, Quick: true})
	if err != nil || !quick.Uncounted || !quick.More || quick.Total != 20 {
		t.Errorf("a quick page has the total %d, uncounted: %v, more: %v, %v", quick.Total, quick.Uncounted, quick.More, err)
	}
	address := site.API + "/alerts?query=title:beacon"
	if page := bodyOf(t, address); !strings.Contains(page, "At least 50 alerts. Counting…") {
		t.Errorf("the first page is counted: %s", page)
	}
	p := browser.Open(t, address, browsertest.Desk)
	p.Await("the page has its total, and the severity of the next page",
		`document.querySelector('#total').textContent.trim() === '100 alerts.' &&
		document.querySelector('#group-critical .soft').textContent === '60' &&
		document.querySelector('#group-low .soft')?.textContent === '40' && `+rows+`.length === 50`)
	p.Accessible()
}

func bodyOf(t *testing.T, address string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Cookie", console.PersonCookie+"=Ana")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}
