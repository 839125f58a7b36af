package gateway_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/auroramesh/auroramesh/functions/gateway"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/settings"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// secret returns the link, key or command in the result of a form.
func (r response) secret(t *testing.T) string {
	t.Helper()
	m := regexp.MustCompile(`id="result".*?<code class="command">(.*?)</code>`).FindSubmatch(r.is(t, 200).body)
	if m == nil {
		t.Fatalf("the page has no result: %s", r.body)
	}
	return string(m[1])
}

func TestSettingsManagePeopleAndKeysAndShowThemInAuditLog(t *testing.T) {
	s := startPeopleSite(t)
	root := s.person(t, "root", access.RoleAdmin)
	s.post(t, root, "/settings/people", "name", "a/b", "role", "viewer").is(t, 422, `value="a/b"`, "1 to 64 letters")
	first := s.post(t, root, "/settings/people", "name", "Ana Ruiz", "role", "viewer").secret(t)
	second := s.post(t, root, "/settings/people/ana%20ruiz/reset").secret(t)
	s.use(t, strings.TrimPrefix(first, s.url)).is(t, 404)
	ana := s.use(t, strings.TrimPrefix(second, s.url)).session(t)
	s.post(t, root, "/settings/people/Ana%20Ruiz/role").is(t, 422)
	s.post(t, root, "/settings/people/Ana%20Ruiz/role", "role", "analyst").is(t, 200, "has the role analyst")
	s.get(t, ana, "/api/v1/access/me").is(t, 200, "alerts:write")
	s.post(t, root, "/settings/people/Ana%20Ruiz/remove").is(t, 200, "was removed")
	s.advance(gateway.CredentialCacheTime) // as at another gateway
	s.get(t, ana, "/api/v1/access/me").is(t, 401)

	s.post(t, root, "/settings/keys", "name", "ids", "scopes", "viewer", "days", "-1").is(t, 422, "from 1 to 99999")
	old := s.post(t, root, "/settings/keys", "name", "ids", "scopes", "viewer", "days", "30").secret(t)
	id, _ := access.IDOf(old)
	next := s.post(t, root, "/settings/keys/"+id+"/replace", "scopes", "alerts:raise").secret(t)
	s.do(t, "GET", "/api/v1/access/me", "", "X-API-Key", old).is(t, 401)
	s.do(t, "GET", "/api/v1/access/me", "", "X-API-Key", next).is(t, 200, `"ids"`, `["alerts:raise"]`)

	s.get(t, root, "/settings/audit?verify=1&q=ruiz").is(t, 200, "audit log is valid", "/role/analyst")
	s.get(t, root, "/api/v1/access/audit?q=ids").is(t, 200, `"target":"/settings/keys/ids/viewer"`)
	const failed = "/api/v1/access/audit?q=PEOPLE&result=failed&limit=1"
	page := decode[ask.AuditPage](t, s.get(t, root, failed).is(t, 200, `Ruiz/role"`))
	page = decode[ask.AuditPage](t, s.get(t, root, fmt.Sprint(failed, "&before=", page.Next)).is(t, 200, `"POST /settings/people"`))
	if page.Next != 0 {
		t.Errorf("a third record matches: %+v", page)
	}
}

func TestGatePreviewChangesNothingUntilItIsSaved(t *testing.T) {
	s := startPeopleSite(t)
	root, key := s.person(t, "root", access.RoleAdmin), s.key(t, access.Admin)
	for _, fields := range []string{`"severity":"high"`, `"severity":"medium"`, `"severity":"critical","tlp":"red"`} {
		s.create(t, key, "/api/v1/alerts", `{"title":"`+rand.Text()+`","source":"edr","iocs":["203.0.113.7"],`+fields+`}`)
	}
	const gate = "/settings/sharing/site-b/outbound"
	s.get(t, root, gate+"?preview=1&min_severity=low&strip_iocs=ip").is(t, 200, "admits 1, and the new one 2", "without ip")
	s.get(t, root, gate+"?preview=1&sources=edr&except_sources=edr").is(t, 422, "not also in sources")
	s.do(t, "POST", "/api/v1/sharing/gates/site-b/inbound/preview", `{}`, "Cookie", root).is(t, 200, `"compared":0`)
	s.get(t, root, "/settings/sharing").is(t, 200, "No peers yet")
	s.post(t, root, gate, "min_severity", "", "except_sources", "edr\r\nmy ids").is(t, 303)
	s.get(t, root, gate).is(t, 200, `name="except_sources" value="edr" checked`, "my ids\n</textarea>")
	s.get(t, root, gate+"?preview=1").is(t, 200, "admits 0, and the new one 1")
}

func TestSettingsTestSourcesAndTargets(t *testing.T) {
	var received atomic.Int64
	chat := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/" {
			panic(http.ErrAbortHandler)
		}
		received.Add(1)
	}))
	defer chat.Close()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"edr.json":     `{"title":"Beacon","severity":"low","source":"edr"}` + "\n",
		"sources.yaml": "sources: [{name: edr, file: edr.json}, {name: gone, file: gone.json}]",
		"notify.yaml": fmt.Sprintf(`targets: {chat: {kind: slack, url: "%s/", offers: true}, `+
			`broken: {kind: slack, url: "%[1]s/classified", offers: true}}`, chat.URL),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := startPeopleSite(t, func(c *settings.Settings) {
		c.SourcesFile, c.NotifyFile = filepath.Join(dir, "sources.yaml"), filepath.Join(dir, "notify.yaml")
	})
	root := s.person(t, "root", access.RoleAdmin)
	s.post(t, root, "/settings/sources/edr/test").is(t, 200, "edr works", "low: Beacon")
	s.post(t, root, "/api/v1/sources/gone/test").is(t, 200, `"works":false`, "gone.json")
	s.post(t, root, "/settings/sources/other/test").is(t, 404)
	s.post(t, root, "/settings/notifications/chat/test").is(t, 200, "chat accepted the message")
	failed := s.post(t, root, "/api/v1/notifications/targets/broken/test").is(t, 200, `"works":false`)
	if received.Load() != 1 || strings.Contains(string(failed.body), "classified") {
		t.Errorf("got %d messages, want 1 and no URL in %s", received.Load(), failed.body)
	}
}

func TestNotificationsPageExplainsInvalidFile(t *testing.T) {
	t.Parallel()
	s := newSite(t, "127.0.0.1:0")
	answers(t, s, ask.NotificationTargets, func(ask.None) (ask.TargetList, error) {
		return ask.TargetList{}, fault.New(fault.Unavailable, "invalid targets.chat.kind")
	})
	s.do(t, "GET", "/settings/notifications", "").is(t, 503)
	answers(t, s, problems.KnownTo("notify"), func(ask.None) ([]problems.Problem, error) {
		return []problems.Problem{problems.OfTargetsFile("Nobody is notified.")}, nil
	})
	s.do(t, "GET", "/settings/notifications", "").is(t, 200, "Nobody is notified. Invalid targets.chat.kind.")
}
