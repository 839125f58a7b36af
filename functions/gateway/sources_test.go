package gateway_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestSourcesShowEachKeyAndOnlyAdminsReadRejectedRecords(t *testing.T) {
	s := startRealSite(t)
	sensor, admin := s.key(t, access.AlertsRaise), s.key(t, access.Admin)
	reader, analyst := s.key(t, access.SitesRead), s.key(t, access.SitesRead, access.AlertsRead, access.AlertsWrite)
	s.do(t, "POST", "/api/v1/ingest", `{"stranger":1}`)
	s.do(t, "POST", "/api/v1/ingest?token="+sensor, suricataAlert+"\n"+`{"event_type":"flow"}`+"\n"+`{"classified":"value"}`)
	s.do(t, "POST", "/api/v1/alerts?token="+sensor, `{"title":"Beacon","source":"edr","severity":"classified"}`)
	s.do(t, "POST", "/services/collector?token="+sensor, "")

	var rejected []federation.RejectedRecord
	natstest.Eventually(t, "the rejections are stored", func() bool {
		r := s.do(t, "GET", "/api/v1/sources/rejected?source=key:test", "", "X-API-Key", admin)
		if r.status == http.StatusOK {
			rejected = decode[ask.RejectedRecordList](t, r).Items
		}
		return len(rejected) == 3
	})
	var all string
	for _, r := range rejected {
		all += r.Where + " | " + r.Reason + " | " + r.Text + "\n"
	}
	for _, want := range []string{
		`127.0.0.1, line 3 | no format fits a record with the fields classified: a mapping can describe it | {"classified":"value"}`,
		`invalid severity "classified"`, "No data",
	} {
		if !strings.Contains(all, want) {
			t.Errorf("the rejected records lack %q:\n%s", want, all)
		}
	}
	list := decode[ask.SourceList](t, s.do(t, "GET", "/api/v1/sources", "", "X-API-Key", reader)).Items
	if len(list) != 1 || list[0].Name != "key:test" || list[0].State != federation.SourceRejecting ||
		list[0].New != 1 || list[0].Skipped != 1 || list[0].Rejected != 2 || list[0].LastRecordAt.IsZero() {
		t.Errorf("the sources are %+v", list)
	}
	wantMetrics(t, s.site, reader, `aurora_source_state{kind="http",name="key:test",site="site-a",state="rejecting"} 1`,
		`aurora_source_records_total{kind="http",name="key:test",outcome="rejected",site="site-a"} 2`)
	for path, want := range map[string]int{
		"/sources": 200, "/api/v1/sources": 200, "/metrics": 200, "/sources/rejected": 403, "/api/v1/sources/rejected": 403,
	} {
		if r := s.do(t, "GET", path, "", "X-API-Key", analyst); r.status != want || strings.Contains(string(r.body), "classified") {
			t.Errorf("an analyst gets %d for %s, want %d without the records:\n%s", r.status, path, want, r.body)
		}
	}
	if r := s.do(t, "GET", "/sources/rejected", "", "X-API-Key", admin); !strings.Contains(string(r.body), "classified") {
		t.Errorf("the page lacks the records: %d %s", r.status, r.body)
	}
}
