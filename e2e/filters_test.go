package e2e_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/auroramesh/auroramesh/app/meshtest"
	"github.com/auroramesh/auroramesh/internal/alert/query"
	"github.com/auroramesh/auroramesh/internal/testkit/migrated"
	"github.com/auroramesh/auroramesh/internal/testkit/natstest"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// filterSpellings contains for each filter some values, and the term that a person would write instead.
var filterSpellings = map[string]map[string]string{
	"severity": {"high": "severity:high", "critical,high": "severity:>=high", "LOW,critical": "severity:low,critical"},
	"status": {
		"new": "status:=new", "open": "status:open", "closed": "status:resolved,false_positive", "muted": "status:muted",
		"needs_work": "status:open -status:settled", "settled": "status:open -status:needs_work",
		"triaged,closed_at_origin": "status:=triaged,closed_at_origin",
	},
	"tlp":    {"green": "tlp:green", "TLP:AMBER,red": "-tlp:green"},
	"source": {"edr": "source:edr", "SURI*": "source:suricata", "federation:site-b": "origin:site-b"},
	"origin": {"local": "origin:site-a", "site-b": "origin:peers", "site:site-b": "-origin:local", "site-a": "origin:local"},
	"q": {
		"mimikatz,scan": "scan,mimikatz", "bad.example": "bad[.]example", "mimikatz": "mimi*z",
		"nano* beacon": `"nanocore beacon"`,
	},
	"ioc":   {"bad.example": "ioc:*.bad.example", "203.0.113.0/24": "ioc:203.0.113.*", "ws-*": "asset:ws-1,ws-2"},
	"owner": {"Ana": "owner:ana", "-": "owner:none"},
	"since": {"2020-01-01T00:00:00Z": "received:>1h"},
}

func TestEveryWayToFilterFindsTheSameAlerts(t *testing.T) {
	natstest.Long(t)
	t.Parallel()
	for _, database := range []string{"sqlite", "postgres"} {
		t.Run(database, func(t *testing.T) {
			settings := []string{"HTTP_RATE_LIMIT_PER_SECOND=0"}
			if database == "postgres" {
				settings = append(settings, "DATABASE_URL="+migrated.Postgres(t))
			}
			m := start(t, meshtest.Options{Prepare: onlyAt(0, settings...)})
			all, cases, useful := m.raiseVariety(t), 0, 0
			rapid.Check(t, func(r *rapid.T) {
				filters, text := url.Values{}, "status:all"
				names := rapid.SampledFrom(slices.Sorted(maps.Keys(filterSpellings)))
				for _, name := range rapid.SliceOfNDistinct(names, 1, 3, rapid.ID).Draw(r, "names") {
					value := rapid.SampledFrom(slices.Sorted(maps.Keys(filterSpellings[name]))).Draw(r, name)
					filters.Set(name, value)
					text += " " + filterSpellings[name][value]
				}
				if filters.Get("source") == "edr" && !filters.Has("origin") {
					text += " origin:local"
				}
				order := rapid.SampledFrom(federation.AlertOrders()).Draw(r, "order")
				if n := compareAnswers(t, r, m.Sites[0].API, filters.Encode(), text, order, all); n > 0 && n < len(all) {
					useful++
				}
				cases++
			})
			if useful < cases/2 {
				t.Errorf("only %d of %d filters select some alerts but not all", useful, cases)
			}
		})
	}
}

// raiseVariety fills the first site with own alerts and copies in many states, and returns them.
func (m mesh) raiseVariety(t *testing.T) (all []federation.Alert) {
	t.Helper()
	random := rand.New(rand.NewPCG(1, 2))
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	check := func(_ any, err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	check(m.api[0].AddMuteRule(t.Context(), federation.NewMuteRule{
		Asset: "scanner", Reason: "our own", Until: time.Now().Add(time.Hour),
	}))
	statuses := map[string]federation.AlertStatus{} // at the origin, by title
	for i := range 40 {
		n := federation.NewAlert{
			Title: fmt.Sprint(pick("NanoCore beacon ", "Port scan "), i), Description: pick("", "runs Mimikatz"),
			Severity: federation.Severity(pick("critical", "high")), TLP: federation.TLP(pick("green", "amber")),
			Source: pick("edr", "suricata"), AffectedAssets: []string{pick("ws-1", "ws-2", "srv-1", "scanner")},
			ObservedAt: new(time.Now().Add(-time.Duration(random.IntN(500)) * time.Minute)),
		}
		if i%6 == 0 {
			n.Severity = federation.Low
		}
		n.IOCs.Add("", pick("cdn.bad.example", "https://bad.example/a", "203.0.113.9", "good.example"))
		a := m.raise(t, i%2, n)
		m.arrives(t, 0, a.Title)
		statuses[a.Title] = federation.AlertStatus(pick("new", "new", "triaged", "resolved", "false_positive"))
		check(m.api[i%2].Update(t.Context(), a.ID, federation.AlertPatch{Status: statuses[a.Title]}))
	}
	natstest.Eventually(t, "all statuses have arrived", func() bool {
		all = every(t, m.api[0], "")
		return !slices.ContainsFunc(all, func(a federation.Alert) bool {
			return a.Origin != nil && a.Origin.Status != statuses[a.Title]
		})
	})
	for _, a := range all[:10] {
		check(m.api[0].AppendTimeline(t.Context(), a.ID, ask.TimelineInput{Kind: federation.EntryOwner, Owner: new("Ana")}))
	}
	return every(t, m.api[0], "")
}

var queueRow = regexp.MustCompile(`<tr id="a-([^"]+)"`)

// compareAnswers asks the same question in every way, and returns the number of matches.
func compareAnswers(t *testing.T, r *rapid.T, api, filters, text string, order federation.AlertOrder,
	all []federation.Alert) int {
	t.Helper()
	read := func(path string, answer any) {
		if status, body := get(t, api+"/api/v1/alerts"+path); status != http.StatusOK ||
			json.Unmarshal([]byte(body), answer) != nil {
			r.Fatalf("%s: %d %s", path, status, body)
		}
	}
	ids := func(alerts []federation.Alert) (ids []string) {
		for _, a := range alerts {
			ids = append(ids, a.ID)
		}
		return ids
	}
	list := func(params string) (found []string) {
		for after := ""; ; {
			var page ask.List[federation.Alert]
			read("?sort="+string(order)+"&"+params+after, &page)
			if found, after = append(found, ids(page.Items)...), "&after="+page.Next; page.Next == "" {
				return found
			}
		}
	}
	want := list("query=" + url.QueryEscape(text))
	if got := list("limit=7&" + filters); !slices.Equal(got, want) {
		r.Errorf("the list has %v, and the query %v", got, want)
	}
	var groups federation.AlertGroups
	if read("/groups?by=source&"+filters, &groups); groups.Total != len(want) {
		r.Errorf("the groups have %d alerts, and the query %d", groups.Total, len(want))
	}
	var exported []federation.Alert
	read("/export?format=json&"+filters, &exported)
	others := map[string][]string{"export": ids(exported), "queue": nil}
	status, page := get(t, api+"/alerts?query="+url.QueryEscape(text))
	if status != http.StatusOK {
		r.Fatalf("the queue: %d %s", status, page)
	}
	for _, row := range queueRow.FindAllStringSubmatch(page, -1) {
		others["queue"] = append(others["queue"], row[1])
	}
	// An event does not say whether somebody has touched its alert.
	if q, err := query.Parse(text, time.Now(), ""); err == nil && q.FitsEvents() && !strings.Contains(text, "-status") {
		others["stream of events"] = ids(slices.DeleteFunc(slices.Clone(all), func(a federation.Alert) bool {
			return !q.MatchesEvent("site-a", a)
		}))
	}
	slices.Sort(want)
	for name, got := range others {
		if slices.Sort(got); !slices.Equal(got, want) {
			r.Errorf("the %s has %v, and the query %v", name, got, want)
		}
	}
	return len(want)
}
