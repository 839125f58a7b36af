package gateway_test

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// analyst uses the console of a real site.
type analyst struct {
	realSite
	secret string
}

func (s analyst) page(t *testing.T, path string) response {
	t.Helper()
	return s.do(t, http.MethodGet, path, "", "X-API-Key", s.secret)
}

func (s analyst) submit(t *testing.T, path string, form url.Values) response {
	t.Helper()
	return s.do(t, http.MethodPost, path, form.Encode(), "X-API-Key", s.secret,
		"Content-Type", "application/x-www-form-urlencoded")
}

func (s analyst) raise(t *testing.T, title, severity, more string) string {
	t.Helper()
	return s.create(t, s.secret, "/api/v1/alerts",
		fmt.Sprintf(`{"title":%q,"severity":%q,"source":"edr",%s}`, title, severity, more)).ID
}

func TestPagesOfAlerts(t *testing.T) {
	t.Parallel()
	site := startRealSite(t)
	s := analyst{site, site.key(t, access.Admin)}
	t.Run("edit changes only the edited fields", s.editsAlert)
	t.Run("retraction needs a reason and is final", s.retractsAlert)
	t.Run("suggested mute rule names the attacker", s.suggestsNarrowestRule)
	t.Run("preview of a mute rule begins with the most severe alert", s.previewsMostSevere)
	t.Run("search marks muted alerts and has a period", s.searchesPeriod)
	t.Run("row of an alert names its case", s.marksCase)
	t.Run("queue lists the alerts of the reader", s.listsOwnAlerts)
}

func (s analyst) editsAlert(t *testing.T) {
	id := s.raise(t, "Edited", "high", `"description":"a\nb","iocs":[{"type":"file_path","value":"evil.zip"}]`)
	path := "/alerts/" + id + "/edit"
	contains(t, s.page(t, path), http.StatusOK, `name="seen_severity" value="high"`)
	contains(t, s.do(t, http.MethodPatch, "/api/v1/alerts/"+id, `{"title":"By a colleague","severity":"low"}`,
		"X-API-Key", s.secret), http.StatusOK)
	form := url.Values{
		"title": {"Edited"}, "seen_title": {"Edited"}, "severity": {"critical"}, "seen_severity": {"high"},
		"description": {"a\r\nb"}, "seen_description": {"a\r\nb"},
		"iocs": {"evil.zip\r\n203.0.113.9\r\nnot an IOC"}, "seen_iocs": {"evil.zip"},
	}
	contains(t, s.submit(t, path, form), http.StatusConflict, "Changed in the meantime to “low”",
		`name="seen_severity" value="low"`, `value="critical" selected`, "not an IOC</textarea>")
	form.Set("seen_severity", "low")
	contains(t, s.submit(t, path, form), http.StatusUnprocessableEntity, "Instead of “not an IOC”", "not an IOC</textarea>")
	form.Set("iocs", "evil.zip\r\n203.0.113.9")
	contains(t, s.submit(t, path, form), http.StatusSeeOther)
	a := decode[federation.Alert](t, s.page(t, "/api/v1/alerts/"+id))
	if a.Title != "By a colleague" || a.Severity != federation.Critical || a.Description != "a\nb" || len(a.IOCs) != 2 ||
		!slices.Contains(a.IOCs, federation.IOC{Type: "file_path", Value: "evil.zip"}) {
		t.Errorf("got %+v", a)
	}
}

func (s analyst) retractsAlert(t *testing.T) {
	id := s.raise(t, "Retracted", "high", `"description":""`)
	path := "/alerts/" + id + "/edit"
	contains(t, s.submit(t, path, url.Values{"retraction": {" "}}), http.StatusUnprocessableEntity, "A reason is required")
	contains(t, s.submit(t, path, url.Values{"retraction": {"a test"}}), http.StatusSeeOther)
	contains(t, s.page(t, "/alerts/"+id), http.StatusOK, "Retracted by this site: <bdi>a test")
	contains(t, s.page(t, path), http.StatusConflict, "was retracted")
}

func (s analyst) suggestsNarrowestRule(t *testing.T) {
	var id string
	for i := range 3 {
		id = s.raise(t, "Injection", "high",
			fmt.Sprintf(`"affected_assets":["10.0.0.10"],"iocs":["10.0.0.2","198.51.100.%d"]`, i+1))
	}
	contains(t, s.page(t, "/mutes/new?alert="+id), http.StatusOK, `id="use-ioc" checked`, `id="use-asset" checked`,
		`name="ioc" value="198.51.100.3"`, "Hides 1 open alert now")
	id = s.raise(t, "Behind the proxy", "high", `"iocs":["198.18.7.1","100.64.0.1",{"type":"domain","value":"www.own.example"},
		{"type":"domain","value":"proxy.corp"},"http://10.0.0.2/a","https://evil.example/a"]`)
	contains(t, s.page(t, "/mutes/new?alert="+id), http.StatusOK, `name="ioc" value="https://evil.example/a"`)
	for _, asset := range []string{"ws-1", "ws-2"} {
		id = s.raise(t, "Joined", "high", `"affected_assets":["`+asset+`"],"iocs":["198.51.100.77"]`)
	}
	contains(t, s.page(t, "/mutes/new?alert="+id), http.StatusOK, "Hides 1 open alert now")
	for _, rest := range []string{`["ws-1"],"iocs":["198.51.100.78"]`, `["ws-2"]`} {
		id = s.raise(t, "Joined without IOC", "high", `"external_id":"one finding","affected_assets":`+rest)
	}
	contains(t, s.page(t, "/mutes/new?alert="+id), http.StatusOK, `id="use-asset" checked`, "other assets have joined")
	contains(t, s.page(t, "/mutes/new?use=title&title=Joined"), http.StatusOK, "of every host")
}

func (s analyst) previewsMostSevere(t *testing.T) {
	worst := s.raise(t, "Noise of the worst kind", "critical", `"description":""`)
	for i := range federation.MaxMuteExamples {
		s.raise(t, fmt.Sprint("Noise ", i), "low", `"description":""`)
	}
	r := s.page(t, "/mutes/new?use=title&title=Noise*&max_severity=all")
	contains(t, r, http.StatusOK, "Critical</span> 1</span>", "Low</span> 8</span>")
	if _, list, _ := strings.Cut(string(r.body), `<a class="line" href="/alerts/`); !strings.HasPrefix(list, worst) {
		t.Errorf("the critical alert is not the first: %s", list)
	}
}

func (s analyst) searchesPeriod(t *testing.T) {
	s.raise(t, "Hidden", "high", `"iocs":["192.0.2.1"]`)
	s.raise(t, "Old", "high", `"iocs":["192.0.2.2"],"observed_at":"`+time.Now().AddDate(0, 0, -40).Format(time.RFC3339)+`"`)
	s.create(t, s.secret, "/api/v1/mutes",
		`{"title":"Hidden","reason":"test","until":"`+time.Now().Add(time.Hour).Format(time.RFC3339)+`"}`)
	const search = "/search?value=192.0.2.0/24"
	contains(t, s.page(t, search), http.StatusOK, `data-alerts="2"`, `Hidden</bdi></a><span class="tag">muted`)
	contains(t, s.page(t, search+"&within=7d"), http.StatusOK, `data-alerts="1"`, "7 days ago", "within=7d")
	contains(t, s.page(t, search+"&within=90d"), http.StatusOK, `data-alerts="2"`, "90 days ago")
	_, link, _ := strings.Cut(string(s.page(t, search).body), `id="to-queue" href="`)
	link, _, _ = strings.Cut(link, `"`)
	contains(t, s.page(t, link), http.StatusOK, `aria-label="Select Old"`)
	contains(t, s.page(t, search+"&within=soon"), http.StatusOK, "24h, 7d, 30d, 90d or 365d", `>192.0.2.0/24</textarea>`)
}

func (s analyst) marksCase(t *testing.T) {
	id := s.raise(t, "Gathered", "high", `"description":""`)
	s.raise(t, "Gathered not", "high", `"description":""`)
	c := s.create(t, s.secret, "/api/v1/cases", `{"title":"Phishing wave","alert_ids":["`+id+`"]}`)
	if body := string(s.page(t, "/alerts?query=Gathered").body); strings.Count(body, "In the case Phishing wave") != 1 {
		t.Errorf("want one row with a case: %s", body)
	}
	for _, path := range []string{"/alerts/" + id, "/alerts/" + id + "?part=panel"} {
		contains(t, s.page(t, path), http.StatusOK, `href="/cases/`+c.ID+`"`)
	}
}

func (s analyst) listsOwnAlerts(t *testing.T) {
	id := s.raise(t, "Mine", "high", `"description":""`)
	contains(t, s.submit(t, "/alerts/timeline", url.Values{"id": {id}, "kind": {"owner"}}), http.StatusSeeOther)
	contains(t, s.page(t, "/alerts?owner=me"), http.StatusOK, `data-id="`+id+`"`)
	contains(t, s.page(t, "/alerts/matching?query=owner:me"), http.StatusOK, `<b id="total">1 alert`)
	for _, path := range []string{"?", "/export?format=csv&", "/groups?by=title&"} {
		contains(t, s.page(t, "/api/v1/alerts"+path+"query=owner:me"), http.StatusOK, "Mine")
	}
}
