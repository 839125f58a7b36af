package notify

import (
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/alert/alertrule"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/mesh/problems"
	"github.com/auroramesh/auroramesh/internal/store/logdb"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/internal/testkit/storetest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestOnlyMatchingAlertsThatNobodyHasTakenArePaged(t *testing.T) {
	st, ctx, now := storetest.Open(t), t.Context(), time.Now()
	n := notify{store: tablesOf(st), bus: natstest.Bus(t, natstest.Start(t, "site-a"), "site-a", "notify"), now: time.Now,
		log: slog.New(slog.DiscardHandler)}
	fromPeer := func(o federation.Origin) func(*federation.Alert) {
		return func(a *federation.Alert) {
			o.SiteID, o.SiteName, o.AlertID, o.Source, o.RaisedAt, o.ReceivedAt = "site-b", "B", a.ID, "edr", now, now
			a.Origin, a.Source = &o, "federation:site-b"
		}
	}
	for title, change := range map[string]func(*federation.Alert){
		"new": func(*federation.Alert) {}, "owned": func(*federation.Alert) {}, "lab": func(*federation.Alert) {},
		"secret 1":          func(a *federation.Alert) { a.TLP = federation.TLPRed },
		"secret 2":          func(a *federation.Alert) { a.TLP = federation.TLPRed },
		"high":              func(a *federation.Alert) { a.Severity = federation.High },
		"other sensor":      func(a *federation.Alert) { a.Source = "ids" },
		"closed":            func(a *federation.Alert) { a.Status = federation.Resolved },
		"retracted":         func(a *federation.Alert) { a.Retraction = &federation.Retraction{At: now} },
		"of a peer":         fromPeer(federation.Origin{Status: federation.New}),
		"closed at origin":  fromPeer(federation.Origin{Status: federation.Resolved}),
		"triaged at origin": fromPeer(federation.Origin{Status: federation.Triaged}),
		"muted at origin":   fromPeer(federation.Origin{Status: federation.New, Muted: true}),
	} {
		a := federation.NewAlert{Title: title, Source: "edr", Severity: federation.Critical}.Alert(title, now)
		var err error
		if change(&a); a.Origin == nil {
			_, _, err = st.RaiseAlert(ctx, a, nil)
		} else {
			_, err = st.ReceiveAlerts(ctx, []federation.Alert{a}, nil)
		}
		if err != nil {
			t.Fatal(title, err)
		}
	}
	if _, err := st.AppendEntry(ctx, "site-a", "owned", now, func([]federation.Entry) (logdb.NewEntry, error) {
		return logdb.NewEntry{Kind: federation.EntryOwner, Body: federation.OwnerBody{Owner: "on-call"}}, nil
	}); err != nil {
		t.Fatal(err)
	}
	rule := &target.AlertRule{MinSeverity: federation.Critical, Sources: []string{"EDR"}, Query: "-title:lab"}
	found, err := n.alertPages(ctx, &target.File{Console: "https://soc.example"}, &target.Target{Alerts: rule}, round{})
	pages := found.pages
	if err != nil || strings.Contains(fmt.Sprint(pages), "secret") {
		t.Fatalf("got %v, %v", pages, err)
	}
	got := map[string]string{}
	for _, p := range pages {
		got[p.Labels["title"]] += p.Labels["site"] + "/" + p.Labels["sensor"] + "/" + p.Annotations["alerts"]
	}
	want := map[string]string{"new": "site-a/edr/1", "of a peer": "site-b/edr/1", "Alert with the label red": "site-a//2"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func tallyOf(title string, s federation.Severity, at int) alertrule.Tally {
	return alertrule.Tally{
		Origin: "london", Sensor: "edr", Severity: s, TLP: federation.TLPAmber, Alerts: 1,
		Shared:  alertrule.Shared{Field: query.Rule, Value: title},
		Counted: []alertrule.Counted{{Title: title, OriginID: title, Alerts: 1, Since: time.Unix(int64(at), 0)}},
	}
}

func pagesOf(file *target.File, t *target.Target, rules []alertrule.Tally, open []target.Page,
	areComplete bool) ([]target.Page, federation.Severity) {
	next, omitted := newPageMaker(file, t, round{pages: open}, nil).pagesOf(rules, areComplete)
	return next.pages, omitted
}

func TestWorstAndOpenPagesStayIfThereAreTooMany(t *testing.T) {
	file, to := &target.File{}, &target.Target{}
	rows := []alertrule.Tally{tallyOf("open", federation.High, 0)}
	open, _ := pagesOf(file, to, rows, nil, true)
	for i := range maxPages {
		rows = append(rows, tallyOf(fmt.Sprint(i), federation.High, i+1))
	}
	pages, omitted := pagesOf(file, to, append(rows, tallyOf("worst", federation.Critical, 0)), open, true)
	if len(pages) != maxPages+1 || pages[0].Labels["title"] != "worst" || pages[maxPages].Labels["title"] != "open" ||
		omitted != federation.High {
		t.Errorf("got %d pages, first %v, omitted %q", len(pages), pages[0], omitted)
	}
	if pages, _ = pagesOf(file, to, nil, open, false); len(pages) != 1 {
		t.Errorf("an incomplete search leaves the pages %v", pages)
	}
}

func TestPageLinksToConsoleThatHasItsAlerts(t *testing.T) {
	row := tallyOf("Worm on ws-1", federation.Critical, 0)
	row.Shared.Value, row.Alerts, row.Spread.Assets = "Worm on …", 300, 299
	for isLocal, want := range map[bool]string{false: "https://on-call.example", true: "https://own.example"} {
		row.IsLocal = isLocal
		pages, _ := pagesOf(&target.File{Console: "https://own.example"}, &target.Target{Console: "https://on-call.example/"},
			[]alertrule.Tally{row}, nil, true)
		want += "/alerts?paged=1&query=" +
			url.QueryEscape(`rule:"Worm on …" source:edr origin:london severity:critical status:needs_work`) + "&sort=rule"
		if len(pages) != 1 || pages[0].URL != want ||
			pages[0].Annotations["summary"] != "Critical: Worm on ws-1 (edr at london), 1 of 300 alerts on 299 hosts" {
			t.Errorf("got %+v, want the link %s", pages, want)
		}
	}
}

func TestProblemBeginsAndEndsAfterTwoReadsThatAgree(t *testing.T) {
	silent, unknown := []problems.Problem{{Kind: problems.Source}}, []problems.Problem{{Kind: problems.Unchecked}}
	var w problemWatch
	for i, step := range []struct {
		found           []problems.Problem
		lasts, hasEnded bool
	}{
		{}, {found: silent}, {found: silent, lasts: true}, {found: unknown}, {found: unknown}, {}, {hasEnded: true},
	} {
		at := time.Unix(0, 0).Add(time.Duration(i) * watchInterval)
		w.observe(step.found, at)
		w.observe(step.found, at.Add(time.Second)) // an overdue tick confirms nothing
		lasts, hasEnded := contains(w.lasting("", &target.Target{Problems: true}), silent[0]), w.hasEnded("", silent[0])
		if lasts != step.lasts || hasEnded != step.hasEnded {
			t.Errorf("read %d: it lasts: %t, it has ended: %t", i+1, lasts, hasEnded)
		}
	}
}
