package gateway_test

import (
	"encoding/json"
	"html"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type object = map[string]any

// document returns the OpenAPI document of s.
func document(t *testing.T, s *site) object {
	t.Helper()
	return decode[object](t, s.do(t, "GET", "/openapi.json", ""))
}

// at returns the value at a path of keys in v.
func at(t *testing.T, v any, keys ...string) any {
	t.Helper()
	for i, k := range keys {
		o, ok := v.(object)
		if !ok || o[k] == nil {
			t.Fatalf("no value at %s", strings.Join(keys[:i+1], " > "))
		}
		v = o[k]
	}
	return v
}

// walk calls visit for v and all objects inside it.
func walk(v any, path string, visit func(path string, o object)) {
	switch v := v.(type) {
	case object:
		visit(path, v)
		for k, e := range v {
			walk(e, path+"/"+k, visit)
		}
	case []any:
		for _, e := range v {
			walk(e, path+"[]", visit)
		}
	}
}

func TestOpenAPIContainsExactlyExpectedRoutes(t *testing.T) {
	doc := document(t, newWholeSite(t))
	got := []string{}
	for path, item := range at(t, doc, "paths").(object) {
		for method := range item.(object) {
			got = append(got, strings.ToUpper(method)+" "+path)
		}
	}
	slices.Sort(got)
	want := []string{
		"DELETE /api/v1/access/keys/{id}", "DELETE /api/v1/deadletters/{id}", "DELETE /api/v1/federation/trust/{site}", "DELETE /api/v1/mutes/{id}",
		"DELETE /api/v1/sharing/gates/{peer}/{direction}", "DELETE /api/v1/sites/{id}",
		"GET /api/v1/access/audit", "GET /api/v1/access/audit/verification", "GET /api/v1/access/keys",
		"GET /api/v1/access/me", "GET /api/v1/alerts", "GET /api/v1/alerts/export", "GET /api/v1/alerts/groups", "GET /api/v1/alerts/{id}", "GET /api/v1/alerts/{id}/assets",
		"GET /api/v1/alerts/{id}/deliveries", "GET /api/v1/alerts/{id}/occurrences", "GET /api/v1/alerts/{id}/related", "GET /api/v1/alerts/{id}/timeline",
		"GET /api/v1/cases", "GET /api/v1/cases/{id}", "GET /api/v1/cases/{id}/values",
		"GET /api/v1/deadletters", "GET /api/v1/deadletters/{id}", "GET /api/v1/erasures/{id}", "GET /api/v1/events", "GET /api/v1/federation/deliveries",
		"GET /api/v1/federation/drills", "GET /api/v1/federation/trust", "GET /api/v1/files/{sha256}", "GET /api/v1/indicators",
		"GET /api/v1/indicators/values",
		"GET /api/v1/links", "GET /api/v1/links/{id}", "GET /api/v1/links/{id}/history", "GET /api/v1/mutes", "GET /api/v1/notifications/targets", "GET /api/v1/policy", "GET /api/v1/policy/files/{path}", "GET /api/v1/problems", "GET /api/v1/reports/shift", "GET /api/v1/search", "GET /api/v1/sharing/gates",
		"GET /api/v1/sites", "GET /api/v1/sites/{id}", "GET /api/v1/system/topology",
		"GET /health", "GET /health/live", "GET /health/ready", "GET /metrics", "PATCH /api/v1/alerts/{id}",
		"PATCH /api/v1/sharing/gates/{peer}/{direction}", "POST /api/v1/access/keys", "POST /api/v1/alerts", "POST /api/v1/alerts/batch", "POST /api/v1/alerts/status", "POST /api/v1/alerts/{id}/timeline",
		"POST /api/v1/cases", "POST /api/v1/cases/{id}/indicators", "POST /api/v1/cases/{id}/timeline",
		"POST /api/v1/deadletters/{id}/retry", "POST /api/v1/erasures", "POST /api/v1/federation/drills", "POST /api/v1/files",
		"POST /api/v1/indicators", "POST /api/v1/indicators/import",
		"POST /api/v1/indicators/withdraw", "POST /api/v1/ingest", "POST /api/v1/mutes",
		"POST /api/v1/policy", "POST /api/v1/policy/try",
		"POST /api/v1/sharing/preview",
		"PUT /api/v1/federation/trust/{site}", "PUT /api/v1/sharing/gates/{peer}/{direction}", "PUT /api/v1/system/agents",
		"PUT /api/v1/problems/{id}/known", "DELETE /api/v1/problems/{id}/known",
		"GET /api/v1/functions", "GET /api/v1/functions/{name}", "PUT /api/v1/functions/{name}",
		"DELETE /api/v1/functions/{name}", "POST /api/v1/functions/{name}/replay", "POST /api/v1/functions/{name}/calls",
		"GET /api/v1/functions/{name}/releases", "POST /api/v1/functions/{name}/releases",
		"POST /api/v1/functions/{name}/rollback", "POST /api/v1/functions/{name}/withdraw",
		"GET /api/v1/functions/{name}/approval", "POST /api/v1/functions/{name}/approval",
		"GET /api/v1/functions/{name}/calls/{id}", "GET /api/v1/functions/{name}/event", "GET /api/v1/alerts/{id}/results",
		"POST /services/collector/event", "POST /services/collector/raw", "GET /services/collector/health",
		"GET /api/v1/sources", "GET /api/v1/sources/rejected",
		"GET /api/v1/access/people", "POST /api/v1/access/people", "PATCH /api/v1/access/people/{name}",
		"DELETE /api/v1/access/people/{name}", "POST /api/v1/access/people/{name}/reset",
		"GET /api/v1/federation/certificates",
		"DELETE /api/v1/federation/certificates/{site}",
		"POST /api/v1/federation/invitations",
		"POST /api/v1/sources/{name}/test",
		"POST /api/v1/notifications/targets/{name}/test",
		"POST /api/v1/sharing/gates/{peer}/{direction}/preview",
	}
	slices.Sort(want)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("routes (-want +got):\n%s", diff)
	}
}

func TestOpenAPIDocumentIsValid(t *testing.T) {
	doc := document(t, newWholeSite(t))
	if doc["openapi"] != "3.1.0" || at(t, doc, "info", "title") == "" || at(t, doc, "info", "version") != "1.2.3" {
		t.Errorf("openapi %v, info %v", doc["openapi"], doc["info"])
	}
	schemas := at(t, doc, "components", "schemas").(object)
	used := map[string]bool{}
	types := []string{"string", "integer", "number", "boolean", "array", "object", "null"}
	walk(doc, "", func(path string, o object) {
		if strings.Contains(path, "/examples") || strings.HasSuffix(path, "/properties") {
			return
		}
		if ref, ok := o["$ref"].(string); ok {
			name, local := strings.CutPrefix(ref, "#/components/schemas/")
			used[name] = true
			if !local || schemas[name] == nil {
				t.Errorf("%s refers to the unknown schema %q", path, ref)
			}
		}
		if !strings.Contains(strings.ToLower(path), "schema") {
			return
		}
		switch typ := o["type"].(type) {
		case string:
			if !slices.Contains(types, typ) {
				t.Errorf("%s has the type %q", path, typ)
			}
			if typ == "array" && o["items"] == nil {
				t.Errorf("%s is an array without items", path)
			}
		case []any:
			for _, one := range typ {
				if name, ok := one.(string); !ok || !slices.Contains(types, name) {
					t.Errorf("%s has the type %v", path, typ)
				}
			}
		}
	})
	for name, schema := range schemas {
		if !used[name] {
			t.Errorf("unused schema %s", name)
		}
		for field, p := range at(t, schema, "properties").(object) {
			if d, _ := p.(object)["description"].(string); d == "" {
				t.Errorf("%s.%s has no description", name, field)
			}
		}
	}
	ids := map[any]string{}
	for path, item := range at(t, doc, "paths").(object) {
		for method, op := range item.(object) {
			where := method + " " + path
			o := op.(object)
			for _, key := range []string{"operationId", "summary", "description"} {
				if o[key] == nil {
					t.Errorf("%s has no %s", where, key)
				}
			}
			if other, ok := ids[o["operationId"]]; ok {
				t.Errorf("%s and %s have the same operationId", where, other)
			}
			ids[o["operationId"]] = where
			success := false
			for status, r := range at(t, o, "responses").(object) {
				success = success || strings.HasPrefix(status, "2")
				if r.(object)["description"] == nil {
					t.Errorf("%s: the response %s has no description", where, status)
				}
			}
			if !success {
				t.Errorf("%s has no successful response", where)
			}
			declared := []string{}
			params, _ := o["parameters"].([]any)
			for _, p := range params {
				param := p.(object)
				if param["in"] == "path" {
					declared = append(declared, "{"+param["name"].(string)+"}")
				}
				if param["schema"] == nil || param["description"] == nil {
					t.Errorf("%s: the parameter %v has no schema or description", where, param["name"])
				}
			}
			if got := regexp.MustCompile(`\{[^}]+\}`).FindAllString(path, -1); !slices.Equal(got, declared) &&
				len(got)+len(declared) > 0 {
				t.Errorf("%s declares the path parameters %v", where, declared)
			}
		}
	}
}

func TestOpenAPIDescribesAllFieldsOfNewAlerts(t *testing.T) {
	doc := document(t, newWholeSite(t))
	fields := at(t, doc, "components", "schemas", "NewAlert", "properties").(object)
	want := []string{"affected_assets", "asset_type", "changed_at", "closed", "description", "ended_at",
		"external_id", "former",
		"former_assets", "former_iocs", "former_title",
		"incident", "inner", "iocs", "mitre_techniques", "observed_at", "older", "raw_log", "series", "severity",
		"source", "title", "tlp"}
	if diff := cmp.Diff(want, slices.Sorted(maps.Keys(fields))); diff != "" {
		t.Errorf("fields (-want +got):\n%s", diff)
	}
	if got := at(t, fields, "title", "maxLength"); got != float64(federation.MaxTitle) {
		t.Errorf("maximum length of a title: %v", got)
	}
	if got := at(t, fields, "severity", "enum").([]any); len(got) != len(federation.Severities()) {
		t.Errorf("severities: %v", got)
	}
	if diff := cmp.Diff([]any{"clear", "green", "amber", "amber+strict", "red"}, at(t, fields, "tlp", "enum")); diff != "" {
		t.Errorf("labels (-want +got):\n%s", diff)
	}
	shapes := []any{}
	for _, s := range at(t, fields, "iocs", "oneOf").([]any) {
		shapes = append(shapes, s.(object)["type"])
	}
	if diff := cmp.Diff([]any{"array", "array", "object"}, shapes); diff != "" {
		t.Errorf("shapes of IOCs (-want +got):\n%s", diff)
	}
}

func TestOpenAPIExamplesAreAccepted(t *testing.T) {
	s := newWholeSite(t)
	answers(t, s, problems.Mark, func(m problems.Marking) (problems.Problem, error) {
		return problems.Problem{ID: m.ID}, m.Mark.Validate()
	})
	answers(t, s, ask.ReleaseFunction, func(ask.NewRelease) (o ask.ReleaseOverview, _ error) { return o, nil })
	answers(t, s, ask.RollBackFunction, func(ask.ReleaseTarget) (o ask.ReleaseOverview, _ error) { return o, nil })
	answers(t, s, ask.WithdrawFunction, func(ask.ReleaseTarget) (o ask.ReleaseOverview, _ error) { return o, nil })
	answers(t, s, ask.ApproveRelease, func(ask.ReleaseApproval) (r federation.FollowedRelease, _ error) { return r, nil })
	examples := 0
	for path, item := range at(t, document(t, s), "paths").(object) {
		for method, op := range item.(object) {
			if op.(object)["requestBody"] == nil || path == "/api/v1/files" { // its body is the file
				continue
			}
			for name, e := range at(t, op, "requestBody", "content", "application/json", "examples").(object) {
				body, err := json.Marshal(at(t, e, "value"))
				if err != nil {
					t.Fatal(err)
				}
				examples++
				r := s.do(t, strings.ToUpper(method), strings.NewReplacer("cases/{id}", "cases/"+caseID, "{id}", "alert-1", "{site}", "site-b", "{peer}", "site-b",
					"{direction}", "outbound", "{name}", "owner").Replace(path), string(body))
				if r.status >= 300 || strings.Contains(string(r.body), "warnings") {
					t.Errorf("%s %s, example %s: %d %s", method, path, name, r.status, r.body)
				}
			}
		}
	}
	if examples < 5 {
		t.Errorf("only %d examples", examples)
	}
}

func TestPagesUseNoExternalResources(t *testing.T) {
	s := newWholeSite(t)
	for _, path := range []string{"/", "/matrix", "/alerts", "/alerts/alert-1", "/deliveries", "/docs"} {
		r := s.do(t, "GET", path, "")
		page := string(r.body)
		if r.status != http.StatusOK || r.header.Get("Content-Type") != "text/html; charset=utf-8" {
			t.Fatalf("%s: status %d, %s", path, r.status, r.header.Get("Content-Type"))
		}
		for _, m := range regexp.MustCompile(`(?:href|src|data|content|srcset)="([^"]*)"`).FindAllStringSubmatch(page, -1) {
			switch link := html.UnescapeString(m[1]); {
			case strings.Contains(link, "//"):
				t.Errorf("%s refers to another host: %s", path, link)
			case strings.HasPrefix(link, "#"):
				if !strings.Contains(page, `id="`+link[1:]+`"`) {
					t.Errorf("%s has no anchor %s", path, link)
				}
			case strings.HasPrefix(link, "/"):
				if got := s.do(t, "GET", link, ""); got.status >= 400 && link != "/health" && link != "/sites/site-b" { // the fake functions do not know it
					t.Errorf("%s links to %s, which returns %d", path, link, got.status)
				}
			}
		}
		// The site serves the only script.
		page = regexp.MustCompile(`<script type="module" src="/assets/console\.js\?v=[0-9a-f]+"></script>`).ReplaceAllString(page, "")
		for _, forbidden := range []string{"<script", "style=", "<style", "<no value>", "ZgotmplZ", "onclick"} {
			if strings.Contains(page, forbidden) {
				t.Errorf("%s contains %s", path, forbidden)
			}
		}
	}
	if css := string(s.do(t, "GET", "/assets/style.css", "").body); strings.Contains(css, "url(") ||
		strings.Contains(css, "@import") {
		t.Error("the style sheet loads other files")
	}
}

func TestDocsPageContainsAllOperationsFieldsAndProblems(t *testing.T) {
	s := newWholeSite(t)
	page := html.UnescapeString(string(s.do(t, "GET", "/docs", "").body))
	doc := document(t, s)
	for path, item := range at(t, doc, "paths").(object) {
		for method, op := range item.(object) {
			start := strings.Index(page, `<h3 id="`+at(t, op, "operationId").(string)+`">`)
			if start < 0 {
				t.Errorf("the page lacks %s %s", method, path)
				continue
			}
			article, _, _ := strings.Cut(page[start:], "</article>")
			want := []string{strings.ToUpper(method), "<code>" + path + "</code>", at(t, op, "description").(string), "curl -s"}
			for status := range at(t, op, "responses").(object) {
				want = append(want, `<th scope="row">`+status+"</th>")
			}
			params, _ := op.(object)["parameters"].([]any)
			for _, p := range params {
				want = append(want, "<code>"+at(t, p, "name").(string)+"</code>")
			}
			for _, w := range want {
				if !strings.Contains(article, w) {
					t.Errorf("%s %s: the page lacks %q", method, path, w)
				}
			}
		}
	}
	for name, schema := range at(t, doc, "components", "schemas").(object) {
		for field := range at(t, schema, "properties").(object) {
			if !strings.Contains(page, "<code>"+field+"</code>") {
				t.Errorf("the page lacks %s.%s", name, field)
			}
		}
	}
	for _, c := range fault.Codes() {
		if !strings.Contains(page, `id="problem-`+string(c)+`"`) {
			t.Errorf("the page lacks the anchor of the problem %s", c)
		}
	}
}

func TestDocsExamplesHavePlaceholdersForIDs(t *testing.T) {
	page := html.UnescapeString(string(newWholeSite(t).do(t, "GET", "/docs", "").body))
	for _, want := range []string{
		"/api/v1/alerts/ALERT-ID'", "/api/v1/alerts/ALERT-ID/deliveries'", "/api/v1/cases/CASE-ID'", "/api/v1/links/LINK-ID/history'",
		"/api/v1/deadletters/DEAD-LETTER-ID'", "/api/v1/deadletters/DEAD-LETTER-ID/retry'",
	} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %s", want)
		}
	}
}

func TestEmptyConsolePagesShowFirstSteps(t *testing.T) {
	s := newWholeSite(t)
	for path, wants := range map[string][]string{
		"/":       {"Site A</a>", "site-a", `href="/settings"`, `href="/alerts"`, "auroramesh demo"},
		"/alerts": {"No alerts need work", "auroramesh ingest FILE"},
	} {
		page := string(s.do(t, "GET", path, "").body)
		for _, want := range wants {
			if !strings.Contains(page, want) {
				t.Errorf("%s lacks %q", path, want)
			}
		}
	}
}

func TestRefreshReturnsOnlyTheLivePartOfAPage(t *testing.T) {
	s := newWholeSite(t)
	for _, path := range []string{"/?part=live", "/matrix?part=live", "/alerts?part=live&severity=high"} {
		r := s.do(t, "GET", path, "")
		if r.status != http.StatusOK || strings.Contains(string(r.body), "<html") ||
			strings.Contains(string(r.body), "part=live") {
			t.Errorf("%s returns %d: %s", path, r.status, r.body)
		}
	}
}

func TestUnfinishedSearchSaysHowFarItSearched(t *testing.T) {
	s := newSite(t, ":8000")
	answers(t, s, ask.CountWork, noOpenAlerts)
	answers(t, s, ask.QueryAlerts, func(q ask.QueryRequest) (federation.QueryPage, error) {
		if q.Query != `"x"` && q.Query != "status:needs_work is:watched" { // the second one is a counter
			t.Errorf("the search %s does not include closed alerts", q.Query)
		}
		return federation.QueryPage{QueryTotal: federation.QueryTotal{More: true, SearchedTo: &noon}}, q.Validate()
	})
	first := string(s.do(t, "GET", "/alerts?q=x", "").body)
	if !strings.Contains(first, "Searching…") || strings.Contains(first, "No matching") {
		t.Errorf("the first page does not say that the search goes on: %s", first)
	}
	page := html.UnescapeString(string(s.do(t, "GET", "/alerts?q=x&part=live", "").body))
	next := `data-next="/alerts?query=` + url.QueryEscape(`"x" received:<=2026-01-31T12:00:00Z`) + `"`
	for _, want := range []string{"No matching alerts so far", "Searched back to", next} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %s: %s", want, page)
		}
	}
}

func TestMyWorkSaysThatItsSearchIsUnfinished(t *testing.T) {
	s := newSite(t, ":8000")
	answers(t, s, ask.QueryAlerts, func(ask.QueryRequest) (federation.QueryPage, error) {
		return federation.QueryPage{QueryTotal: federation.QueryTotal{More: true, SearchedTo: &noon}}, nil
	})
	named := s.do(t, "POST", "/person", "name=ana", "Content-Type", form)
	cookie, _, _ := strings.Cut(named.header.Get("Set-Cookie"), ";")
	s.do(t, "GET", "/work", "", "Cookie", cookie).is(t, 200, "This list may be incomplete", "Show in the queue")
}

func TestErrorPageShowsReason(t *testing.T) {
	s := newSite(t, ":8000") // without functions
	for path, want := range map[string]struct {
		status int
		text   string
	}{
		"/":                       {http.StatusServiceUnavailable, "topologyquery"},
		"/alerts":                 {http.StatusServiceUnavailable, "alertquery"},
		"/alerts?severity=worst":  {http.StatusUnprocessableEntity, "Invalid request"},
		"/alerts?within=ages":     {http.StatusUnprocessableEntity, "Invalid request"},
		"/alerts?sort=colour":     {http.StatusUnprocessableEntity, "Invalid request"},
		"/alerts?after=somewhere": {http.StatusUnprocessableEntity, "Invalid request"},
	} {
		r := s.do(t, "GET", path, "")
		if r.status != want.status || !strings.Contains(string(r.body), want.text) ||
			!strings.Contains(string(r.body), `role="alert"`) {
			t.Errorf("%s returns %d: %s", path, r.status, r.body)
		}
	}
}
