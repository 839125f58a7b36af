package feed_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/indicator/feed"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const eventID = "57c4445b-c548-4654-af0b-4be3950d210f"

// values reads a source and returns its values by type and value.
func values(t *testing.T, s feed.Source) (map[string]feed.Item, feed.List) {
	t.Helper()
	s.Client, s.Now = http.DefaultClient, time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	list, err := s.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]feed.Item{}
	for _, i := range list.Items {
		all[i.Type+" "+i.Value] = i
	}
	return all, list
}

func file(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestTextHasOneValuePerLine(t *testing.T) {
	all, list := values(t, feed.Source{Location: file(t, "list.txt", "\uFEFF# comment\r\n203[.]0[.]113[.]7 # why\n\nhxxp://evil[.]example/a\n203.0.113\nexample\n")})
	if len(all) != 2 || all["ip 203.0.113.7"].Value == "" || all["url http://evil.example/a"].Value == "" {
		t.Errorf("got %v", all)
	}
	if len(list.Rejected) != 2 || list.Rejected[0].Where != "line 5" {
		t.Errorf("rejected: %+v", list.Rejected)
	}
}

func TestCSVColumnsAreFoundByName(t *testing.T) {
	for content, column := range map[string]string{
		"type,indicator,until\nip-dst,203.0.113.7,2027-01-31\nip,203.0.113.8,2020-01-01\n": "",
		"# list\n# id,url,threat\n1,http://203.0.113.7/,malware\n":                         "",
		"203.0.113.7,x\n":           "1",
		"a;b,peer\nx,203.0.113.7\n": "peer",
	} {
		all, _ := values(t, feed.Source{Location: file(t, "list.csv", content), Column: column})
		if len(all) != 1 {
			t.Errorf("%q: got %v", content, all)
		}
	}
}

func TestMISPFeedIsReadWhole(t *testing.T) {
	event := `{"Event": {"info": "campaign", "Tag": [{"name": "tlp:white"}], "Attribute": [
		{"type": "ip-dst|port", "value": "203.0.113.7|443", "to_ids": true}, {"type": "comment", "value": "x", "to_ids": false},
		{"type": "ssdeep", "value": "3:a:b", "to_ids": true}],
		"Object": [{"Attribute": [{"type": "domain", "value": "evil.example", "to_ids": true, "Tag": [{"name": "tlp:red"}]}]}]}}`
	isBroken := false
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/feed/manifest.json":
			_, _ = w.Write([]byte(`{"` + eventID + `": {"info": "campaign"}}`))
		case r.URL.Path == "/feed/"+eventID+".json" && !isBroken:
			_, _ = w.Write([]byte(event))
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	all, list := values(t, feed.Source{Location: server.URL + "/feed/"})
	want := map[string]feed.Item{
		"ip 203.0.113.7":      {Type: "ip", Value: "203.0.113.7", Reason: "campaign", TLP: federation.TLPClear},
		"domain evil.example": {Type: "domain", Value: "evil.example", Reason: "campaign", TLP: federation.TLPRed},
	}
	if diff := cmp.Diff(want, all); diff != "" || len(list.Rejected) != 1 || list.Skipped != 1 {
		t.Errorf("%d rejected, %d skipped, difference:\n%s", len(list.Rejected), list.Skipped, diff)
	}
	isBroken = true
	if _, err := (feed.Source{Location: server.URL + "/feed/", Client: http.DefaultClient}).Read(t.Context()); err == nil {
		t.Error("a feed without one of its events was read")
	}
}

func TestTAXIICollectionIsReadInPages(t *testing.T) {
	indicator := func(id, value, more string) string {
		return `{"type":"indicator","id":"indicator--` + id + `","modified":"2026-01-01T00:00:00Z","pattern":"[ipv4-addr:value = '` + value + `']"` + more + `}`
	}
	pages := map[string]string{
		"":  `{"more":true,"next":"2","objects":[` + indicator("a", "203.0.113.1", "") + `,` + indicator("b", "203.0.113.2", `,"revoked":true`) + `]}`,
		"2": `{"objects":[` + indicator("c", "203.0.113.3", `,"valid_until":"2026-06-01T00:00:00Z"`) + `,` + indicator("d", "203.0.113.4", "") + `]}`,
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		if r.URL.Path != "/api/collections/x/objects/" || user+password != "socsecret" || !json.Valid([]byte(pages[r.URL.Query().Get("next")])) {
			http.Error(w, "no", http.StatusUnauthorized)
			return
		}
		_, _ = w.Write([]byte(pages[r.URL.Query().Get("next")]))
	}))
	defer server.Close()
	all, list := values(t, feed.Source{Location: server.URL + "/api/collections/x/", User: "soc", Password: "secret"})
	if len(all) != 2 || all["ip 203.0.113.4"].Value == "" || list.Skipped != 2 {
		t.Errorf("got %v, %d skipped", all, list.Skipped)
	}
}

func TestCSVEndDateIncludesWholeDay(t *testing.T) {
	noon := time.Date(2027, 1, 31, 12, 0, 0, 0, time.UTC)
	source := feed.Source{Location: file(t, "list.csv", "value,until\n203.0.113.7,2027-01-31\n"), Now: noon}
	list, err := source.Read(t.Context())
	if err != nil || len(list.Items) != 1 || !list.Items[0].Until.Equal(noon.Add(12*time.Hour-time.Second)) {
		t.Errorf("got %+v, %v", list, err)
	}
}
