package e2e_test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/function"
	"github.com/auroramesh/auroramesh/shared/identity"
	"github.com/auroramesh/auroramesh/shared/subject"
)

func TestLogContainsRequestIDsButNoSecrets(t *testing.T) {
	t.Parallel()
	m := start(t, meshtest.Options{Settings: []string{"LOG_FORMAT=json", "LOG_LEVEL=debug"}})
	log := func() string { // without the lines that serve prints for the operator
		return regexp.MustCompile(`(?m)^(site-. is running|To ).*\n`).ReplaceAllString(m.Sites[0].Log()+m.Sites[1].Log(), "")
	}
	const secret = "zanzibar"
	n := alert(secret+" title", federation.Critical)
	n.Description, n.RawLog, n.AffectedAssets = secret+" description", secret+" raw", []string{secret + "-host"}
	n.IOCs.Items = []federation.IOC{{Type: federation.Domain, Value: secret + ".example"}}
	a := m.raise(t, 1, n)
	m.arrives(t, 0, secret+" title")
	for _, body := range []string{ // rejected by the gateway; the response contains the value
		`{"title":"t","severity":"` + secret + `","source":"s"}`, `{"` + secret + `":1}`, secret,
	} {
		resp, err := http.Post(m.Sites[1].API+"/api/v1/alerts", "application/json", strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode < 400 || resp.StatusCode > 499 {
			t.Errorf("%s: status %d", body, resp.StatusCode)
		}
	}
	// An invalid alert becomes a dead letter, and an invalid heartbeat is dropped. Both are logged.
	bad, err := json.Marshal(federation.Share(a, m.identity(1)))
	if err != nil {
		t.Fatal(err)
	}
	payload := altered(t, string(bad), `"severity":"critical"`, `"severity":"`+secret+`"`)
	if _, err := m.speaker(t, 1).Store(t.Context(),
		[]function.Message{{Subject: subject.Alert(federation.Critical), ID: "bad", Payload: []byte(payload)}}); err != nil {
		t.Fatal(err)
	}
	gossip := function.SignMessage(m.key(t, 1), "site-b", subject.Health("site-b"),
		[]byte(`{"version":1,"site_id":"site-b","site_name":"`+secret+`","tier":"`+secret+`"}`))
	if err := m.Sites[1].Bus(t, "site-b", "sender").Conn().PublishMsg(gossip); err != nil {
		t.Fatal(err)
	}
	for _, logged := range []string{`"msg":"message moved to the dead letters"`, `"msg":"message rejected"`} {
		natstest.Eventually(t, "the log contains "+logged, func() bool { return strings.Contains(log(), logged) })
	}

	seed, err := os.ReadFile(filepath.Join(m.Sites[1].Settings().IdentityDir, identity.File))
	if err != nil {
		t.Fatal(err)
	}
	var logged strings.Builder // only lines of the default level
	for line := range strings.Lines(log()) {
		if !strings.Contains(line, `"level":"DEBUG"`) {
			logged.WriteString(line)
		}
	}
	text := logged.String()
	for what, word := range map[string]string{"an alert": secret, "the key of the site": strings.TrimSpace(string(seed))} {
		if i := strings.Index(text, word); i >= 0 {
			t.Errorf("the log contains %s: %s", what, text[max(0, i-300):min(len(text), i+100)])
		}
	}
	requests := 0
	for line := range strings.Lines(log()) {
		var l map[string]any
		if err := json.Unmarshal([]byte(line), &l); err != nil {
			t.Errorf("a line is not JSON: %s", line)
			continue
		}
		if l["site"] == nil {
			t.Errorf("a line has no site: %s", line)
		}
		if l["msg"] == "request" {
			requests++
			if l["request_id"] == nil || l["function"] != "gateway" || strings.Count(line, `"request_id"`) != 1 {
				t.Errorf("a line has no request ID: %s", line)
			}
		}
	}
	if requests < 4 {
		t.Errorf("the log contains %d requests", requests)
	}
}
