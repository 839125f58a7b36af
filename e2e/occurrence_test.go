package e2e_test

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// beacon is a record of a connection to one C2 server.
func beacon(host string, severity federation.Severity) federation.NewAlert {
	return federation.NewAlert{
		Title: "Connection to a C2 server", Severity: severity, Source: "sensor", ExternalID: host + string(severity),
		AffectedAssets: []string{host}, RawLog: federation.RawLog("connection of " + host),
		IOCs: federation.IOCInput{Items: []federation.IOC{{Type: federation.IP, Value: "203.0.113.77"}}},
	}
}

func TestRecordsOfSeveralHostsBecomeOneAlertAtEverySite(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{})
	report := func(n federation.NewAlert, want federation.Outcome) federation.Alert {
		t.Helper()
		r, err := m.api[1].RaiseRecord(t.Context(), n)
		if err != nil || r.Outcome != want {
			t.Fatalf("%s: outcome %q, want %q, %v", n.ExternalID, r.Outcome, want, err)
		}
		return r.Alert
	}
	first := report(beacon("ws-1", federation.High), federation.Created)
	report(beacon("ws-1", federation.High), federation.KnownAgain)
	report(beacon("ws-2", federation.High), federation.Occurred)
	unknown := beacon("ws-3", federation.High)
	unknown.Closed = true
	if a := report(unknown, federation.Skipped); a.ID != "" {
		t.Errorf("a closed finding has the alert %+v", a)
	}
	var copied federation.Alert
	atPeer := func(what string, ok func(federation.Alert) bool) {
		t.Helper()
		natstest.Eventually(t, "the peer has the alert "+what, func() bool {
			all := every(t, m.api[0], "federation:site-b")
			if len(all) != 1 {
				return false
			}
			copied = all[0]
			return ok(copied)
		})
	}
	atPeer("with both hosts", func(a federation.Alert) bool {
		return strings.Join(a.AffectedAssets, ",") == "ws-1,ws-2" && a.Occurrences == 2 && a.Origin.Source == "sensor"
	})

	if _, err := m.api[0].Update(t.Context(), copied.ID, federation.AlertPatch{Status: federation.Resolved}); err != nil {
		t.Fatal(err)
	}
	report(beacon("ws-2", federation.Critical), federation.Occurred)
	atPeer("open again with the higher severity", func(a federation.Alert) bool {
		return a.Severity == federation.Critical && a.Status == federation.New && a.Attention != nil && a.ClosedAt == nil
	})

	var assets struct{ Items []federation.AffectedAsset }
	getJSON(t, m.Sites[1].API+"/api/v1/alerts/"+first.ID+"/assets", &assets)
	var records struct{ Items []federation.Occurrence }
	getJSON(t, m.Sites[1].API+"/api/v1/alerts/"+first.ID+"/occurrences", &records)
	if len(assets.Items) != 2 || len(records.Items) != 3 || records.Items[2].RawLog != "connection of ws-1" {
		t.Errorf("assets %+v, records %+v", assets, records)
	}
}

func getJSON(t *testing.T, address string, v any) {
	t.Helper()
	status, body := get(t, address)
	if err := json.Unmarshal([]byte(body), v); err != nil || status != http.StatusOK {
		t.Fatalf("%s: %d %s, %v", address, status, body, err)
	}
}

func TestChangeWithOldETagIsRejected(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{})
	r, err := m.api[0].RaiseRecord(t.Context(), beacon("ws-1", federation.High))
	if err != nil {
		t.Fatal(err)
	}
	address := m.Sites[0].API + "/api/v1/alerts/" + r.ID
	etag := func() string {
		t.Helper()
		resp, err := http.Get(address)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		return resp.Header.Get("ETag")
	}
	resolve := func(ifMatch string) (int, string) {
		t.Helper()
		req, err := http.NewRequestWithContext(t.Context(), http.MethodPatch, address, strings.NewReader(`{"status":"resolved"}`))
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("If-Match", ifMatch)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		return resp.StatusCode, string(body)
	}
	report := func(id, host string) {
		t.Helper()
		n := beacon(host, federation.High)
		n.ExternalID = id
		if _, err := m.api[0].RaiseRecord(t.Context(), n); err != nil {
			t.Fatal(err)
		}
	}
	seen := etag()
	report("a repeated record", "ws-1")
	if now := etag(); seen == "" || now != seen {
		t.Errorf("a repeated record changed the ETag from %s to %s", seen, now)
	}
	report("a new host", "ws-2")
	if status, body := resolve(seen); status != http.StatusConflict || !strings.Contains(body, "has changed") {
		t.Errorf("a change with an old ETag: %d %s", status, body)
	}
	if status, body := resolve(etag()); status != http.StatusOK {
		t.Errorf("a change with the current ETag: %d %s", status, body)
	}
	if status, body := resolve("x"); status != http.StatusUnprocessableEntity {
		t.Errorf("an invalid ETag: %d %s", status, body)
	}
}
