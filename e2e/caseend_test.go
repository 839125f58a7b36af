package e2e_test

import (
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/mesh/linkproxy"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestCaseIsCorrectedAndClosedWithItsAlerts(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{})
	m.awaitPeers(t)
	right, wrong := m.raise(t, 0, alert("Right", federation.High)), m.raise(t, 0, alert("Wrong secret", federation.Low))
	restricted := alert("Insider", federation.High)
	restricted.TLP = federation.TLPRed
	red := m.raise(t, 0, restricted)
	status := func(i int, title string) federation.AlertStatus { return m.arrives(t, i, title)[0].Status }

	local := m.openCase(t, 0, ask.NewCase{Title: "Insider case", Alerts: []string{red.ID}})
	_, err := m.api[0].AppendToCase(t.Context(), local, ask.CaseInput{Kind: federation.EntryInvited, Site: "site-b"})
	if !fault.Is(err, fault.Conflict) || !strings.Contains(err.Error(), "stays at this site") {
		t.Errorf("an invitation to a red case: got %v", err)
	}

	id := m.openCase(t, 0, ask.NewCase{
		Title: "Beacons", Alerts: []string{right.ID, wrong.ID}, Sites: []federation.SiteID{"site-b"},
	})
	m.addToCase(t, 0, id, ask.CaseInput{Kind: federation.EntryAlertRemoved, Alerts: []string{wrong.ID}})
	if found, err := m.api[0].Cases(t.Context(), ask.CaseQuery{Alert: wrong.ID}); err != nil || found.Total != 0 {
		t.Errorf("the removed alert is in %d cases: %v", found.Total, err)
	}
	closing := ask.CaseInput{Kind: federation.EntryChanged, CloseAlerts: true,
		Change: &federation.ChangedBody{Closed: new(true), Verdict: new(federation.CaseFalsePositive)}}
	m.addToCase(t, 0, id, closing)
	if a, b := status(0, "Right"), status(0, "Wrong secret"); a != federation.FalsePositive || b != federation.New {
		t.Errorf("the alert of the case is %s, and the removed one %s", a, b)
	}
	natstest.Eventually(t, "site-b has the closed case", func() bool {
		c, err := m.api[1].Case(t.Context(), id)
		return err == nil && c.Closed && len(c.Alerts) == 1 && len(c.RemovedAlerts) == 1
	})
	m.arrives(t, 1, "Right")
	m.addToCase(t, 1, id, closing)
	if got := status(1, "Right"); got != federation.FalsePositive {
		t.Errorf("the alert at site-b is %s", got)
	}
	if found := m.tablesWith(t, 1, "Insider"); len(found) > 0 {
		t.Errorf("site-b has the red case in %v", found)
	}

	if _, err := m.api[0].Erase(t.Context(), ask.NewErasure{
		Target: federation.EraseAlert, ID: wrong.ID, Reason: "a secret",
	}); err != nil {
		t.Fatal(err)
	}
	natstest.Eventually(t, "the copy of the removed alert is erased at site-b", func() bool {
		c, err := m.api[1].Case(t.Context(), id)
		return err == nil && len(c.RemovedAlerts) == 1 && c.RemovedAlerts[0].Copy == nil
	})
}

func TestClosedCaseClosesUntouchedAlertsAtTheirOrigins(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{Sites: 3, Prepare: onlyAt(2, "FEDERATION_PEERS_MAY_CLOSE=true")})
	m.awaitPeers(t)
	ids := map[string]string{"Not shared": m.raise(t, 0, alert("Not shared", federation.Info)).ID}
	for _, title := range []string{"Noted before", "Noted later", "Reopened"} {
		ids[title] = m.raise(t, 0, alert(title, federation.High)).ID
		m.arrives(t, 1, title)
	}
	m.raise(t, 2, alert("Third site", federation.High))
	m.arrives(t, 1, "Third site")
	ids["Third site"] = m.arrives(t, 0, "Third site")[0].ID
	m.note(t, 0, ids["Noted before"], "for site-b")
	id := m.openCase(t, 0, ask.NewCase{Title: "Beacons", Alerts: slices.Collect(maps.Values(ids))})
	m.addToCase(t, 0, id, offerTo(1))
	m.addToCase(t, 1, id, ask.CaseInput{Kind: federation.EntryAccepted})

	m.Sites[1].Line.Set(linkproxy.Cut)
	m.note(t, 0, ids["Noted later"], "still looking")
	closeCase := func() {
		command(t, "cases", "close", id, "--at-origins", "--verdict=false_positive", "--api-base="+m.Sites[1].API)
	}
	closeCase()
	m.Sites[1].Line.Set(linkproxy.Pass)
	awaitClosed := func(i int, titles ...string) {
		for _, title := range titles {
			natstest.Eventually(t, title+" is closed at its origin", func() bool {
				return m.arrives(t, i, title)[0].Status == federation.FalsePositive
			})
		}
	}
	awaitClosed(0, "Not shared", "Noted before", "Reopened")
	awaitClosed(2, "Third site")
	if found := m.tablesWith(t, 2, "Beacons"); len(found) > 0 {
		t.Errorf("site-c does not participate, but has the title of the case in %v", found)
	}
	if _, err := m.api[0].AppendToCase(t.Context(), id, ask.CaseInput{
		Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(true)}, CloseAlerts: true,
		CloseAtOrigins: true,
	}); !fault.Is(err, fault.Conflict) {
		t.Errorf("the former owner: got %v, want a conflict", err)
	}

	reopened := m.change(t, 0, ids["Reopened"], federation.AlertPatch{Status: federation.New})
	natstest.Eventually(t, "site-b has the reopened alert", func() bool {
		return m.arrives(t, 1, "Reopened")[0].Version == reopened.Version
	})
	m.raise(t, 0, alert("Last", federation.High))
	m.addToCase(t, 1, id, ask.CaseInput{Kind: federation.EntryChanged, Change: &federation.ChangedBody{Closed: new(false)}})
	m.addToCase(t, 1, id, ask.CaseInput{Kind: federation.EntryCaseAlert, Alerts: []string{m.arrives(t, 1, "Last")[0].ID}})
	closeCase()
	awaitClosed(0, "Last")
	for _, title := range []string{"Noted later", "Reopened"} {
		if got := m.arrives(t, 0, title)[0].Status; got != federation.New {
			t.Errorf("%s is %s", title, got)
		}
	}
}

func TestCaseOfPeerClosesAlertOnlyIfOriginPermitsIt(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	for name, c := range map[string]struct {
		setting              string
		isInvited, isOffered bool
		want                 federation.AlertStatus
	}{
		"by default":            {want: federation.New},
		"origin is invited":     {isInvited: true, want: federation.New},
		"case was offered":      {isOffered: true, want: federation.Resolved},
		"peer covers":           {setting: "FEDERATION_COVERED_BY=site-b", want: federation.Resolved},
		"any peer may close":    {setting: "FEDERATION_PEERS_MAY_CLOSE=1", want: federation.Resolved},
		"offered, but none may": {setting: "FEDERATION_PEERS_MAY_CLOSE=false", isOffered: true, want: federation.New},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := start(t, meshtest.Options{Prepare: onlyAt(0, strings.Fields(c.setting)...)})
			m.awaitPeers(t)
			atOrigin := m.raise(t, 0, alert("Beacon", federation.Critical)).ID
			n := ask.NewCase{Title: "Beacons", Alerts: []string{m.arrives(t, 1, "Beacon")[0].ID}}
			if c.isInvited {
				n.Sites = []federation.SiteID{"site-a"}
			}
			var id string
			if c.isOffered {
				id = m.openCase(t, 0, ask.NewCase{Title: "Beacons", Alerts: []string{atOrigin}})
				m.addToCase(t, 0, id, offerTo(1))
				m.addToCase(t, 1, id, ask.CaseInput{Kind: federation.EntryAccepted})
			} else {
				id = m.openCase(t, 1, n)
			}
			command(t, "alerts", "show", atOrigin[28:], "--api-base="+m.Sites[1].API) // the short ID is the same at each site
			command(t, "cases", "close", id, "--at-origins", "--api-base="+m.Sites[1].API)
			var got federation.AlertStatus
			natstest.Eventually(t, "the origin has decided", func() bool {
				isIgnored := strings.Contains(m.Sites[0].Log(), "request to close an alert ignored")
				got = m.arrives(t, 0, "Beacon")[0].Status
				return isIgnored || got != federation.New
			})
			if got != c.want {
				t.Errorf("the alert is %s, want %s", got, c.want)
			}
		})
	}
}

func TestClosedCaseNamesAlertsThatStayOpen(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	m := start(t, meshtest.Options{})
	m.awaitPeers(t)
	m.change(t, 0, m.raise(t, 0, alert("Beacon", federation.High)).ID, federation.AlertPatch{Status: "investigating"})
	var a federation.Alert
	natstest.Eventually(t, "site-b has the status", func() bool {
		a = m.arrives(t, 1, "Beacon")[0]
		return a.Origin.Status != federation.New
	})
	id, b := m.openCase(t, 1, ask.NewCase{Title: "Beacons", Alerts: []string{a.ID}}), "--api-base="+m.Sites[1].API
	check := func(got, want string) {
		t.Helper()
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in %s", want, got)
		}
	}
	page := func(path string) string {
		r, err := http.Get(m.Sites[1].API + path) //nolint:noctx // the site ends with the test
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Fatal(err)
		}
		return string(body)
	}
	command(t, "cases", "add-value", id, "evil.com", "dc.local", b)
	check(page("/cases/"+id+"/indicators"), "are not selected")
	check(command(t, "cases", "watch", id, b), "Indicator: 192.0.2.7\nAdded 2 indicators;")
	stays := "stays open at " + a.Origin.SiteName
	check(page("/cases/"+id+"/close"), "1 "+stays)
	check(command(t, "cases", "close", id, "--at-origins", b), "1 "+stays)
	check(page("/cases/"+id), stays)
	check(page("/cases/"+id+"/report"), stays)
	check(page("/report"), ">1 alert<")
	check(page("/cases?q=a+or+b"), "use a comma")
	check(command(t, "cases", "--search=beacons", b), "1 closed case matches")
}
