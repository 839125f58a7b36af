package target_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var (
	noon = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	site = federation.Identity{ID: "site-a", Name: "Site A", Version: "1.2.3"}
)

// receiver records the requests that it gets, and answers with a status.
type receiver struct {
	*httptest.Server
	status  int
	headers http.Header
	body    string
	got     int
}

func newReceiver(t *testing.T, status int) *receiver {
	t.Helper()
	r := &receiver{status: status}
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		body, err := io.ReadAll(req.Body)
		if err != nil {
			t.Error(err)
		}
		r.headers, r.body = req.Header, string(body)
		r.got++
		w.Header().Set("Location", "/elsewhere")
		w.Header().Set("Retry-After", "7")
		w.WriteHeader(r.status)
		_, _ = io.WriteString(w, "no\nsuch channel")
	}))
	t.Cleanup(r.Close)
	return r
}

// send sends one alert to the receiver, in a message that counts seven.
func send(t *testing.T, r *receiver, fields string, alert federation.NewAlert) error {
	t.Helper()
	f, err := target.Read(write(t, "console: https://soc-a.example\ntargets: {x: {url: '"+r.URL+"/s3cret', alerts: , "+fields+"}}"))
	if err != nil {
		t.Fatal(err)
	}
	x := f.Targets["x"]
	one, err := f.AlertNotification(x, "site-a", federation.NotifyAlert, alert.Alert("id-1", noon), noon)
	if err != nil {
		t.Fatal(err)
	}
	m, err := f.NewMessage(site, federation.NotificationMessage{ID: "msg_1", Count: 7, At: noon, First: []federation.Notification{one},
		Groups: []federation.NotificationGroup{{Kind: federation.NotifyAlert, Label: "critical", Count: 2}, {Kind: federation.NotifyAlert, Label: "high", Count: 5}}})
	if err != nil {
		t.Fatal(err)
	}
	return x.Send(t.Context(), m, time.Unix(1674087231, 0))
}

var beacon = federation.NewAlert{
	Title: "Beacon <!channel> [x](http://evil.example)\n\u202efdp", Severity: federation.Critical, Source: "edr", AffectedAssets: []string{"ws-1"},
}

func TestWebhookIsSignedAsInSpecification(t *testing.T) {
	r := newReceiver(t, http.StatusNoContent)
	if err := send(t, r, "kind: json, secret_file: key", beacon); err != nil {
		t.Fatal(err)
	}
	if err := target.Verify(key, r.headers, r.body); err != nil {
		t.Error(err)
	}
	if r.headers.Get("Webhook-Id") != "msg_1" || r.headers.Get("Webhook-Timestamp") != "1674087231" {
		t.Errorf("got the headers %v", r.headers)
	}
	var body struct {
		Type string
		Data struct {
			Count int
			Items []target.Item
		}
	}
	if err := json.Unmarshal([]byte(r.body), &body); err != nil {
		t.Fatal(err)
	}
	if body.Type != "notifications" || body.Data.Count != 7 || body.Data.Items[0].Alert.ID != "id-1" || body.Data.Items[0].URL != "https://soc-a.example/alerts/id-1" {
		t.Errorf("got %+v", body)
	}
}

func TestChatMessagesHaveNoForeignMarkup(t *testing.T) {
	for kind, want := range map[string][]string{
		"slack": {`"type":"mrkdwn"`, `\u0026lt;!channel\u0026gt;`, "2 critical, 5 high", "and 6 more", "https://soc-a.example/alerts/id-1"},
		"teams": {`"contentType":"application/vnd.microsoft.card.adaptive"`, `"type":"TextRun"`, "2 critical, 5 high", "and 6 more"},
	} {
		r := newReceiver(t, http.StatusOK)
		if err := send(t, r, "kind: "+kind, beacon); err != nil {
			t.Fatal(err)
		}
		for _, text := range want {
			if !strings.Contains(r.body, text) {
				t.Errorf("%s: %q is missing in %s", kind, text, r.body)
			}
		}
		if strings.Contains(r.body, "\u202e") || kind == "teams" && strings.Contains(r.body, `"TextBlock"`) {
			t.Errorf("%s: the body contains a control character or Markdown: %s", kind, r.body)
		}
	}
}

func TestContentOfRestrictedAlertStaysHere(t *testing.T) {
	secret := beacon
	secret.TLP = federation.TLPRed
	for fields, want := range map[string]bool{"kind: slack": false, "kind: slack, restricted: true": true} {
		r := newReceiver(t, http.StatusOK)
		if err := send(t, r, fields, secret); err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(r.body, "Beacon") || strings.Contains(r.body, "ws-1"); got != want || !strings.Contains(r.body, "Critical") {
			t.Errorf("%s: the message contains the content: %t, want %t: %s", fields, got, want, r.body)
		}
	}
}

func TestRejectionNamesReasonWithoutAddress(t *testing.T) {
	for status, rejected := range map[int]bool{http.StatusFound: false, http.StatusNotFound: false, http.StatusBadRequest: true, http.StatusServiceUnavailable: false} {
		r := newReceiver(t, status)
		err := send(t, r, "kind: slack", beacon)
		failed, ok := err.(*target.SendError) //nolint:errorlint // it is not wrapped
		if !ok || failed.Rejected != rejected || failed.RetryAfter != 7*time.Second || !strings.Contains(failed.Reason, "no such channel") {
			t.Errorf("%d: got %+v", status, err)
		}
		if r.got != 1 || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%d: the receiver got %d requests, and the error is %v", status, r.got, err)
		}
	}
	r := newReceiver(t, http.StatusOK)
	r.Close()
	if err := send(t, r, "kind: slack", beacon); err == nil || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("without a receiver: %v", err)
	}
}
