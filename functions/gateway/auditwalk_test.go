package gateway_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/functions/internal/queueview"
	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// unchangingRoutes are the routes that store nothing, although their method is not GET.
var unchangingRoutes = []string{
	"OPTIONS /services/collector/event/1.0", "POST /person", "POST /search", "POST /policy/try", "POST /api/v1/policy/try",
	"POST /api/v1/sharing/preview", "POST /api/v1/sharing/gates/{peer}/{direction}/preview",
}

// auditWalk sends requests to a real site, and compares their audit records. In both, $NAME is an ID from ids. Each
// text that must stay out of the log contains the word "classified".
type auditWalk struct {
	*peopleSite
	t       *testing.T
	session string
	ids     map[string]string
	visited map[string]bool
	// measure sends each request if it is set. The site then has other data, so the records are not compared.
	measure func(request string, send func())
	// followReleases runs the schedule that follows releases, if a measurement has paused it.
	followReleases func()
}

func startAuditWalk(t *testing.T) *auditWalk { return newAuditWalk(t, startPeopleSite(t)) }

func newAuditWalk(t *testing.T, s *peopleSite) *auditWalk {
	return &auditWalk{s, t, s.person(t, "chief", access.RoleAdmin), map[string]string{
		"UNTIL": time.Now().Add(time.Hour).UTC().Format(time.RFC3339),
	}, map[string]bool{}, nil, func() {}}
}

var walkVariable = regexp.MustCompile(`\$[A-Z]+`)

// step sends "METHOD PATH", and expects exactly these records. An unknown $NAME in them is set to the recorded ID.
func (w *auditWalk) step(request, body string, want ...string) response {
	w.t.Helper()
	expand := func(text string) string {
		return walkVariable.ReplaceAllStringFunc(text, func(name string) string { return cmp.Or(w.ids[name[1:]], name) })
	}
	method, path, _ := strings.Cut(expand(request), " ")
	media, n := "application/x-www-form-urlencoded", w.requests.Add(1)
	if json.Valid([]byte(body)) {
		media = "application/json"
	} else if strings.HasPrefix(body, "--part") {
		media = "multipart/form-data; boundary=part"
	}
	var r response
	send := func() {
		r = w.do(w.t, method, path, expand(body), "Content-Type", media, "Cookie", w.session,
			"X-Request-Id", fmt.Sprint("step-", n))
	}
	if w.measure == nil {
		send()
	} else {
		w.measure(request, send)
	}
	var got []string
	for _, e := range slices.Backward(w.find("")) {
		if e.RequestID != fmt.Sprint("step-", n) {
			continue
		}
		w.visited[e.Action] = w.visited[e.Action] || e.Verb != "" && e.Object != "" && e.Name != ""
		if len(got) < len(want) {
			if name := walkVariable.FindString(expand(want[len(got)])); name != "" {
				w.ids[name[1:]] = e.ObjectIDs
				if strings.HasSuffix(want[len(got)], "="+name) { // the last detail
					w.ids[name[1:]] = e.Details[strings.LastIndex(e.Details, "=")+1:]
				}
			}
		}
		got = append(got, recordText(e))
	}
	if got, want := strings.Join(got, "\n"), expand(strings.Join(want, "\n")); got != want && w.measure == nil {
		w.t.Errorf("%s: %d %.300s\ngot  %s\nwant %s", request, r.status, r.body, got, want)
	}
	return r
}

func recordText(e access.Record) string {
	text := strings.TrimSpace(e.Verb + " " + e.Object + " " + e.ObjectIDs)
	if e.Details != "" {
		text += ": " + e.Details
	}
	if e.Result >= 400 {
		text += fmt.Sprintf(" (%d)", e.Result)
	}
	return text
}

func (w *auditWalk) find(text string) []access.Record {
	w.t.Helper()
	records, _, err := w.store.FindAudit(w.t.Context(), accessdb.AuditQuery{Text: text})
	if err != nil {
		w.t.Fatal(err)
	}
	return records
}

func (w *auditWalk) raise(name, label string) {
	w.t.Helper()
	w.step("POST /api/v1/alerts", `{"title":"classified `+name+`","severity":"high","source":"edr","tlp":"`+label+
		`","iocs":["classified.example.net"]}`, "raise alert $"+name)
}

func TestEachChangingRouteRecordsVerbAndObject(t *testing.T) {
	w := startAuditWalk(t)
	w.alerts()
	w.cases()
	w.indicators()
	w.sharing()
	w.functions()
	w.sites()
	w.erasures()
	w.access()
	// TestSignInAtIssuerIsAudited calls this route, which needs an issuer.
	w.visited["GET /sign-in/callback"] = true
	w.visited["GET /sign-in/owner"] = true // it needs a command; see TestLinkOfOwnerSignsInOnceAtEachSiteOfMachine
	for _, route := range gateway.Patterns() {
		isAudited, hasWords := gateway.AuditOf(route)
		changes := !strings.HasPrefix(route, "GET ") && !slices.Contains(unchangingRoutes, route)
		if (changes || isAudited || hasWords) && (!hasWords || !w.visited[route]) {
			t.Errorf("%s needs a verb and an object in auditroutes.go, and a step in this test", route)
		}
	}
	for _, text := range []string{"classified", password, w.ids["SECRET"]} {
		if found := w.find(text); len(found) > 0 {
			t.Errorf("the audit log contains %q: %+v", text, found)
		}
	}
	if v, err := w.store.VerifyAudit(t.Context(), nil); err != nil || v.Broken != nil {
		t.Errorf("verification: %+v, %v", v.Broken, err)
	}
}

func (w *auditWalk) alerts() {
	w.raise("A", "amber")
	w.raise("B", "red")
	w.step("PATCH /api/v1/alerts/$A", `{"status":"resolved","reason":"classified"}`, "close alert $A: status=resolved")
	w.step("POST /alerts/status", "id=$B&status=resolved&reason=classified", "close alert $B: status=resolved")
	w.step("POST /api/v1/alerts/status", `{"query":"classified","status":"new"}`, "reopen alert $A, $B: status=new; by_query=true")
	w.step("POST /alerts/matching", "query=classified&status=triaged&seen_at=$UNTIL", "change alert $A, $B: status=triaged; by_query=true")
	w.step("POST /api/v1/alerts/$A/timeline", `{"kind":"note","text":"classified"}`, "add note to alert $A: entry=$NOTE")
	w.step("POST /alerts/timeline", "id=$A&id=$B&kind=owner", "assign alert $A: owner=chief", "assign alert $B: owner=chief")
	w.step("POST /alerts/timeline", "id=$A&unassign=1", "unassign alert $A")
	w.step("POST /alerts/$B/edit", "title=classified+too&seen_title=classified+B", "change alert $B: fields=title")
	w.step("GET /api/v1/alerts/$A/timeline", "").is(w.t, 200, `"id":"`+w.ids["NOTE"]+`"`)
	w.step("POST /api/v1/files", "classified", "upload file $FILE")
	w.step("POST /alerts/evidence", "--part\r\nContent-Disposition: form-data; name=id\r\n\r\n$A\r\n--part\r\n"+
		"Content-Disposition: form-data; name=file; filename=classified\r\n\r\nclassified\r\n--part--\r\n", "attach file to alert $A: entry=$EVIDENCE")
	w.step("GET /api/v1/files/$FILE?name=classified", "", "download file $FILE")
	w.step("GET /files/$FILE", "", "download file $FILE")
	w.step("GET /api/v1/alerts/export", "", "export alerts $B, $A: format=csv; alerts=2; restricted=1")
	w.step("GET /api/v1/alerts/export?format=cef&q=classified", "", "export alerts $B, $A: format=cef; by_query=true; alerts=2; restricted=1")

	const record = `{"title":"classified","severity":"low","source":"ids"}`
	w.step("POST /api/v1/alerts/batch", "["+record+"]", "raise alert")
	w.step("POST /api/v1/ingest", record, "raise alert")
	for _, version := range []string{"", "/1.0"} {
		w.step("POST /services/collector"+version, `{"event":`+record+`}`, "raise alert")
		w.step("POST /services/collector/event"+version, `{"event":`+record+`}`, "raise alert")
		w.step("POST /services/collector/raw"+version, record, "raise alert")
	}

	w.ids["DAY"] = time.Now().UTC().AddDate(0, 0, 2).Format(time.DateOnly)
	w.step("POST /api/v1/mutes", `{"title":"classified x","reason":"classified","until":"$UNTIL"}`, "add mute rule $M: fields=title; until=$UNTIL")
	w.step("POST /mutes", "use=title&title=classified+y&reason=classified&until=$DAY", "add mute rule $N: fields=title; until="+w.ids["DAY"]+"T23:59:59Z; max_severity=high")
	w.step("DELETE /api/v1/mutes/$M", "", "delete mute rule $M")
	w.step("POST /mutes/delete", "id=$N", "delete mute rule $N")
}

func (w *auditWalk) cases() {
	w.step("POST /api/v1/cases", `{"title":"classified","alert_ids":["$A"]}`, "open case $C: alerts=$A")
	w.step("POST /cases", "title=classified&id=$B", "open case $D: alerts=$B")
	w.step("POST /api/v1/cases/$C/timeline", `{"kind":"note","text":"classified"}`, "add note to case $C: entry=$FIRST")
	w.step("POST /cases/$C", "kind=note&text=classified", "add note to case $C: entry=$SECOND")
	w.step("POST /api/v1/cases/$C/indicators", `{"values":["classified.example.net"],"reason":"classified","confirm":true}`,
		"add indicators $WATCHED: values=1; case=$C; confirm=true")
	w.step("POST /cases/$D/close", "verdict=true_positive&reason=classified&close_alerts=1",
		"close case $D: verdict=true_positive", "close alert $B: status=resolved; case=$D")
	w.step("GET /cases/$C/export", "", "export case $C: format=zip")
	w.step("GET /api/v1/cases/$C", "", "export case $C: format=json")
}

func (w *auditWalk) indicators() {
	const items = `"items":[{"value":"classified.example.org"}]`
	w.step("POST /api/v1/indicators", `{"reason":"classified",`+items+`}`, "add indicators $ORG: values=1")
	w.step("POST /api/v1/indicators/withdraw", `{`+items+`}`, "withdraw indicators $ORG: values=1")
	w.step("POST /api/v1/indicators/import", `{"list":"feed",`+items+`}`, "import indicators feed: values=1")
	w.step("POST /indicators", "values=classified.example.com&reason=classified&until=$DAY", "add indicators $I: values=1")
	w.step("GET /indicators?q=example.com", "").is(w.t, 200, "/settings/audit?q="+w.ids["I"])
	w.step("POST /indicators/withdraw", "id=$I", "withdraw indicators $I: values=1")
	w.step("POST /indicators/restore", "id=$I", "add indicators $AGAIN: values=1; confirm=true")
	w.step("POST /api/v1/indicators", `{"reason":"classified","tlp":"red","items":[{"value":"red.example.org"}]}`, "add indicators: values=1")
	w.step("GET /api/v1/indicators?q=classified", "", "export indicators: format=json")
	w.step("GET /api/v1/indicators/values?type=domain", "", "export indicators: format=block list")
	taxii := decode[struct{ Collections []struct{ ID string } }](w.t, w.step("GET /taxii2/mesh/collections/", ""))
	w.ids["T"] = taxii.Collections[0].ID
	w.step("GET /taxii2/mesh/collections/$T/objects/", "", "export indicators $T: format=stix")
}

func (w *auditWalk) sharing() {
	const gate = "/api/v1/sharing/gates/site-b/outbound"
	const set = "set gate site-b/outbound: min_severity=low; sources=(not set); except_sources=edr; strip_iocs=(not set)"
	w.step("PUT "+gate, `{"min_severity":"low","except_sources":["edr"]}`, set)
	w.step("POST /settings/sharing/site-b/outbound", "min_severity=low&except_sources=edr", set)
	w.step("PATCH "+gate, `{"sources":["ids"]}`, "set gate site-b/outbound: sources=ids")
	w.step("DELETE "+gate, "", "reset gate site-b/outbound")
	w.step("POST /api/v1/files", "name: one\n", "upload file $ONE")
	w.step("POST /api/v1/policy", `{"files":[{"path":"policy.yaml","sha256":"$ONE","size":10}]}`, "publish policy one: files=1")
	w.step("POST /api/v1/files", "name: two\n", "upload file $TWO")
	w.step("POST /policy", "path=policy.yaml&sha256=$TWO&size=10", "publish policy two: files=1")
}

func (w *auditWalk) functions() {
	w.step("PUT /api/v1/functions/lookup", `{"on":["alert","demand"],"query":"classified"}`, "save function lookup: on=alert, demand")
	w.step("POST /api/v1/functions/lookup/calls", `{"alert_id":"$A"}`, "call function lookup: alert=$A")
	w.step("POST /functions/calls", "name=lookup&id=$A", "call function lookup: alert=$A")
	w.step("POST /api/v1/functions/lookup/replay", `{"query":"classified"}`, "replay function lookup")
	w.step("DELETE /api/v1/functions/lookup", "", "remove function lookup")
	w.releases()
}

func (w *auditWalk) releases() {
	const path = "/api/v1/functions/lookup"
	w.step("PUT "+path, `{"on":["demand"],"from":"site-a"}`, "save function lookup: on=demand; from=site-a")
	for _, c := range []struct{ file, version, approval, body string }{
		{"$ONE", "$FIRST", "POST " + path + "/approval", `{"digest":"$FIRST"}`},
		{"$TWO", "$SECOND", "POST /functions/lookup/approval", "digest=$SECOND"},
	} {
		files := []federation.PolicyFile{{Path: "run", SHA256: w.ids[c.file[1:]]}}
		w.ids[c.version[1:]] = federation.Release{Files: files}.Version()
		w.step("POST "+path+"/releases", `{"to":["site-a"],"files":[{"path":"run","sha256":"`+c.file+`","size":10}]}`,
			"release function lookup: version="+c.version+"; to=site-a").is(w.t, 200)
		natstest.Eventually(w.t, "the release waits", func() bool {
			w.followReleases()
			return strings.Contains(string(w.do(w.t, "GET", path+"/releases", "", "Cookie", w.session).body), `"waiting"`)
		})
		if r := w.step(c.approval, c.body, "approve release of function lookup: version="+c.version); r.status >= 400 {
			w.t.Errorf("%s: %d %s", c.approval, r.status, r.body)
		}
	}
	w.step("POST "+path+"/rollback", "{}", "roll back function lookup: version=$FIRST; to=site-a")
	w.step("POST "+path+"/withdraw", "{}", "withdraw function lookup: to=site-a")
}

// sites also covers changes that their functions reject: the site has no authority, peer, source, target or dead letter.
func (w *auditWalk) sites() {
	w.step("PUT /api/v1/federation/trust/site-b", `{"key":"`+keyB+`"}`, "pin signing key site-b: public_key="+keyB)
	w.step("DELETE /api/v1/federation/trust/site-b", "", "unpin signing key site-b")
	w.step("PUT /api/v1/system/agents", `{"total":5,"online":4}`, "set agents: total=5; online=4")
	w.step("POST /api/v1/federation/drills", `{"run":"1k3","link":"link-site-a-site-b","running":true,"raised_meanwhile":0,
		"raised":0,"fault":"cut","rate":1,"fault_at":"2026-03-01T12:00:00Z","healed_at":"2026-03-01T12:00:15Z","timeout_seconds":60,
		"converged":true,"waiting":false,"converged_seconds":null,"directions":[],"detections":[]}`, "save drill 1k3")
	w.step("POST /api/v1/federation/invitations", `{"site_id":"site-c"}`, "invite site site-c (503)")
	w.step("POST /settings/sites", "site_id=site-c", "invite site site-c (503)")
	w.step("DELETE /api/v1/federation/certificates/site-c", "", "revoke site site-c (503)")
	w.step("POST /settings/sites/site-c/revoke", "", "revoke site site-c (503)")
	w.step("DELETE /api/v1/sites/site-c", "", "forget site site-c (404)")
	w.step("POST /api/v1/deadletters/7/retry", "", "retry dead letter 7 (404)")
	w.step("DELETE /api/v1/deadletters/7", "", "delete dead letter 7 (404)")
	w.step("POST /deliveries/letters", "id=7&do=drop", "delete dead letter 7 (404)")
	w.step("PUT /api/v1/problems/site-c.hold/known", `{"reason":"classified"}`, "mark problem site-c.hold (404)")
	w.step("POST /settings/problems/site-c.hold/mark", "reason=classified&until=99d", "mark problem site-c.hold (422)")
	w.step("DELETE /api/v1/problems/site-c.hold/known", "", "unmark problem site-c.hold (404)")
	w.step("POST /settings/problems/site-c.hold/unmark", "", "unmark problem site-c.hold (404)")
	w.step("POST /api/v1/sources/ids/test", "", "test source ids (404)")
	w.step("POST /settings/sources/ids/test", "", "test source ids (404)")
	w.step("POST /api/v1/notifications/targets/pager/test", "", "test target pager (404)")
	w.step("POST /settings/notifications/pager/test", "", "test target pager (404)")
}

func (w *auditWalk) erasures() {
	w.step("POST /api/v1/erasures", `{"target":"alert","id":"$A","reason":"classified"}`, "erase alert $A")
	w.step("POST /erasures", "target=alert&id=$B&reason=classified", "erase alert $B")
}

func (w *auditWalk) access() {
	made := decode[access.MadeKey](w.t, w.step("POST /api/v1/access/keys", `{"name":"ids","scopes":["alerts:raise"]}`,
		"create api key $K: name=ids; scopes=alerts:raise"))
	w.ids["SECRET"] = made.Secret
	w.step("DELETE /api/v1/access/keys/$SECRET", "", "revoke api key REDACTED (404)")
	w.step("POST /settings/keys/$K/replace", "", "create api key $L: name=ids; scopes=alerts:raise", "revoke api key $K")
	w.step("DELETE /api/v1/access/keys/$L", "", "revoke api key $L")
	w.step("POST /settings/keys", "name=edr&scopes=alerts:raise", "create api key $O: name=edr; scopes=alerts:raise")
	w.step("POST /settings/keys/$O/revoke", "", "revoke api key $O")

	w.step("POST /api/v1/access/people", `{"name":"day","role":"viewer"}`, "add person day: role=viewer")
	w.step("POST /settings/people", "name=night&role=viewer", "add person night: role=viewer")
	w.step("PATCH /api/v1/access/people/day", `{"role":"analyst"}`, "change person day: role=analyst")
	w.step("POST /settings/people/night/role", "role=analyst", "change person night: role=analyst")
	w.step("POST /api/v1/access/people/day/reset", "", "reset person day")
	w.step("POST /settings/people/night/reset", "", "reset person night")
	w.step("DELETE /api/v1/access/people/day", "", "remove person day")
	w.step("POST /settings/people/night/remove", "", "remove person night")
	w.step("GET /api/v1/access/audit", "", "export audit records")

	w.step("POST /sign-out", "", "close session")
	w.session = ""
	_, token, _ := strings.Cut(w.link(w.t, "late", access.RoleAnalyst), "?")
	w.step("POST /sign-in/link", token+"&password="+password+"&repeated="+password, "set password")
	w.step("POST /sign-in", "stay=on&key="+w.key(w.t, access.Admin), "open session (401)")
	w.step("POST /sign-in", "name=classified&password=classified", "open session (401)")
	w.session = w.step("POST /sign-in", "name=late&password="+password, "open session").session(w.t)
	w.step("POST /account/factor", "current=classified", "set second factor (422)")
	w.session = w.step("POST /account/no-factor", "current="+password, "remove second factor").session(w.t)
	w.session = w.step("POST /account/password", "current="+password+"&password=classified+words&repeated=classified+words",
		"set password").session(w.t)
}

func TestSignInAtIssuerIsAudited(t *testing.T) {
	g, issuer := newSiteWithIssuer(t)
	cookie, back := g.begin(t, issuer, "/")
	g.do(t, "GET", back.RequestURI(), "", "Cookie", cookie)
	if all := g.audited(); len(all) != 1 || recordText(access.Record{Entry: g.audit[0]}) != "open session" {
		t.Errorf("the records are %+v", g.audit)
	}
}

func TestAuditLogTellsAttemptsFromChanges(t *testing.T) {
	w := startAuditWalk(t)
	w.raise("A", "red")
	w.raise("B", "red")
	w.step("POST /alerts/status", "id=$A&id=$B@2020-01-01T00:00:00Z&status=resolved",
		"close alert $A: status=resolved", "close alert $B: status=resolved (409)")
	w.step("POST /alerts/status", "id=$B&status=false_positive", "close alert $B: status=false_positive (422)")
	w.step("POST /alerts/status", "id=$B&status=resolved&reason="+strings.Repeat("x", 501), "close alert $B: status=resolved (422)")
	w.ids["UNKNOWN"] = "00000000-0000-7000-8000-000000000000"
	w.step("POST /alerts/status", "id=$UNKNOWN&id=classified&status=resolved",
		"close alert $UNKNOWN: status=resolved (404)", "close alert: status=resolved (404)")
	w.step("POST /alerts/timeline", "id=$A&id=$B&assign=1&colleague=classified", "assign alert $A, $B (422)")
	storetest.AddPeer(t, w.store, "site-a", "site-b", time.Now().Add(-time.Hour))
	w.step("POST /alerts/timeline", "id=$B&assign=1&colleague=analyst@site-b", "assign alert $B (409)")
	w.step("POST /settings/people", "name=classified!&role=classified", "add person (422)")
	w.step("POST /settings/sharing/site-b/outbound", "min_severity=classified", "set gate site-b/outbound (422)")
	w.session = w.person(t, "guest", access.RoleViewer)
	w.step("PATCH /api/v1/alerts/$B", `{"status":"resolved"}`, "change alert $B (403)")
	w.do(t, "GET", "/api/v1/alerts/export", "", "X-API-Key", w.key(t, access.SitesRead))
	if got := recordText(w.find("")[0]); got != "export alerts (403)" {
		t.Errorf("the newest record is %q", got)
	}
}

func TestSearchForIDFindsEachAlertOfBulkChange(t *testing.T) {
	w := startAuditWalk(t)
	var alerts []string
	for i := range queueview.BatchSize - 1 {
		alerts = append(alerts, fmt.Sprintf(`{"title":"scan %d","severity":"low","source":"edr"}`, i))
	}
	w.step("POST /api/v1/ingest", strings.Join(alerts, "\n"), "raise alert")
	w.raise("LAST", "red")
	w.step("POST /api/v1/alerts/status", `{"query":"source:edr","status":"resolved"}`, "close alert $ALL: status=resolved; by_query=true")
	w.get(t, w.session, "/settings/audit?q="+w.ids["LAST"]).is(t, 200, "raise alert", "close alert", "497 more")
	w.get(t, w.session, "/api/v1/access/audit?q=Close+alert").is(t, 200, w.ids["LAST"])
}

func TestPolledExportIsRecordedOncePerHour(t *testing.T) {
	w := startAuditWalk(t)
	for range 2 {
		w.advance(w.now().Truncate(time.Hour).Add(time.Hour).Sub(w.now()))
		w.step("GET /api/v1/indicators", "", "export indicators: format=json")
		w.step("GET /api/v1/indicators", "")
	}
}

func TestRecordNamesOnlyKnownOwners(t *testing.T) {
	w := startAuditWalk(t)
	w.link(t, "night", access.RoleAnalyst)
	w.raise("A", "red")
	w.step("POST /api/v1/cases", `{"title":"classified"}`, "open case $C")
	const alert, inCase = "POST /api/v1/alerts/$A/timeline", "POST /api/v1/cases/$C/timeline"
	w.step(alert, `{"kind":"owner","owner":"classified"}`, "assign alert $A: owner=(not recorded)")
	w.step("POST /alerts/timeline", "id=$A&assign=1&colleague=Night&take_over=1", "assign alert $A: owner=night")
	w.step(inCase, `{"kind":"changed","change":{"assignee":"classified"}}`, "assign case $C: owner=(not recorded)")
	w.step(inCase, `{"kind":"task","task":{"text":"classified","person":"night"}}`, "set task of case $C: owner=night; task=$TASK").
		is(t, 201, w.ids["TASK"])
	w.step("DELETE /api/v1/access/people/night", "", "unassign alert $A", "unassign task of case $C", "remove person night")
}

func TestLargeExportRecordsItsTotalAtTheEnd(t *testing.T) {
	w := startAuditWalk(t)
	w.raise("A", "red")
	for batch := range 3 {
		var alerts []string
		for i := range 400 {
			alerts = append(alerts, fmt.Sprintf(`{"title":"scan %d %d","severity":"low","source":"edr"}`, batch, i))
		}
		w.step("POST /api/v1/ingest", strings.Join(alerts, "\n"), "raise alert")
	}
	w.get(t, w.session, "/api/v1/alerts/export").is(t, 200)
	if got := w.find("export alerts"); len(got) != 2 || got[0].Details != "format=csv; alerts=1201; restricted=1" ||
		!strings.HasSuffix(got[1].Details, "partial=true") {
		t.Errorf("the records are %.100v", got)
	}
}

func TestRecordOfSearchHasAddressOfClient(t *testing.T) {
	w := startAuditWalk(t)
	storetest.AddPeer(t, w.store, "site-a", "site-b", time.Now().Add(-time.Hour))
	w.step("GET /api/v1/search?site=*&skip=site-b&value=192.0.2.1", "", "search alerts")
	if got := w.find("")[0]; got.From != "127.0.0.1" {
		t.Errorf("the record is %+v", got)
	}
}
