package gateway_test

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestLostRoleFreesWorkAndViewerIsNoOwner(t *testing.T) {
	s := startPeopleSite(t)
	root, leaver := s.person(t, "root", access.RoleAdmin), s.person(t, "leaver", access.RoleAdmin)
	api := func(method, path, body string) response {
		return s.do(t, method, "/api/v1/"+path, body, "Cookie", root)
	}
	alert := decode[struct{ ID string }](t, api("POST", "alerts", `{"title":"Beacon","severity":"high","source":"edr"}`)).ID
	c := decode[struct{ ID string }](t, api("POST", "cases", `{"title":"Intrusion"}`)).ID
	assign := func(isWarned bool) {
		t.Helper()
		for _, r := range []response{
			api("POST", "alerts/"+alert+"/timeline", `{"kind":"owner","owner":"Leaver"}`),
			api("POST", "cases/"+c+"/timeline", `{"kind":"changed","change":{"assignee":"leaver@site-a"}}`),
			api("POST", "cases/"+c+"/timeline", `{"kind":"task","task":{"text":"Block it","person":"leaver"}}`),
		} {
			if got := decode[struct{ Warnings []string }](t, r.is(t, 201)).Warnings; (len(got) > 0) != isWarned {
				t.Errorf("got the warnings %q", got)
			}
		}
	}
	assign(false)
	s.post(t, leaver, "/settings/keys", "name", "export job", "scopes", "admin").is(t, 200)
	api("PATCH", "access/people/leaver", `{"role":"analyst"}`).is(t, 200, `"alerts":0`, "export job")
	api("PATCH", "access/people/leaver", `{"role":"viewer"}`).is(t, 200, `"alerts":1,"cases":1,"tasks":1`)
	api("GET", "alerts/"+alert+"/timeline", "").is(t, 200, `"owners":[]`)
	api("GET", "access/audit?q="+alert, "").is(t, 200, `"verb":"unassign"`)
	if offered := s.get(t, root, "/alerts/people").is(t, 200, "root").body; strings.Contains(string(offered), "leaver") {
		t.Errorf("the console offers a viewer: %s", offered)
	}
	s.post(t, root, "/alerts/timeline", "id", alert, "assign", "1", "colleague", "leaver").is(t, 422, "can only read")
	s.post(t, root, "/cases/"+c+"/edit", "assignee", "leaver@site-a", "was_assignee", "").is(t, 422, "can only read")
	assign(true)
	s.post(t, root, "/settings/people/leaver/remove").is(t, 200, "1 alert, 1 case, 1 task", "export job")
	s.get(t, root, "/settings/keys").is(t, 200, "leaver")
}

func TestDoubtfulOwnerIsAcceptedWithWarning(t *testing.T) {
	s := startPeopleSite(t)
	root := s.person(t, "root", access.RoleAdmin)
	storetest.AddPeer(t, s.store, "site-a", "site-b", time.Now().Add(-time.Hour))
	if _, err := s.store.RecordLogPositions(t.Context(), map[federation.SiteID]int64{"site-b": 0}); err != nil {
		t.Fatal(err)
	}
	post := func(path, body string) response {
		return s.do(t, "POST", "/api/v1/"+path, body, "Cookie", root).is(t, 201)
	}
	post("access/keys", `{"name":"playbook","scopes":["alerts:read","alerts:write"]}`)
	if offered := s.get(t, root, "/alerts/people").is(t, 200, "root").body; strings.Contains(string(offered), "playbook") {
		t.Errorf("the console offers a key: %s", offered)
	}
	alert := "alerts/" + decode[struct{ ID string }](t, post("alerts", `{"title":"Beacon","severity":"high","source":"edr"}`)).ID
	post(alert+"/timeline", `{"kind":"owner","owner":"playbook"}`).is(t, 201, "is an API key")
	post(alert+"/timeline", `{"kind":"owner","owner":"leaver@site-a","take_over":true}`)
	s.get(t, root, "/"+alert).is(t, 200, "The owner cannot act")

	for name, warning := range map[string]string{"playbook": "name of an API key", "analyst@site-b": "has not confirmed"} {
		c := "cases/" + decode[struct{ ID string }](t, post("cases", `{"title":"Intrusion","site_ids":["site-b"]}`)).ID
		task := decode[federation.Case](t, post(c+"/timeline", `{"kind":"task","task":{"text":"Block it"}}`)).Tasks[0].Task
		for _, r := range []response{
			s.post(t, root, "/"+c+"/edit", "assignee", name, "was_assignee", ""),
			s.post(t, root, "/"+c, "kind", "task", "task", task, "do", "assign", "person", name),
		} {
			s.get(t, root, r.is(t, 303).header.Get("Location")).is(t, 200, warning)
		}
	}
}

func acceptOwner(q admin.OwnerQuestion) (admin.OwnerAnswer, error) {
	return admin.OwnerAnswer{Name: q.Name}, nil
}
